//! The format of [devalue](https://github.com/sveltejs/devalue): a JSON array of entries, of which
//! the first is the value. Arrays and objects hold the indexes of other entries, negative numbers
//! stand for constants, and an array that begins with a string is an instance of that class:
//! `[{"id":1,"seen":2,"score":-3},7,["Date","2026-01-01T00:00:00.000Z"]]`.

use data_encoding::BASE64;

use super::error::{DELETE, ValueError};
use super::graph::{Binary, Graph, Id, PROTO, Part, Span, TEXT_CLASSES};
use super::json::{self, LongIntegers, close, write_integer, write_string};

/// The values of the references -1 to -6.
const CONSTANTS: [Part; 6] = [
    Part::Undefined,
    Part::Hole,
    Part::Float(f64::NAN),
    Part::Float(f64::INFINITY),
    Part::Float(f64::NEG_INFINITY),
    Part::Float(-0.0),
];
/// Begins a sparse array.
const SPARSE: i64 = -7;
/// The longest array. An array with so many numbers fills the largest value; only a sparse array
/// could be longer, and an attacker could send it in a few bytes.
pub(super) const LENGTH_MAX: u32 = 1 << 20;
/// The longest decimal `BigInt`, in characters. Converting decimals takes time proportional to the
/// square of their length, so longer numbers are written in hexadecimal.
pub(super) const DECIMAL_MAX: u32 = 10_000;

/// Returns the graph of a text, and its root.
pub(super) fn parse(text: &str) -> Result<(Graph<'static>, Id), ValueError> {
    let (mut graph, top) = json::parse(text, LongIntegers::Rounded)?;
    let constants = graph.parts.len() as Id;
    graph.parts.extend(CONSTANTS);
    let entries = if let Part::Array(span) = graph.part(top) { span } else { Span::default() };
    let mut linker = Linker { graph, entries, constants, views: Vec::new(), refusal: None };
    match linker.link_all(top) {
        Some(root) => Ok((linker.graph, root)),
        None => Err(linker.refusal.unwrap_or_else(ValueError::damaged)),
    }
}

/// Converts the parsed JSON graph to the graph of the value, in place and entry by entry.
struct Linker {
    graph: Graph<'static>,
    entries: Span,
    /// The id of the first of [`CONSTANTS`].
    constants: Id,
    /// Typed arrays and their arguments, which wait until all buffers are decoded.
    views: Vec<(Id, Binary, Span)>,
    /// Why a value that is not damaged cannot be read.
    refusal: Option<ValueError>,
}

impl Linker {
    fn link_all(&mut self, top: Id) -> Option<Id> {
        if self.entries.len == 0 {
            return self.target(top);
        }
        for at in self.entries.range() {
            let id = self.graph.links[at];
            self.graph.parts[id as usize] = self.entry(id)?;
        }
        while let Some((id, class, arguments)) = self.views.pop() {
            self.graph.parts[id as usize] = self.view(class, arguments)?;
        }
        let is_sound = |&id: &Id| match self.graph.part(id) {
            Part::Boxed(inside) => matches!(
                self.graph.part(inside),
                Part::Bool(_)
                    | Part::Integer(_)
                    | Part::Float(_)
                    | Part::BigInt(_)
                    | Part::Hex(_)
                    | Part::String(_)
                    | Part::IllFormed(_)
            ),
            _ => true,
        };
        let entries = self.graph.links(self.entries);
        entries.iter().all(is_sound).then(|| entries[0])
    }

    fn entry(&mut self, id: Id) -> Option<Part> {
        match self.graph.part(id) {
            Part::Object(span) => self.properties(span).map(Part::Object),
            Part::Array(span) if span.len > 0 => {
                let rest = Span { start: span.start + 1, len: span.len - 1 };
                match self.graph.part(self.graph.links(span)[0]) {
                    Part::String(class) => self.instance(id, class, rest),
                    Part::Integer(SPARSE) => self.sparse(rest),
                    _ => self.link(span, 1).map(Part::Array),
                }
            }
            other => Some(other),
        }
    }

    fn instance(&mut self, id: Id, class: Span, arguments: Span) -> Option<Part> {
        let first = self.graph.links(arguments).first().copied();
        let text = |id: Id| match self.graph.part(id) {
            Part::String(span) => Some(span),
            _ => None,
        };
        match self.graph.text(class) {
            "Set" => self.link(arguments, 1).map(Part::Set),
            "Map" if arguments.len.is_multiple_of(2) => self.link(arguments, 1).map(Part::Map),
            "null" => self.properties(arguments).map(Part::Bare),
            "Object" => self.target(first?).map(Part::Boxed),
            "Date" => text(first?).map(Part::Date),
            "Hex" => text(self.target(first?)?).map(Part::Hex),
            "BigInt" => {
                let span = text(first?).filter(|span| span.len <= DECIMAL_MAX)?;
                let text = self.graph.text(span);
                let digits = text.trim_prefix('-');
                let is_number = !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit());
                is_number.then_some(Part::BigInt(span))
            }
            "ArrayBuffer" => {
                let bytes = BASE64.decode(self.graph.string(first?)?.as_bytes()).ok()?;
                Some(Part::Binary(Binary::BUFFER, self.graph.add_binary(&bytes)))
            }
            "RegExp" => {
                let reason = "it holds a regular expression, which no client reads";
                self.refusal = Some(ValueError::reading(reason, DELETE));
                None
            }
            name => {
                if let Some(class) = Binary::named(name) {
                    self.views.push((id, class, arguments));
                    return Some(Part::Undefined);
                }
                let Some(class) = TEXT_CLASSES.iter().position(|&class| class == name) else {
                    let reason = "it holds a class that needs the option `types` of JavaScript";
                    self.refusal = Some(ValueError::reading(reason, "store plain data for Rust"));
                    return None;
                };
                Some(Part::Textual(class as u8, text(first?)?))
            }
        }
    }

    fn view(&self, class: Binary, arguments: Span) -> Option<Part> {
        let (&buffer, window) = self.graph.links(arguments).split_first()?;
        let Part::Binary(Binary::BUFFER, all) = self.graph.part(self.target(buffer)?) else {
            return None;
        };
        let width = class.width() as u32;
        let (offset, len) = match *window {
            [] => (0, all.len),
            [offset, count] => {
                (self.graph.count(offset)?, self.graph.count(count)?.checked_mul(width)?)
            }
            _ => return None,
        };
        let fits = offset.checked_add(len)? <= all.len && len.is_multiple_of(width);
        fits.then(|| Part::Binary(class, Span { start: all.start + offset, len }))
    }

    fn sparse(&mut self, arguments: Span) -> Option<Part> {
        let (&length, pairs) = self.graph.links(arguments).split_first()?;
        let length = self.graph.count(length).filter(|&length| length <= LENGTH_MAX)?;
        let mut lowest = 0;
        for &index in pairs.iter().step_by(2) {
            lowest = self.graph.count(index).filter(|index| (lowest..length).contains(index))? + 1;
        }
        let pairs = Span { start: arguments.start + 1, len: arguments.len - 1 };
        Some(Part::Sparse(length, self.link(pairs, 2)?))
    }

    fn properties(&mut self, span: Span) -> Option<Span> {
        let is_name = |&key: &Id| match self.graph.part(key) {
            Part::String(name) => self.graph.text(name) != PROTO,
            other => matches!(other, Part::IllFormed(_)),
        };
        self.graph.links(span).iter().step_by(2).all(is_name).then_some(())?;
        self.link(span, 2)
    }

    /// Resolves every `stride`th link, which holds an entry index, to that entry.
    fn link(&mut self, span: Span, stride: usize) -> Option<Span> {
        for at in span.range().skip(stride - 1).step_by(stride) {
            self.graph.links[at] = self.target(self.graph.links[at])?;
        }
        (span.len as usize).is_multiple_of(stride).then_some(span)
    }

    fn target(&self, reference: Id) -> Option<Id> {
        match self.graph.part(reference) {
            Part::Integer(constant @ -6..0) => Some(self.constants + (-1 - constant) as Id),
            _ => self.graph.links(self.entries).get(self.graph.count(reference)? as usize).copied(),
        }
    }
}

/// Returns the text of a graph.
pub(super) fn write(graph: &Graph<'_>, root: Id) -> Result<String, ValueError> {
    let mut writer = Writer {
        graph,
        out: String::with_capacity(graph.text.len() + 6 * graph.parts.len() + 8),
        entries: Vec::with_capacity(graph.parts.len()),
        indexes: vec![None; graph.parts.len()],
        recent: vec![None; if graph.parts.len() > 32 { 1024 } else { 0 }],
    };
    let index = writer.index_of(root);
    if index < 0 {
        write_integer(&mut writer.out, index);
        return Ok(writer.out);
    }
    writer.out.push('[');
    let mut written = 0;
    while let Some(&(id, part)) = writer.entries.get(written) {
        writer.entry(id, part)?;
        writer.out.push(',');
        written += 1;
    }
    close(&mut writer.out, ']');
    Ok(writer.out)
}

struct Writer<'a> {
    graph: &'a Graph<'a>,
    out: String,
    /// The entries that have an index, each with the part that it comes from.
    entries: Vec<(Id, Part)>,
    /// The index of each part's entry.
    indexes: Vec<Option<u32>>,
    /// Indexes of primitives by their hash. Equal ones share an entry, which makes a `Vec<u8>` or a
    /// list of records less than half as long.
    recent: Vec<Option<u32>>,
}

impl Writer<'_> {
    fn entry(&mut self, id: Id, part: Part) -> Result<(), ValueError> {
        let graph = self.graph;
        match part {
            Part::BigInt(span) => self.with_text("BigInt", graph.text(span)),
            Part::Date(span) => self.with_text("Date", graph.text(span)),
            Part::Textual(class, span) => {
                self.with_text(TEXT_CLASSES[class as usize], graph.text(span));
            }
            Part::Binary(Binary::BUFFER, span) => {
                self.with_text("ArrayBuffer", &BASE64.encode(graph.binary(span)));
            }
            Part::Binary(class, span) => {
                self.with_entry(class.name(), id, Part::Binary(Binary::BUFFER, span));
            }
            Part::Hex(span) => self.with_entry("Hex", id, Part::String(span)),
            Part::Boxed(inside) => self.list("[\"Object\",", &[inside]),
            Part::Array(span) => self.list("[", graph.links(span)),
            Part::Set(span) => self.list("[\"Set\",", graph.links(span)),
            Part::Map(span) => self.list("[\"Map\",", graph.links(span)),
            Part::Object(span) => self.pairs("{", span, ':', '}')?,
            Part::Bare(span) => self.pairs("[\"null\",", span, ',', ']')?,
            Part::Sparse(length, span) => {
                self.pairs(&format!("[{SPARSE},{length},"), span, ',', ']')?;
            }
            Part::String(span) => write_string(&mut self.out, graph.text(span)),
            Part::Null | Part::Bool(_) | Part::Integer(_) | Part::Float(_) | Part::IllFormed(_) => {
                json::write(&mut self.out, graph, id, 0)?;
            }
            Part::Undefined | Part::Hole => unreachable!("constants have no entry"),
        }
        Ok(())
    }

    fn with_text(&mut self, class: &str, text: &str) {
        self.begin(class);
        write_string(&mut self.out, text);
        self.out.push(']');
    }

    /// Writes an instance whose content is an entry of its own.
    fn with_entry(&mut self, class: &str, id: Id, content: Part) {
        self.begin(class);
        write_integer(&mut self.out, (self.entries.len() as u32).into());
        self.entries.push((id, content));
        self.out.push(']');
    }

    fn begin(&mut self, class: &str) {
        self.out.push('[');
        write_string(&mut self.out, class);
        self.out.push(',');
    }

    fn list(&mut self, start: &str, items: &[Id]) {
        self.out.push_str(start);
        for &item in items {
            self.reference(item);
        }
        close(&mut self.out, ']');
    }

    fn pairs(&mut self, start: &str, span: Span, mid: char, end: char) -> Result<(), ValueError> {
        self.out.push_str(start);
        for &[key, value] in self.graph.links(span).as_chunks().0 {
            json::write(&mut self.out, self.graph, key, 0)?;
            self.out.push(mid);
            self.reference(value);
        }
        close(&mut self.out, end);
        Ok(())
    }

    fn reference(&mut self, id: Id) {
        let index = self.index_of(id);
        write_integer(&mut self.out, index);
        self.out.push(',');
    }

    /// Returns the reference to a part, and gives it an entry if it needs one.
    fn index_of(&mut self, id: Id) -> i64 {
        let part = self.graph.part(id);
        match part {
            Part::Undefined => return -1,
            Part::Hole => return -2,
            Part::Float(float) if float.is_nan() => return -3,
            Part::Float(f64::INFINITY) => return -4,
            Part::Float(f64::NEG_INFINITY) => return -5,
            Part::Float(float) if float == 0.0 && float.is_sign_negative() => return -6,
            _ => {}
        }
        let known = self.indexes[id as usize].or_else(|| self.equal_entry(part));
        let index = known.unwrap_or_else(|| {
            self.entries.push((id, part));
            self.entries.len() as u32 - 1
        });
        self.indexes[id as usize] = Some(index);
        index.into()
    }

    /// Returns a recent entry equal to a primitive, or records the primitive as the next entry.
    fn equal_entry(&mut self, part: Part) -> Option<u32> {
        let last = self.recent.len().checked_sub(1)?;
        let (kind, number, text) = self.primitive(part)?;
        let mix = |hash: u64, byte: u8| hash.wrapping_mul(31).wrapping_add(byte.into());
        let slot = text.bytes().fold(number.wrapping_add(256 * kind), mix) as usize & last;
        if let Some(index) = self.recent[slot]
            && self.primitive(self.entries[index as usize].1) == Some((kind, number, text))
        {
            return Some(index);
        }
        self.recent[slot] = Some(self.entries.len() as u32);
        None
    }

    /// Returns the kind, the bits and the text of a primitive. Long strings are not shared, so that
    /// every written value stays within the budget of a reader.
    fn primitive(&self, part: Part) -> Option<(u64, u64, &str)> {
        match part {
            Part::Integer(integer) => Some((0, integer.cast_unsigned(), "")),
            Part::Float(float) => Some((1, float.to_bits().swap_bytes(), "")),
            Part::Null => Some((2, 2, "")),
            Part::Bool(bool) => Some((2, bool.into(), "")),
            Part::String(span) if span.len <= 64 => Some((3, 0, self.graph.text(span))),
            _ => None,
        }
    }
}

//! Parses the public items of one Rust file. It relies on rustfmt's layout: the first word and the
//! indentation of a line identify the item.

/// The part of the public API that one file declares.
#[derive(Debug, Default)]
pub(crate) struct File {
    /// Its public items, and the members of public types.
    pub(crate) items: Vec<Item>,
    /// Its re-exports (`pub use`): each name, and its path as written.
    pub(crate) uses: Vec<(String, String)>,
    /// Its private imports (`use`), in the same form.
    pub(crate) imports: Vec<(String, String)>,
    /// Its public modules.
    pub(crate) modules: Vec<String>,
}

/// A public item, or a member of a type.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Item {
    /// For a member, the name of its type. For any other item, its own name.
    pub(crate) owner: String,
    /// Whether this is a top-level item, so that `owner` is its own name.
    pub(crate) is_whole: bool,
    /// Its signature, without parameter names, which callers do not depend on.
    pub(crate) text: String,
}

impl File {
    /// Parses the source text of a file.
    pub(crate) fn new(text: &str) -> Self {
        let mut file = Self::default();
        let lines: Vec<&str> = text.lines().collect();
        let (mut owner, mut is_hidden, mut at) = (Owner::None, false, 0);
        while let Some(line) = lines.get(at) {
            let code = line.trim();
            let indent = line.len() - line.trim_start().len();
            at += 1;
            // In an `impl` with a multi-line `where` clause, `where` and `{` are unindented, but do
            // not start a new item.
            if code.is_empty() || code.starts_with("//") || ["where", "{"].contains(line) {
                continue;
            }
            if code.starts_with("#[") {
                is_hidden |= HIDDEN.contains(&code);
                continue;
            }
            let is_hidden = std::mem::take(&mut is_hidden);
            if indent == 0 {
                owner = Owner::None;
                if !is_hidden {
                    owner = file.outer(code, &lines[at - 1..]);
                }
            } else if indent == 4 && !is_hidden {
                file.member(&owner, code, &lines[at - 1..]);
            }
        }
        file
    }

    /// Records a top-level item, and returns the owner of the members that follow.
    fn outer(&mut self, code: &str, lines: &[&str]) -> Owner {
        if code.starts_with("impl") {
            return implemented(&head(lines, &['{'])).map_or(Owner::None, Owner::Impl);
        }
        if code.starts_with("use ") {
            self.imports.extend(used(&head(lines, &[';'])));
        }
        let Some(rest) = code.strip_prefix("pub ") else { return Owner::None };
        if let Some(name) = rest.strip_prefix("mod ") {
            self.modules.push(name.trim_end_matches([';', ' ', '{']).into());
            return Owner::None;
        }
        if rest.starts_with("use ") {
            self.uses.extend(used(&head(lines, &[';'])));
            return Owner::None;
        }
        let is_type = rest.starts_with("type ");
        let text = plain(&head(lines, if is_type { &[';'] } else { &['{', ';', '='] }));
        let owner = name_of(&text).to_string();
        self.items.push(Item { owner: owner.clone(), is_whole: true, text });
        match rest.split(' ').next() {
            Some("struct") => Owner::Impl(owner),
            Some("enum") => Owner::Enum(owner),
            Some("trait") => Owner::Trait(owner),
            _ => Owner::None,
        }
    }

    /// Records a member, if it is public.
    fn member(&mut self, owner: &Owner, code: &str, lines: &[&str]) {
        let is_public = code.starts_with("pub ");
        let (owner, ends) = match owner {
            Owner::Impl(owner) if is_public && is_field(code) => (owner, &[','][..]),
            Owner::Impl(owner) if is_public => (owner, &['{', ';', '='][..]),
            Owner::Trait(owner) if MEMBERS.iter().any(|word| code.starts_with(word)) => {
                (owner, &['{', ';', '='][..])
            }
            Owner::Enum(owner) if code.starts_with(|first: char| first.is_ascii_uppercase()) => {
                (owner, &[','][..])
            }
            _ => return,
        };
        let text = plain(&head(lines, ends));
        self.items.push(Item { owner: owner.clone(), is_whole: false, text });
    }
}

/// The item to which the following indented lines belong.
enum Owner {
    None,
    /// A struct or an inherent `impl`, of which only the `pub` members count.
    Impl(String),
    Trait(String),
    Enum(String),
}

/// Attributes of items that other crates cannot rely on. Items with `#[doc(hidden)]` are still
/// listed, because programs that use them have to keep compiling.
const HIDDEN: [&str; 3] = [
    "#[cfg(test)]",
    "#[cfg(any(test, debug_assertions))]",
    r#"#[cfg(all(any(test, fuzzing), feature = "node"))]"#,
];

const MEMBERS: [&str; 5] = ["fn ", "const ", "type ", "async ", "unsafe "];

fn is_field(code: &str) -> bool {
    let name = code["pub ".len()..].split([' ', '(']).next().unwrap_or_default();
    name.ends_with(':')
}

/// Returns an item's name.
fn name_of(text: &str) -> &str {
    let mut words = text.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
    let is_word = |word: &&str| !word.is_empty() && !WORDS.contains(word);
    words.find(is_word).unwrap_or_default()
}

const WORDS: [&str; 9] =
    ["pub", "struct", "enum", "trait", "type", "const", "fn", "async", "unsafe"];

/// Joins `lines` into one line, up to the first of `ends` that is outside all brackets.
fn head(lines: &[&str], ends: &[char]) -> String {
    let code = lines.iter().map(|line| line.trim());
    let code = code.filter(|line| !line.starts_with("//") && !line.starts_with("#["));
    let (mut text, mut depth, mut last) = (String::new(), 0, ' ');
    for letter in code.flat_map(|line| line.chars().chain([' '])) {
        if depth == 0 && ends.contains(&letter) {
            break;
        }
        match letter {
            '(' | '[' | '{' | '<' => depth += 1,
            '>' if last == '-' => {}
            ')' | ']' | '}' | '>' => depth -= 1,
            _ => {}
        }
        text.push(letter);
        last = letter;
    }
    text.trim().trim_end_matches(',').replace(", }", " }")
}

/// Removes the parts of a signature that can change without breaking callers: the names of a
/// function's parameters, and the private fields of a tuple struct.
fn plain(text: &str) -> String {
    let is_function = text.contains("fn ");
    let is_tuple = text.starts_with("pub struct ") && text.ends_with(')');
    let Some(open) = outside(text, '(').filter(|_| is_function || is_tuple) else {
        return text.into();
    };
    let (start, rest) = text.split_at(open + 1);
    let close = outside(rest, ')').unwrap_or(rest.len());
    let parts = split(&rest[..close]);
    let parts = parts.into_iter().map(|part| match outside(part, ':') {
        Some(at) if is_function => part[at + 1..].trim(),
        _ if is_tuple && !part.starts_with("pub ") => "_",
        _ => part.trim_prefix("mut "),
    });
    format!("{start}{}{}", parts.collect::<Vec<_>>().join(", "), &rest[close..])
}

/// Returns the first position of `wanted` outside all brackets. Ignores `->` and `::`.
fn outside(text: &str, wanted: char) -> Option<usize> {
    let (mut depth, mut last) = (0, ' ');
    for (at, letter) in text.char_indices() {
        let is_path = letter == ':' && (last == ':' || text[at + 1..].starts_with(':'));
        let is_arrow = letter == '>' && last == '-';
        if depth == 0 && letter == wanted && !is_path && !is_arrow {
            return Some(at);
        }
        match letter {
            '(' | '[' | '{' | '<' => depth += 1,
            '>' if is_arrow => {}
            ')' | ']' | '}' | '>' => depth -= 1,
            _ => {}
        }
        last = letter;
    }
    None
}

/// Splits `text` at the commas outside all brackets.
fn split(mut text: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    while let Some(at) = outside(text, ',') {
        parts.push(text[..at].trim());
        text = &text[at + 1..];
    }
    parts.push(text.trim());
    parts.retain(|part| !part.is_empty());
    parts
}

/// Returns the type of an inherent `impl`, or `None` for a trait implementation.
fn implemented(head: &str) -> Option<String> {
    let rest = head.strip_prefix("impl")?;
    let rest = match rest.strip_prefix('<') {
        Some(generic) => &generic[outside(generic, '>')? + 1..],
        None => rest,
    };
    let path = rest.trim().split(['<', ' ']).next()?;
    let name = path.rsplit("::").next()?;
    (!rest.contains(" for ")).then(|| name.into())
}

/// Returns the names that a `use` imports, each with its full path.
fn used(head: &str) -> Vec<(String, String)> {
    let path = head.trim_start_matches("pub ").trim_start_matches("use ");
    let (start, names) = match path.split_once('{') {
        Some((start, names)) => (start, names.trim_end_matches('}')),
        None => path.rsplit_once("::").map_or(("", path), |(start, _)| {
            let start = &path[..start.len() + 2];
            (start, &path[start.len()..])
        }),
    };
    let names = names.split(',').map(str::trim).filter(|name| !name.is_empty());
    let shown = names.map(|name| {
        let (from, to) = name.split_once(" as ").unwrap_or((name, name));
        (to.to_string(), format!("{start}{from}"))
    });
    shown.collect()
}

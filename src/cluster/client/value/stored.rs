//! A graph to the bytes and flags that nodes store, and back. The flags are those of
//! `src/ts/base/codec.ts`.

use core::fmt;

use super::error::{DELETE, ValueError};
use super::graph::{Binary, Graph, Id, Part, Span};
use super::json::LongIntegers;
use super::{flat, json};

const BYTES: u32 = 0;
const TEXT: u32 = 1;
const STRUCTURED: u32 = 2;
/// A codec other than the default wrote the bytes.
const OWN_CODEC: u32 = 255;

/// The most bytes of a value, far beyond what a node takes; spans count in 32 bits.
const SIZE_MAX: usize = 1 << 30;

/// How a client turns values into bytes. All clients of a key need the same one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Codec {
    /// What JavaScript clients write by default: strings and bytes as they are, and all else as
    /// JSON with references, which also holds `Date`, `Map`, `Set`, `BigInt` and `NaN`.
    #[default]
    Structured,
    /// Plain JSON, as `jsonCodec` of the npm package writes it, for programs in other languages.
    /// It refuses to write `NaN`, infinities and integers beyond 2^53, and `Some(None)` is read
    /// back as `None`.
    Json,
}

/// A value as nodes store it.
#[derive(Clone, PartialEq, Eq)]
pub(in super::super) struct Encoded {
    pub bytes: Vec<u8>,
    /// How to read the bytes.
    pub flags: u32,
}

impl fmt::Debug for Encoded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Encoded({} bytes, flags {})", self.bytes.len(), self.flags)
    }
}

/// Returns what is stored for a graph.
pub(super) fn write(codec: Codec, graph: Graph<'_>, root: Id) -> Result<Encoded, ValueError> {
    if graph.text.len().max(graph.binary.len()).max(graph.links.len()) > SIZE_MAX {
        return Err(ValueError::writing("it is larger than 1 GiB", "split it"));
    }
    if codec == Codec::Json {
        let mut text = String::with_capacity(graph.text.len() + 4 * graph.parts.len());
        json::write(&mut text, &graph, root, 0)?;
        return Ok(Encoded { bytes: text.into(), flags: OWN_CODEC });
    }
    // A value that is a string or binary data is all that its graph holds.
    Ok(match graph.part(root) {
        Part::String(_) => Encoded { bytes: graph.text.into_owned().into(), flags: TEXT },
        part => match if let Part::Binary(class, _) = part { class.flags() } else { None } {
            Some(flags) => Encoded { bytes: graph.binary.into_owned(), flags },
            None => Encoded { bytes: flat::write(&graph, root)?.into(), flags: STRUCTURED },
        },
    })
}

/// Returns the graph of what is stored, and its root.
pub(super) fn read(codec: Codec, encoded: &Encoded) -> Result<(Graph<'_>, Id), ValueError> {
    let Encoded { bytes, flags } = encoded;
    if bytes.len() > SIZE_MAX {
        return Err(ValueError::reading("it is larger than 1 GiB", DELETE));
    }
    let text = || str::from_utf8(bytes).map_err(|_| ValueError::damaged());
    let all = Span::new(0, bytes.len());
    let (graph, root) = match (codec, *flags) {
        // Other Redis clients write bytes without flags of their own.
        (Codec::Json, OWN_CODEC | BYTES) => {
            let text = text()?;
            json::parse(text.strip_prefix('\u{feff}').unwrap_or(text), LongIntegers::Exact)?
        }
        (Codec::Json, _) => {
            let remedy = "read it with `Codec::Structured`, or delete the key";
            return Err(ValueError::reading("a client without the JSON codec wrote it", remedy));
        }
        (_, OWN_CODEC) => {
            let remedy = "read it with `Codec::Json` if it is JSON, or delete the key";
            return Err(ValueError::reading("a client with another codec wrote it", remedy));
        }
        (_, STRUCTURED) => flat::parse(text()?)?,
        (_, TEXT) => {
            (Graph { parts: vec![Part::String(all)], text: text()?.into(), ..Graph::default() }, 0)
        }
        (_, flags) => {
            let remedy = "update this client, or delete the key";
            let newer = || ValueError::reading("it has the flags of a newer version", remedy);
            let class = Binary::with_flags(flags).ok_or_else(newer)?;
            if !bytes.len().is_multiple_of(class.width()) {
                return Err(ValueError::damaged());
            }
            let parts = vec![Part::Binary(class, all)];
            (Graph { parts, binary: bytes.into(), ..Graph::default() }, 0)
        }
    };
    match graph.part(root) {
        Part::Undefined | Part::Hole => Err(ValueError::damaged()),
        _ => Ok((graph, root)),
    }
}

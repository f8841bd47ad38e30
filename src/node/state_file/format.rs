//! The bytes of a state file, version 1.
//!
//! Numbers are little-endian. Record versions (`version`, `floor`, `newest`) have 16 bytes. A
//! `text` is a byte string with a `u32` length prefix.
//!
//! ```text
//! "TCSTATE\0"  1:u32  epoch:u64  saved_ms:u64  floor  newest  id:text
//! for each key:  kind:u8  version  expires_at_ms:u64  key:text  and if held  flags:u32  value:text
//! 0:u8  CRC-32 of all before it:u32
//! ```

use std::io::{self, ErrorKind, Read, Write};

use crc32fast::Hasher;

use crate::cluster::wire::Version;
use crate::cluster::wire::limits::FRAME_BYTES_MAX;
use crate::cluster::{SavedKey, SavedValue, SavedVersions};

/// The version of the format.
pub(super) const VERSION: u32 = 1;

pub(super) const MAGIC: [u8; 8] = *b"TCSTATE\0";

const END: u8 = 0;
const HELD: u8 = 1;
const EVICTED: u8 = 2;
const DEAD: u8 = 3;

/// The fields that precede the keys.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) epoch: u64,
    pub(super) saved_ms: u64,
    pub(super) versions: SavedVersions,
    /// The setting `id`; empty if it was not set.
    pub(super) id: Vec<u8>,
}

/// Writes a whole file.
pub(super) fn write<'a>(
    out: &mut impl Write,
    header: &Header,
    keys: impl Iterator<Item = SavedKey<&'a [u8]>>,
) -> io::Result<()> {
    let (mut crc, mut bytes) = (Hasher::new(), MAGIC.to_vec());
    bytes.extend(VERSION.to_le_bytes());
    bytes.extend(header.epoch.to_le_bytes());
    bytes.extend(header.saved_ms.to_le_bytes());
    bytes.extend(header.versions.floor.to_bytes());
    bytes.extend(header.versions.newest.to_bytes());
    push_text(&mut bytes, &header.id);
    for key in keys {
        push_key(&mut bytes, &key);
        if bytes.len() >= 1 << 16 {
            crc.update(&bytes);
            out.write_all(&bytes)?;
            bytes.clear();
        }
    }
    bytes.push(END);
    crc.update(&bytes);
    bytes.extend(crc.finalize().to_le_bytes());
    out.write_all(&bytes)
}

fn push_key(bytes: &mut Vec<u8>, saved: &SavedKey<&[u8]>) {
    bytes.push(match saved.value {
        SavedValue::Held(..) => HELD,
        SavedValue::Evicted => EVICTED,
        SavedValue::Dead => DEAD,
    });
    bytes.extend(saved.version.to_bytes());
    bytes.extend(saved.expires_at_ms.to_le_bytes());
    push_text(bytes, saved.key);
    if let SavedValue::Held(flags, value) = saved.value {
        bytes.extend(flags.to_le_bytes());
        push_text(bytes, value);
    }
}

fn push_text(bytes: &mut Vec<u8>, text: &[u8]) {
    bytes.extend((text.len() as u32).to_le_bytes());
    bytes.extend_from_slice(text);
}

/// Reads a file: call [`version`](Self::version), [`header`](Self::header), and [`key`](Self::key)
/// until it returns `None`. The data is unverified until then, because the checksum comes last.
pub(super) struct Reader<R> {
    input: R,
    crc: Hasher,
}

impl<R: Read> Reader<R> {
    pub(super) fn new(input: R) -> Self {
        Self { input, crc: Hasher::new() }
    }

    /// Returns the version of the format; `None` if this is no state file.
    pub(super) fn version(&mut self) -> io::Result<Option<u32>> {
        match self.array() {
            Ok(MAGIC) => Ok(Some(u32::from_le_bytes(self.array()?))),
            Err(error) if !is_damage(&error) => Err(error),
            _ => Ok(None),
        }
    }

    pub(super) fn header(&mut self) -> io::Result<Header> {
        let (epoch, saved_ms) = (self.number()?, self.number()?);
        let floor = Version::from_bytes(self.array()?);
        let newest = Version::from_bytes(self.array()?);
        Ok(Header { epoch, saved_ms, versions: SavedVersions { floor, newest }, id: self.text()? })
    }

    pub(super) fn key(&mut self) -> io::Result<Option<SavedKey<Vec<u8>>>> {
        let [kind] = self.array()?;
        if kind == END {
            let crc = self.crc.clone().finalize();
            let is_whole = u32::from_le_bytes(self.array()?) == crc;
            return if is_whole { Ok(None) } else { Err(ErrorKind::InvalidData.into()) };
        }
        let version = Version::from_bytes(self.array()?);
        let (expires_at_ms, key) = (self.number()?, self.text()?);
        let value = match kind {
            HELD => SavedValue::Held(u32::from_le_bytes(self.array()?), self.text()?),
            EVICTED => SavedValue::Evicted,
            DEAD => SavedValue::Dead,
            _ => return Err(ErrorKind::InvalidData.into()),
        };
        Ok(Some(SavedKey { key, version, expires_at_ms, value }))
    }

    fn number(&mut self) -> io::Result<u64> {
        self.array().map(u64::from_le_bytes)
    }

    fn text(&mut self) -> io::Result<Vec<u8>> {
        let length = u32::from_le_bytes(self.array()?) as usize;
        if length > FRAME_BYTES_MAX {
            return Err(ErrorKind::InvalidData.into());
        }
        let mut text = vec![0; length];
        self.fill(&mut text).map(|()| text)
    }

    fn array<const N: usize>(&mut self) -> io::Result<[u8; N]> {
        let mut bytes = [0; N];
        self.fill(&mut bytes).map(|()| bytes)
    }

    fn fill(&mut self, bytes: &mut [u8]) -> io::Result<()> {
        self.input.read_exact(bytes)?;
        self.crc.update(bytes);
        Ok(())
    }
}

/// Whether an error of a [`Reader`] means a corrupt or truncated file rather than an I/O failure.
pub(super) fn is_damage(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A file as the first version with this format wrote it.
    const GOLDEN: &[u8] = include_bytes!("../../../tests/golden/state-1.bin");

    fn header() -> Header {
        let (floor, newest) = (Version::new(1_000, 1, 2), Version::new(2_000, 3, 4));
        let versions = SavedVersions { floor, newest };
        Header { epoch: 7, saved_ms: 2_500, versions, id: b"a".to_vec() }
    }

    fn keys<B>(bytes: fn(&'static [u8]) -> B) -> [SavedKey<B>; 3] {
        let key = |key, value| {
            let version = Version::new(1_500, 5, 6);
            SavedKey { key: bytes(key), version, expires_at_ms: 9_000, value }
        };
        let held = SavedValue::Held(3, bytes(b"\0\xff value"));
        [key(b"dead", SavedValue::Dead), key(b"evicted", SavedValue::Evicted), key(b"", held)]
    }

    fn read(bytes: &[u8]) -> Option<(Header, Vec<SavedKey<Vec<u8>>>)> {
        let mut reader = Reader::new(bytes);
        reader.version().ok()?.filter(|version| *version == VERSION)?;
        let header = reader.header().ok()?;
        let keys: io::Result<_> = std::iter::from_fn(|| reader.key().transpose()).collect();
        Some((header, keys.ok()?))
    }

    #[test]
    fn version_1_is_written_and_read_as_it_was() {
        let mut bytes = Vec::new();
        write(&mut bytes, &header(), keys(|it| it).into_iter()).expect("a vector takes all");
        assert_eq!(bytes, GOLDEN);
        assert_eq!(read(GOLDEN), Some((header(), keys(<[u8]>::to_vec).into())));
    }

    #[test]
    fn every_changed_bit_and_every_missing_end_is_noticed() {
        for bit in 0..GOLDEN.len() * 8 {
            let mut bytes = GOLDEN.to_vec();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(read(&bytes), None, "bit {bit}");
            assert_eq!(read(&GOLDEN[..bit / 8]), None, "{} bytes", bit / 8);
        }
    }
}

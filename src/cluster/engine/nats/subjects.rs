//! The subjects of a bucket, as in `natsEngine` of the npm package.
//!
//! A key is one token of base64url without padding. Other tokens begin with `=`, which never occurs
//! in keys.

use data_encoding::BASE64URL_NOPAD;

use crate::cluster::engine::base64;

pub(crate) struct Subjects {
    /// The bucket's stream.
    pub(crate) stream: String,
    /// The prefix of all subjects.
    prefix: String,
}

impl Subjects {
    pub(crate) fn new(bucket: &str) -> Self {
        Self { stream: format!("KV_{bucket}"), prefix: format!("$KV.{bucket}.") }
    }

    /// Returns the pattern of all subjects.
    pub(crate) fn all(&self) -> String {
        format!("{}>", self.prefix)
    }

    /// Returns the pattern of keys and the clear marker, which have one token. Leases have two.
    pub(crate) fn keys(&self) -> String {
        format!("{}*", self.prefix)
    }

    /// Returns the subject of the marker that all entries were removed.
    pub(crate) fn cleared(&self) -> String {
        format!("{}=clear", self.prefix)
    }

    /// Returns a subject without messages.
    pub(crate) fn probe(&self) -> String {
        format!("{}=probe", self.prefix)
    }

    /// Returns the subject of a key.
    pub(crate) fn of_key(&self, key: &[u8]) -> String {
        self.prefix.clone() + &token_of(key)
    }

    /// Returns the subject of the lease to load a key.
    pub(crate) fn of_lease(&self, key: &[u8]) -> String {
        format!("{}=lease.{}", self.prefix, token_of(key))
    }

    /// Returns the key of a subject; `None` for other subjects.
    pub(crate) fn key_of(&self, subject: &str) -> Option<Vec<u8>> {
        let token = subject.strip_prefix(&self.prefix)?;
        if token == EMPTY { Some(Vec::new()) } else { base64::decoded(token) }
    }
}

/// The empty key, since tokens cannot be empty.
const EMPTY: &str = "=";

fn token_of(key: &[u8]) -> String {
    if key.is_empty() { EMPTY.into() } else { BASE64URL_NOPAD.encode(key) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_is_decoded_to_its_key() {
        let subjects = Subjects::new("b");
        assert_eq!(subjects.of_key(b"a.b *"), "$KV.b.YS5iICo");
        assert_eq!(subjects.of_key(b"\xff\xff"), "$KV.b.__8");
        assert_eq!(subjects.of_lease(b""), "$KV.b.=lease.=");
        for key in [&b""[..], b"k", b"a.b *", b"\xff\xff\xfe"] {
            assert_eq!(subjects.key_of(&subjects.of_key(key)).as_deref(), Some(key));
        }
        assert_eq!(subjects.key_of(&subjects.cleared()), None);
        assert_eq!(subjects.key_of("$KV.other.YQ"), None);
    }
}

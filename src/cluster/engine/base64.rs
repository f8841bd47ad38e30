//! Base64 and base64url (RFC 4648).

use data_encoding::BASE64URL_NOPAD;

/// Decodes either alphabet, padded or not; `None` if the text is invalid.
pub(crate) fn decoded(text: &str) -> Option<Vec<u8>> {
    let text = text.trim_end_matches('=').replace('+', "-").replace('/', "_");
    BASE64URL_NOPAD.decode(text.as_bytes()).ok()
}

#[cfg(test)]
mod tests {
    use data_encoding::BASE64;

    use super::*;

    #[test]
    fn both_alphabets_are_decoded_with_and_without_padding() {
        let all = [&b""[..], b"f", b"fo", b"foo", b"foob", b"\xff\xef", b"\xfb\xff"];
        for bytes in all {
            for text in [BASE64.encode(bytes), BASE64URL_NOPAD.encode(bytes)] {
                assert_eq!(decoded(&text).as_deref(), Some(bytes), "{text}");
            }
        }
    }

    #[test]
    fn invalid_text_is_refused() {
        for wrong in ["A", "c2Vj cmV0", "c2VjcmV0\n", "ä"] {
            assert_eq!(decoded(wrong), None, "{wrong}");
        }
    }
}

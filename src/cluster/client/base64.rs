//! Encodes base64. The encoder of `data_encoding` is general, and adds 1.5 kB to a page.

/// Returns the standard encoding, with padding.
pub(super) fn padded(bytes: &[u8]) -> String {
    encode(bytes, b"+/", "=")
}

/// Returns the encoding for URLs, without padding.
pub(super) fn for_urls(bytes: &[u8]) -> String {
    encode(bytes, b"-_", "")
}

fn encode(bytes: &[u8], last_digits: &[u8], padding: &str) -> String {
    let first_digits = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
    let mut text = String::with_capacity(bytes.len().div_ceil(3) * 4);
    for group in bytes.chunks(3) {
        let bits = (0..3).fold(0, |bits, at| bits << 8 | usize::from(*group.get(at).unwrap_or(&0)));
        for at in 0..4 {
            match bits >> (18 - 6 * at) & 63 {
                _ if at > group.len() => text.push_str(padding),
                digit @ 62.. => text.push(last_digits[digit - 62].into()),
                digit => text.push(first_digits[digit].into()),
            }
        }
    }
    text
}

#[cfg(test)]
mod tests {
    #[test]
    fn it_encodes_as_data_encoding_does() {
        let all: Vec<u8> = (0..=255).collect();
        for bytes in (0..=256).map(|start| &all[start..]) {
            assert_eq!(super::padded(bytes), data_encoding::BASE64.encode(bytes));
            assert_eq!(super::for_urls(bytes), data_encoding::BASE64URL_NOPAD.encode(bytes));
        }
    }
}

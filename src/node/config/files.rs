//! Reading text files, and naming them in errors.

use std::fs;
use std::path::Path;

use super::text::is_plain;

/// Returns the text of a file in UTF-8 or UTF-16. Errors never quote a possible secret.
pub(crate) fn read(path: &Path) -> Result<String, String> {
    let text = text_of(&bytes(path)?);
    text.map_err(|_| format!("{}: not valid UTF-8 or UTF-16", name_of(path)))
}

/// Like [`read`], but replaces invalid characters.
pub(crate) fn read_lossy(path: &Path) -> Result<String, String> {
    Ok(text_of(&bytes(path)?).unwrap_or_else(|text| text))
}

fn bytes(path: &Path) -> Result<Vec<u8>, String> {
    fs::read(path).map_err(|error| format!("{}: {error}", name_of(path)))
}

/// Decodes text and drops its byte order mark. The error holds the text with invalid characters
/// replaced.
fn text_of(bytes: &[u8]) -> Result<String, String> {
    let words = |bytes: &[u8], word: fn([u8; 2]) -> u16| -> Vec<u16> {
        bytes.as_chunks().0.iter().map(|pair| word(*pair)).collect()
    };
    let of_words =
        |words: &[u16]| String::from_utf16(words).map_err(|_| String::from_utf16_lossy(words));
    match bytes {
        [0xff, 0xfe, rest @ ..] => of_words(&words(rest, u16::from_le_bytes)),
        [0xfe, 0xff, rest @ ..] => of_words(&words(rest, u16::from_be_bytes)),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => std::str::from_utf8(rest)
            .map(Into::into)
            .map_err(|_| String::from_utf8_lossy(rest).into_owned()),
    }
}

/// Returns a path for error messages. If it neither exists nor looks like a path, it may be a
/// misplaced secret, and a placeholder is returned.
pub(crate) fn name_of(path: &Path) -> String {
    let is_in_folder =
        path.parent().is_some_and(|folder| folder.components().count() > 1 && folder.is_dir());
    let kind = path.extension().and_then(|kind| kind.to_str()).unwrap_or_default();
    let name = path.display().to_string();
    let is_plain =
        name.contains('/') && name.split('/').all(|part| part.is_empty() || is_plain(part));
    if path.exists() || is_in_folder || is_plain || KINDS.contains(&kind) {
        name
    } else {
        "the given path".into()
    }
}

/// Extensions of files that settings name.
const KINDS: [&str; 8] = ["toml", "pem", "crt", "cer", "key", "txt", "token", "tokens"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf8_and_utf16_are_read_with_and_without_byte_order_mark() {
        let utf16: Vec<u8> = "\u{feff}ä\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        let swapped: Vec<u8> = utf16.chunks(2).flat_map(|pair| [pair[1], pair[0]]).collect();
        for bytes in ["ä\n".as_bytes(), "\u{feff}ä\n".as_bytes(), &utf16, &swapped] {
            assert_eq!(text_of(bytes).as_deref(), Ok("ä\n"), "{bytes:?}");
        }
        assert_eq!(text_of(b"a\xe4").map_err(|left| left.len()), Err(4));
    }

    #[test]
    fn errors_name_a_missing_path_unless_it_may_be_a_secret() {
        let folder = std::env::temp_dir().join("tidecache-files");
        fs::create_dir_all(&folder).expect("a folder");
        let missing = folder.join("missing");
        assert_eq!(name_of(&missing), missing.display().to_string());
        assert_eq!(name_of(Path::new("node.toml")), "node.toml");
        assert_eq!(name_of(Path::new("/does/not/exist")), "/does/not/exist");
        for secret in
            ["hunter", "s3cret", "/s3cret", "aGVs/bG8=", "a.b.c", "-----BEGIN PRIVATE KEY-----"]
        {
            let error = read(Path::new(secret)).expect_err(secret);
            assert!(error.starts_with("the given path: "), "{error}");
        }
    }
}

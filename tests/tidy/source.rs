//! A source file, preprocessed for the rules.

/// The languages that have rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Language {
    Rust,
    TypeScript,
    JavaScript,
}

/// A file with its lines, both complete and reduced to code.
pub(crate) struct Source {
    pub(crate) path: String,
    pub(crate) language: Language,
    pub(crate) lines: Vec<String>,
    /// The lines without comments, string literals and character literals.
    pub(crate) code: Vec<String>,
    /// The index of the line at which a Rust file's unit tests begin.
    pub(crate) tests_from: usize,
}

impl Source {
    /// Returns `None` if the file's language has no rules.
    pub(crate) fn new(path: &str, text: &str) -> Option<Self> {
        let language = match path.rsplit('.').next() {
            Some("rs") => Language::Rust,
            Some("ts" | "tsx" | "mts") => Language::TypeScript,
            Some("js" | "mjs" | "cjs") => Language::JavaScript,
            _ => return None,
        };
        let lines: Vec<String> = text.lines().map(str::to_owned).collect();
        let tests_from = lines.iter().position(|line| line == "#[cfg(test)]");
        let tests_from = tests_from.unwrap_or(lines.len());
        let code = strip(text, language == Language::Rust);
        let code = code.lines().map(str::to_owned).collect();
        Some(Self { path: path.replace('\\', "/"), language, lines, code, tests_from })
    }

    /// Returns the lines of code with their line numbers, starting at 1.
    pub(crate) fn numbered(&self) -> impl Iterator<Item = (usize, &str)> {
        (1..).zip(self.code.iter().map(String::as_str))
    }

    /// Returns the number of lines that hold a doc comment and nothing else.
    pub(crate) fn doc_comment_lines(&self) -> usize {
        let lines = self.lines.iter().map(|line| line.trim());
        if self.language == Language::Rust {
            return lines.filter(|line| line.starts_with("///") || line.starts_with("//!")).count();
        }
        let mut count = 0;
        let mut is_inside = false;
        for line in lines {
            is_inside |= line.starts_with("/**");
            let after_end = line.split_once("*/").map(|(_, rest)| rest);
            if is_inside && after_end.is_none_or(str::is_empty) {
                count += 1;
            }
            is_inside &= after_end.is_none();
        }
        count
    }
}

/// Removes comments and quoted literals, but keeps every line break.
///
/// A lifetime is distinguished from a character literal by the characters that follow. A quote in a
/// JavaScript regular expression would confuse this function, so write it as `\x22`.
fn strip(text: &str, is_rust: bool) -> String {
    let mut code = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let skipped = if rest.starts_with("//") {
            rest.find('\n').unwrap_or(rest.len())
        } else if rest.starts_with("/*") {
            rest.find("*/").map_or(rest.len(), |end| end + 2)
        } else if first == '"' || (!is_rust && (first == '\'' || first == '`')) {
            quoted(rest, first)
        } else if is_rust && first == '\'' {
            character(rest)
        } else {
            0
        };
        if skipped == 0 {
            code.push(first);
            rest = &rest[first.len_utf8()..];
        } else {
            code.extend(rest[..skipped].chars().filter(|&char| char == '\n'));
            rest = &rest[skipped..];
        }
    }
    code
}

/// Returns the length of the quoted literal at the start of `text`, including both quotes.
fn quoted(text: &str, quote: char) -> usize {
    let mut is_escaped = false;
    for (at, char) in text.char_indices().skip(1) {
        match char {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            _ if char == quote => return at + char.len_utf8(),
            _ => {}
        }
    }
    text.len()
}

/// Returns the length of the character literal at the start of `text`, or 0 for a lifetime.
fn character(text: &str) -> usize {
    let mut chars = text.char_indices().skip(1);
    match (chars.next(), chars.next()) {
        (Some((_, '\\')), _) => quoted(text, '\''),
        (_, Some((at, '\''))) => at + 1,
        _ => 0,
    }
}

#[test]
fn comments_and_quotes_are_not_code() {
    let text = "a(\"b // \\\" c\"); // d\nlet e = '\"'; f::<'g>(/* h\ni */ '\\'');\nj";
    let source = Source::new("a.rs", text).expect("Rust is known");
    assert_eq!(source.code, ["a(); ", "let e = ; f::<'g>(", " );", "j"]);
    assert_eq!(source.lines.len(), source.code.len());
}

#[test]
fn javascript_has_three_kinds_of_quotes() {
    let source = Source::new("a.ts", "a('b') + `c\nd` + \"e\" // f").expect("so is TypeScript");
    assert_eq!(source.code, ["a() + ", " +  + "].map(|line| line.replace(" +  + ", " +  ")));
}

//! The hit ratios of other caches on the same traces: `reference.csv`.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The contents of reference.csv. Empty if the file does not exist.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Reference {
    columns: Vec<String>,
    /// The value of each column, by trace and size. It is `None` for `best_by`, which holds names.
    rows: BTreeMap<(String, u64), Vec<Option<f64>>>,
}

impl Reference {
    /// Reads the file, if it is there.
    pub(crate) fn read(path: &Path) -> Result<Self, String> {
        if !path.is_file() {
            return Ok(Self::default());
        }
        let text = fs::read_to_string(path).map_err(|error| error.to_string());
        let parsed = text.and_then(|text| Self::parse(&text));
        parsed.map_err(|what| format!("{}: {what}", path.display()))
    }

    fn parse(text: &str) -> Result<Self, String> {
        let mut lines = text.lines().zip(1..).filter(|(line, _)| !line.trim().is_empty());
        let columns = lines.next().map_or_default(|(line, _)| fields(line));
        if columns.len() < 3 || columns[0] != "trace" || columns[1] != "size" {
            return Err("line 1 must begin with `trace,size,` and name a policy".to_string());
        }
        let mut rows = BTreeMap::new();
        for (line, number) in lines {
            let fields = fields(line);
            if fields.len() != columns.len() {
                let [found, wanted] = [fields.len(), columns.len()];
                return Err(format!("line {number} has {found} fields; line 1 has {wanted}"));
            }
            let size = fields[1].parse::<u64>().ok().filter(|&size| size > 0);
            let Some(size) = size else {
                return Err(format!("line {number}: the size is `{}`; use 1 or more", fields[1]));
            };
            let mut values = Vec::new();
            for (column, field) in columns.iter().zip(&fields).skip(2) {
                let value = field.parse().ok().filter(|value| (0.0..=1.0).contains(value));
                if value.is_none() && column != "best_by" {
                    return Err(format!(
                        "line {number}: {column} is `{field}`; use a fraction from 0 to 1"
                    ));
                }
                values.push(value);
            }
            rows.insert((fields[0].clone(), size), values);
        }
        Ok(Self { columns: columns[2..].to_vec(), rows })
    }

    /// Returns the hit ratio of `column` on a trace.
    pub(crate) fn value(&self, trace: &str, size: u64, column: &str) -> Option<f64> {
        let at = self.columns.iter().position(|known| known == column)?;
        *self.rows.get(&(trace.to_string(), size))?.get(at)?
    }

    /// Returns the cache sizes that the file lists for a trace.
    pub(crate) fn sizes(&self, trace: &str) -> Vec<u64> {
        self.rows.keys().filter(|(name, _)| name == trace).map(|&(_, size)| size).collect()
    }
}

/// Splits a line at its commas, but not at those in quotes.
fn fields(line: &str) -> Vec<String> {
    let (mut fields, mut quoted) = (vec![String::new()], false);
    for character in line.trim_end().chars() {
        match character {
            '"' => quoted = !quoted,
            ',' if !quoted => fields.push(String::new()),
            other => fields.last_mut().expect("there is one").push(other),
        }
    }
    fields
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_in_quotes_may_have_commas() {
        let text = "trace,size,lru,best,best_by,opt\na,5,0.25,0.5,\"X (1, drained)\",0.75\n";
        let reference = Reference::parse(text).expect("it is sound");
        assert_eq!(reference.value("a", 5, "opt"), Some(0.75));
        assert_eq!(reference.value("a", 5, "best_by"), None);
        assert_eq!(reference.value("a", 6, "lru"), None);
        assert_eq!(reference.sizes("a"), [5]);
    }

    #[test]
    fn blank_lines_are_skipped() {
        let reference = Reference::parse("trace,size,lru\n\na,5,0.25\n \na,6,0.5\n\n");
        assert_eq!(reference.map(|reference| reference.sizes("a")), Ok(vec![5, 6]));
    }

    #[test]
    fn the_error_names_the_invalid_line() {
        for (text, says) in [
            ("", "line 1 must begin with `trace,size,`"),
            ("trace,size,lru\na,5\n", "line 2 has 2 fields; line 1 has 3"),
            ("trace,size,lru\na,0,0.1\n", "line 2: the size is `0`"),
            ("trace,size,lru\na,5,1.2\n", "line 2: lru is `1.2`; use a fraction"),
        ] {
            let said = Reference::parse(text).expect_err(text);
            assert!(said.contains(says), "{text:?}: {said}");
        }
    }
}

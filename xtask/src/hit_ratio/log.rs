//! Request logs as people have them: read by the reader of the demo and the playground, in Node.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::complaint::Complaint;
use crate::trace::Trace;

/// Returns the root of the repository.
pub(crate) fn root() -> PathBuf {
    // As `cargo run` says: what was compiled in may be the place that a copy was made of.
    let running = env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
    let manifest_folder = running.unwrap_or_else(|| env!("CARGO_MANIFEST_DIR").into());
    manifest_folder.parent().map(Path::to_path_buf).unwrap_or_default()
}

/// Returns the requests of a log, and says what was taken for the key.
pub(crate) fn read(name: &str, path: &Path, key: Option<&str>) -> Result<Trace, Complaint> {
    let bad = |what: &str| Complaint::new(format!("{}: {what}", path.display()));
    let script = root().join("www/source/requests/convert.mjs");
    let output = Command::new("node").arg(script).arg(path).args(key).output();
    let output = output.map_err(|error| {
        bad(&format!("cannot start node, which reads logs: {error}; install Node 20 or later"))
    })?;
    if !output.status.success() {
        return Err(bad(String::from_utf8_lossy(&output.stderr).trim()));
    }
    let (summary, trace) =
        parse(name, &output.stdout).ok_or_else(|| bad("the reader broke off"))?;
    eprintln!("{name}: {summary}");
    Ok(trace)
}

/// Returns what was read in sentences, and the trace that `convert.mjs` has written.
fn parse(name: &str, mut bytes: &[u8]) -> Option<(String, Trace)> {
    let mut line = || {
        let at = bytes.iter().position(|&byte| byte == b'\n')?;
        let text = String::from_utf8_lossy(&bytes[..at]).into_owned();
        bytes = &bytes[at + 1..];
        Some(text)
    };
    let summary = line()?;
    let (requests, keys): (usize, usize) = (line()?.parse().ok()?, line()?.parse().ok()?);
    let is_weighed = line()? == "weighed";
    let mut words = || {
        let (own, rest) = bytes.split_at_checked(4 * requests)?;
        bytes = rest;
        Some(own.as_chunks::<4>().0.iter().map(|&word| u32::from_le_bytes(word)).collect())
    };
    let requests = words()?;
    let weights = if is_weighed { Some(words()?) } else { None };
    let names = String::from_utf8_lossy(bytes);
    let keys: Vec<String> = names.split('\n').take(keys).map(str::to_string).collect();
    Some((summary, Trace { name: name.to_string(), requests, keys, weights }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_reader_writes_is_a_trace() {
        let mut written = b"Read as JSON lines.\n3\n2\nweighed\n".to_vec();
        for word in [0_u32, 1, 0, 7, 8, 7] {
            written.extend(word.to_le_bytes());
        }
        written.extend(b"/a\n/b\n");
        let (summary, trace) = parse("log", &written).expect("it is whole");
        assert_eq!(summary, "Read as JSON lines.");
        assert_eq!((trace.requests, trace.weights), (vec![0, 1, 0], Some(vec![7, 8, 7])));
        assert_eq!(trace.keys, ["/a", "/b"]);
        assert!(parse("cut", &written[..50]).is_none());
    }
}

//! The log: one JSON object per line on standard error. It never contains a token or a key.

use std::io::Write;

use serde_json::{Map, Value};

use crate::cluster::engine::wall_ms;

/// The levels of the log, most important first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Errors that end the server.
    Error,
    /// Problems that an operator should look at.
    Warn,
    /// Start, listeners, draining and stop.
    Info,
    /// Also each rejected connection.
    Debug,
}

/// Writes events up to a level.
#[derive(Clone, Copy)]
pub(crate) struct Log {
    level: Level,
}

impl Level {
    pub(crate) const NAMES: [(&str, Self); 4] = [
        ("error", Self::Error),
        ("warn", Self::Warn),
        ("info", Self::Info),
        ("debug", Self::Debug),
    ];

    const fn name(self) -> &'static str {
        Self::NAMES[self as usize].0
    }
}

impl Log {
    pub(crate) const fn new(level: Level) -> Self {
        Self { level }
    }

    /// Writes an event with its fields.
    pub(crate) fn line(self, level: Level, event: &str, fields: &[(&str, Value)]) {
        if level > self.level {
            return;
        }
        let mut line = Map::new();
        line.insert("time_ms".into(), wall_ms().into());
        line.insert("level".into(), level.name().into());
        line.insert("event".into(), event.into());
        line.extend(fields.iter().map(|(name, value)| ((*name).into(), value.clone())));
        // If standard error is closed, there is nowhere to report that.
        let _ = std::io::stderr().write_all(format!("{}\n", Value::Object(line)).as_bytes());
    }
}

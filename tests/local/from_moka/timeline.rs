//! Converts moka's deadlines to seconds of the port's clock.
//!
//! moka's clock cannot be set, but its `Expiry` receives the remaining lifetime at each read. A
//! deadline is a whole number of hours after an instant within some step, which identifies exactly
//! the call that started the lifetime.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use crate::program::{Expiry, HOUR, Key, Settings, Value};

/// The `Expiry` of a program, which also records the deadline at each read.
#[derive(Clone)]
pub(crate) struct Timeline {
    settings: Settings,
    /// When each step began.
    starts: Arc<Mutex<Vec<Instant>>>,
    deadline: Arc<Mutex<Option<Instant>>>,
}

impl Timeline {
    pub(crate) fn new(settings: Settings) -> Self {
        Self { settings, starts: Arc::default(), deadline: Arc::default() }
    }

    pub(crate) fn begin_step(&self) {
        self.starts.lock().unwrap().push(Instant::now());
        let_clock_advance();
    }

    /// Returns the deadline that the most recently read entry had before that read.
    pub(crate) fn last_deadline(&self) -> Option<u64> {
        let deadline = (*self.deadline.lock().unwrap())?;
        let starts = self.starts.lock().unwrap();
        let hours = (deadline - starts[0]).as_secs() / HOUR.as_secs();
        let begin = deadline.checked_sub(HOUR * hours as u32).unwrap();
        let step = starts.partition_point(|start| *start <= begin) - 1;
        Some(hours * HOUR.as_secs() + step as u64)
    }
}

impl moka::Expiry<Key, Value> for Timeline {
    fn expire_after_create(&self, _: &Key, value: &Value, _: Instant) -> Option<Duration> {
        (self.settings.expiry != Expiry::None).then(|| self.settings.lifetime(*value))
    }

    fn expire_after_update(
        &self,
        _: &Key,
        value: &Value,
        _: Instant,
        left: Option<Duration>,
    ) -> Option<Duration> {
        match self.settings.expiry {
            Expiry::None | Expiry::Create => left,
            _ => Some(self.settings.lifetime(*value)),
        }
    }

    fn expire_after_read(
        &self,
        _: &Key,
        value: &Value,
        now: Instant,
        left: Option<Duration>,
        _: Instant,
    ) -> Option<Duration> {
        *self.deadline.lock().unwrap() = left.map(|left| now + left);
        match self.settings.expiry {
            Expiry::All | Expiry::AllConstant => Some(self.settings.lifetime(*value)),
            _ => left,
        }
    }
}

/// Spins until moka can distinguish the current time from the time of this call. moka rounds
/// deadlines by microseconds, and invalidates entries by comparing timestamps.
pub(crate) fn let_clock_advance() {
    let start = Instant::now();
    while start.elapsed() < Duration::from_micros(10) {
        std::hint::spin_loop();
    }
}

//! Injected time: an [`Instant`] is a number of nanoseconds, a [`Clock`] returns the current one,
//! and a [`Timer`] is set to when the next sweep is due.
//!
//! The portable modules never read the platform's clock, so tests can use virtual time.

mod clock;
#[cfg_attr(not(feature = "client"), allow(dead_code, reason = "only the client uses all of it"))]
pub(crate) mod date;
mod instant;
mod number;
mod steady;

pub use clock::{Clock, ManualClock, Timer};
pub use instant::Instant;
pub(crate) use steady::SteadyClock;

//! Time comes in from outside: [`Instant`] is a number, [`Clock`] says which one it is now, and
//! [`Timer`] is told when somebody has to look again.
//!
//! No room of rank five or less asks the platform for the time; tests move it by hand.

mod clock;
mod instant;
mod number;
mod steady;
mod timer;

pub use clock::{Clock, ManualClock};
pub use instant::Instant;
pub(crate) use steady::SteadyClock;
pub use timer::Timer;

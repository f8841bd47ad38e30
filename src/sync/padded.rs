//! Words that many threads write.

/// What has cache lines of its own: a thread that writes it slows down nobody who reads others.
#[derive(Debug, Default)]
#[repr(align(128))]
pub(super) struct Padded<T>(pub(super) T);

//! Finds the end of a command that is beyond the limits, without storing it.

use super::error::WireError;
use super::number;

/// The position in a command that is being skipped.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Skipper {
    /// The missing line breaks, two for each word; `None` before the number of words.
    lines: Option<u64>,
    /// The missing bytes of the current word.
    bytes: usize,
    line: [u8; 16],
    line_len: usize,
}

impl Skipper {
    /// Removes the bytes of the command from `input`, beginning with its first one. Returns whether
    /// it has ended. What is not an array of strings within [`LENGTH_MAX`] is an error.
    pub(super) fn skip(&mut self, input: &mut &[u8]) -> Result<bool, WireError> {
        while self.lines != Some(0) {
            let passed = self.bytes.min(input.len());
            (self.bytes, *input) = (self.bytes - passed, &input[passed..]);
            let Some(&byte) = input.split_off_first() else { return Ok(false) };
            *self.line.get_mut(self.line_len).ok_or(WireError::Length)? = byte;
            self.line_len += 1;
            if byte != b'\n' {
                continue;
            }
            let line = &self.line[..core::mem::take(&mut self.line_len)];
            self.lines = Some(match (self.lines, line) {
                (None, [b'*', digits @ .., b'\r', _]) => 2 * length(digits)?,
                (Some(lines), [b'$', digits @ .., b'\r', _]) if lines % 2 == 0 => {
                    self.bytes = length(digits)? as usize;
                    lines - 1
                }
                (Some(lines), b"\r\n") if lines % 2 == 1 => lines - 1,
                _ => return Err(WireError::Ending),
            });
        }
        Ok(true)
    }
}

fn length(digits: &[u8]) -> Result<u64, WireError> {
    let length = number::unsigned(digits).ok_or(WireError::Length)?;
    if length <= LENGTH_MAX { Ok(length) } else { Err(WireError::TooLong) }
}

/// The longest string that Redis takes. Its clients send no more.
const LENGTH_MAX: u64 = 512 << 20;

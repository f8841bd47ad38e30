//! `MULTI` and `EXEC`: collects the commands of a transaction.
//!
//! `EXEC` writes the length of the reply, and the session then executes the collected commands like
//! any others. So they work in the same way with several threads and with an engine.

use alloc::vec::Vec;

use super::host::Host;
use super::interceptor::{CommandContext, CommandInterceptor, Intercepted};
use crate::cluster::wire::limits::ARGUMENTS_MAX;
use crate::cluster::wire::{Command, Encoder, Transaction};

/// The transaction of a session.
#[derive(Default)]
pub(crate) struct OpenTransaction {
    /// The commands since `MULTI`.
    open: Option<Collected>,
    /// The commands to execute after `EXEC`.
    released: Option<Vec<u8>>,
}

#[derive(Default)]
struct Collected {
    commands: Vec<u8>,
    count: usize,
    /// Whether a command was refused, so that none is executed.
    is_aborted: bool,
}

/// Collects commands while a transaction is open, and passes others on.
pub(crate) struct Collector<'a, I> {
    pub(crate) transaction: &'a mut OpenTransaction,
    pub(crate) inner: &'a mut I,
}

impl OpenTransaction {
    /// Returns the commands that an `EXEC` has released.
    pub(crate) fn take_released(&mut self) -> Option<Vec<u8>> {
        self.released.take()
    }

    /// Answers `MULTI`, `EXEC` or `DISCARD`.
    fn answer(&mut self, command: Transaction, out: &mut Encoder<'_>) -> Intercepted {
        match (command, self.open.take()) {
            (Transaction::Multi, None) => {
                self.open = Some(Collected::default());
                out.ok();
            }
            (Transaction::Multi, open) => {
                self.open = open;
                out.error(b"ERR MULTI calls can not be nested");
            }
            (Transaction::Exec, None) => out.error(b"ERR EXEC without MULTI"),
            (Transaction::Discard, None) => out.error(b"ERR DISCARD without MULTI"),
            (Transaction::Discard, Some(_)) => out.ok(),
            (Transaction::Exec, Some(open)) if open.is_aborted => {
                out.error(b"EXECABORT Transaction discarded because of previous errors.");
            }
            (Transaction::Exec, Some(open)) => {
                out.array(open.count);
                self.released = Some(open.commands);
                return Intercepted::Last;
            }
        }
        Intercepted::Yes
    }
}

impl<I: CommandInterceptor> CommandInterceptor for Collector<'_, I> {
    fn take(
        &mut self,
        host: &mut Host,
        context: &CommandContext<'_>,
        out: &mut Vec<u8>,
    ) -> Intercepted {
        let encoder = &mut Encoder::new(out, context.protocol);
        if let Command::Transaction(command) = context.command {
            return self.transaction.answer(command, encoder);
        }
        let Some(open) =
            self.transaction.open.as_mut().filter(|_| context.command != Command::Quit)
        else {
            return self.inner.take(host, context, out);
        };
        context.frame.append_to(&mut open.commands);
        open.count += 1;
        if open.commands.len() > COMMANDS_BYTES_MAX || open.count > ARGUMENTS_MAX {
            *open = Collected { is_aborted: true, ..Collected::default() };
            encoder.error(b"ERR a transaction has at most 16 MiB and 32768 commands");
        } else {
            encoder.simple(b"QUEUED");
        }
        Intercepted::Yes
    }

    fn refused(&mut self) {
        if let Some(open) = &mut self.transaction.open {
            open.is_aborted = true;
        }
    }
}

const COMMANDS_BYTES_MAX: usize = 16 << 20;

const _: () = assert!(ARGUMENTS_MAX == 32_768, "as the text says");

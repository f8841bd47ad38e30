//! `MULTI` and `EXEC`: collects the commands of a transaction.
//!
//! `EXEC` writes the length of the reply, and the session then executes the collected commands like
//! any others. So they work in the same way with several threads and with an engine.

use alloc::vec::Vec;

use super::commands::{Entries, TTL_LONG};
use super::host::Host;
use super::interceptor::{CommandContext, CommandInterceptor, Intercepted};
use crate::cluster::wire::limits::ARGUMENTS_MAX;
use crate::cluster::wire::{
    Change, Command, Encoder, StoredValue, Transaction, Update, UpdateAction,
};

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
    is_void: bool,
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

    /// Answers a command around a transaction.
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
            (Transaction::Exec, Some(open)) if open.is_void => {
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
            *open = Collected { is_void: true, ..Collected::default() };
            encoder.error(b"ERR a transaction has at most 16 MiB and 32768 commands");
        } else {
            encoder.simple(b"QUEUED");
        }
        Intercepted::Yes
    }

    fn refused(&mut self) {
        if let Some(open) = &mut self.transaction.open {
            open.is_void = true;
        }
    }
}

const COMMANDS_BYTES_MAX: usize = 16 << 20;

const _: () = assert!(ARGUMENTS_MAX == 32_768, "as the text says");

/// Commands that change one entry depending on what it contains, such as `INCR`.
///
/// Every entry of a node has a deadline. One that was stored without a TTL has the latest that the
/// node allows, and counts as an entry without a TTL, as `EXPIRE` with `NX` asks for.
impl Entries<'_> {
    pub(super) fn update(&mut self, update: &Update<'_>, out: &mut Encoder<'_>) {
        let config = self.host.replica_config();
        let (max_ttl_ms, max_drift_ms) = (config.max_ttl_ms, config.max_drift_ms);
        let (key, wall_ms) = (update.key, self.wall_ms);
        let record = if update.reads() {
            self.host.read(wall_ms, key)
        } else {
            self.host.peek(wall_ms, key)
        };
        let former_flags = record.as_ref().map_or(0, |record| record.flags);
        let stored = record.map(|record| {
            // The clock of a version may be ahead of that of the deadline.
            let latest_ms = record.version.ms() + max_ttl_ms - max_drift_ms.min(max_ttl_ms);
            let has_ttl = record.expires_at_ms < latest_ms;
            let expires_at_ms = has_ttl.then_some(record.expires_at_ms);
            StoredValue { value: record.value, expires_at_ms }
        });
        let (change, reply) = update.apply(wall_ms, stored);
        let latest_ms = wall_ms + max_ttl_ms;
        let (Change::Put(_, end_ms) | Change::Expire(end_ms)) = change else {
            let removed = if change == Change::Remove { self.delete(key) } else { Ok(false) };
            return match removed {
                Ok(_) => reply.encode(out),
                Err(refusal) => refusal.encode(out),
            };
        };
        let end_ms = end_ms.unwrap_or(latest_ms);
        if end_ms > latest_ms {
            return out.error(TTL_LONG);
        }
        let result = if let Change::Put(value, _) = &change {
            // A changed number or text keeps the codec of its value.
            let is_new = matches!(update.action, UpdateAction::Set { .. });
            self.put(key, end_ms, if is_new { 0 } else { former_flags }, Some(value)).map(drop)
        } else {
            self.set_end(key, end_ms).map(drop)
        };
        match result {
            Ok(()) => reply.encode(out),
            Err(refusal) => refusal.encode(out),
        }
    }
}

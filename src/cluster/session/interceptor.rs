//! Answers commands in place of the session.

use alloc::vec::Vec;

use super::host::Host;
use crate::cluster::wire::{Command, Frame, Protocol};

/// Answers some commands in place of the session, such as the commands for a gateway's engine.
///
/// [`take`](Self::take) gets every allowed command in order, with the replies so far.
pub trait CommandInterceptor {
    /// Answers the command, or returns [`Intercepted::No`].
    fn take(
        &mut self,
        host: &mut Host,
        context: &CommandContext<'_>,
        out: &mut Vec<u8>,
    ) -> Intercepted;

    /// The session has rejected a command, which [`take`](Self::take) did not get.
    fn refused(&mut self) {}
}

/// An allowed command and its context.
#[derive(Debug)]
pub struct CommandContext<'a> {
    /// The command.
    pub command: Command<'a>,
    /// The message with the command.
    pub frame: Frame<'a>,
    /// The protocol of the reply.
    pub protocol: Protocol,
    /// Whether the session has sent the node's epoch. Otherwise versioned commands are rejected.
    pub has_greeted: bool,
}

/// Whether the session or the interceptor answers a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Intercepted {
    /// The session answers it.
    No,
    /// The interceptor answers it.
    Yes,
    /// The interceptor answers it, and cannot take another one now. The transport continues as
    /// after [`SessionStatus::More`](super::SessionStatus::More).
    Last,
}

/// Leaves every command to the session.
pub(crate) struct NoInterceptor;

impl CommandInterceptor for NoInterceptor {
    fn take(&mut self, _: &mut Host, _: &CommandContext<'_>, _: &mut Vec<u8>) -> Intercepted {
        Intercepted::No
    }
}

//! The state of one connection, which decides whether its commands are allowed: its login, its
//! database and its greeting.

use alloc::vec::Vec;

use super::access::Trust;
use super::host::Host;
use super::info;
use super::interceptor::{CommandContext, CommandInterceptor, Intercepted};
use crate::cluster::wire::{
    Command, CommandError, Encoder, Frame, KnownNodes, Login, NO_AUTH, NO_PERM, Protocol, Reply,
    Request, WRONG_PASS,
};

pub(super) struct SessionState {
    pub(super) id: u64,
    pub(super) trust: Trust,
    pub(super) protocol: Protocol,
    /// Whether it has sent a `TC.HELLO` with the node's epoch, and no `TC.NODES` that was refused.
    pub(super) has_greeted: bool,
    pub(super) is_ended: bool,
    pub(super) database: Database,
    /// How many wrong tokens it may still send.
    pub(super) guesses: u32,
    /// The wrong tokens that it has sent since they were last taken; none without a limit.
    pub(super) wrong_tokens: Vec<Vec<u8>>,
}

/// The database of a connection. Only 0 exists.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Database {
    /// Database 0, before any command on entries.
    Unused,
    /// Database 0, after a command on entries.
    Used,
    /// Another one: commands about entries are refused.
    Other,
}

impl SessionState {
    pub(super) fn new(id: u64, trust: Trust, protocol: Protocol) -> Self {
        let (database, guesses, wrong_tokens) = (Database::Unused, u32::MAX, Vec::new());
        let (has_greeted, is_ended) = (false, false);
        Self { id, trust, protocol, has_greeted, is_ended, database, guesses, wrong_tokens }
    }

    /// Writes the reply to a message, unless the interceptor answers it.
    pub(super) fn answer(
        &mut self,
        host: &mut Host,
        wall_ms: u64,
        frame: Frame<'_>,
        out: &mut Vec<u8>,
        interceptor: &mut impl CommandInterceptor,
    ) -> Intercepted {
        host.stats.commands += 1;
        if !self.trust.is_admitted() && !is_named(frame, &GREETINGS) {
            self.note_refusal(frame);
            self.encoder(out).error(self.trust.refusal());
            return Intercepted::No;
        }
        match Command::parse(frame) {
            Ok(command) => match self.check(host, wall_ms, &command) {
                Ok(()) => {
                    let Self { protocol, has_greeted, .. } = *self;
                    let context = CommandContext { command, frame, protocol, has_greeted };
                    let taken = interceptor.take(host, &context, out);
                    if taken == Intercepted::No {
                        self.run(host, wall_ms, context.command, frame, out);
                    }
                    return taken;
                }
                Err(refusal) => self.encoder(out).error(refusal),
            },
            Err(error) => {
                // Clients send `SELECT` on connecting. Some reconnect forever if it fails, hiding
                // the error. So it succeeds, and later commands on entries fail.
                if error == CommandError::Database && self.database != Database::Used {
                    self.encoder(out).ok();
                } else {
                    error.encode(&mut self.encoder(out));
                }
                self.note_refusal(frame);
            }
        }
        interceptor.refused();
        Intercepted::No
    }

    /// Records that the client has selected another database, even if it ignores the error.
    fn note_refusal(&mut self, frame: Frame<'_>) {
        if is_named(frame, &["SELECT"]) {
            let is_zero = Command::parse(frame) == Ok(Command::Select);
            self.database = if is_zero { Database::Unused } else { Database::Other };
        }
    }

    /// Returns why a command is not allowed for this connection or its token. An expired token is
    /// the same as none.
    fn check(
        &mut self,
        host: &mut Host,
        wall_ms: u64,
        command: &Command<'_>,
    ) -> Result<(), &'static [u8]> {
        if self.database != Database::Used && command.access().is_about_entries() {
            if self.database == Database::Other {
                return Err(OTHER_DATABASE);
            }
            self.database = Database::Used;
        }
        if !matches!(self.trust, Trust::Scoped(_)) {
            return Ok(());
        }
        let scope = host.tokens.scope(self.trust);
        if scope.is_over(wall_ms) {
            self.trust = Trust::Stranger;
            host.subscribe(self.id, None);
            return Err(NO_AUTH);
        }
        if scope.allows(command.access()) { Ok(()) } else { Err(NO_PERM) }
    }

    /// Answers a command with a version.
    pub(super) fn request(
        &mut self,
        host: &mut Host,
        wall_ms: u64,
        request: Request,
        out: &mut Encoder<'_>,
    ) {
        let wants_pushes = matches!(request, Request::Hello { pushes: true, .. });
        if wants_pushes && self.protocol == Protocol::Resp2 {
            // In RESP2, clients cannot tell pushes from replies.
            return out.error(b"NOPROTO pushes need HELLO 3");
        }
        let is_hello = matches!(request, Request::Hello { .. });
        if !is_hello && !self.has_greeted {
            return host.refuse(self.id, out);
        }
        let reply = host.handle(self.id, wall_ms, request);
        if is_hello {
            self.has_greeted = matches!(reply, Reply::Hello { .. });
            // A greeting that only asks for the time does not stop the pushes.
            if wants_pushes || !self.has_greeted {
                host.subscribe(self.id, self.has_greeted.then_some(self.trust));
            }
        }
        reply.encode_as(host.identity, out);
    }

    /// Answers `TC.NODES`. Ignores clients in another epoch, which may have another list, and
    /// clients with limited tokens, such as pages, which must not lock out the others.
    pub(super) fn nodes(
        &mut self,
        host: &mut Host,
        wall_ms: u64,
        known: &KnownNodes<'_>,
        out: &mut Encoder<'_>,
    ) {
        if self.has_greeted && host.tokens.scope(self.trust).is_whole() {
            self.has_greeted = host.join(self.id, wall_ms, known, out);
        } else {
            out.ok();
        }
    }

    pub(super) fn auth(
        &mut self,
        host: &mut Host,
        wall_ms: u64,
        login: Login<'_>,
        frame: Frame<'_>,
        out: &mut Encoder<'_>,
    ) {
        let is_old_form = frame.words().is_ok_and(|words| words.len() == 2);
        if host.tokens.is_empty() && is_old_form {
            // As in Redis, so that nobody believes that the node checks the password.
            return out.error(b"ERR AUTH called without any token configured for this node");
        }
        match self.log_in(host, wall_ms, login) {
            Ok(()) => out.ok(),
            Err(refusal) => out.error(refusal),
        }
    }

    /// Logs in. After a wrong token, an existing login stays valid.
    fn log_in(
        &mut self,
        host: &mut Host,
        wall_ms: u64,
        login: Login<'_>,
    ) -> Result<(), &'static [u8]> {
        let Some(guesses) = self.guesses.checked_sub(1) else {
            self.is_ended = true;
            return Err(TOO_MANY);
        };
        let trust = host.tokens.trust_login(wall_ms, login);
        if trust.is_admitted() {
            self.trust = trust;
            // Pushes depend on the scope of the token.
            host.subscribe(self.id, None);
            return Ok(());
        }
        // Without a limit nothing is recorded. The same token again is no new guess.
        if self.guesses < u32::MAX && !self.wrong_tokens.iter().any(|it| it == login.password) {
            self.guesses = guesses;
            self.wrong_tokens.push(login.password.to_vec());
        }
        host.stats.wrong_logins += 1;
        Err(WRONG_PASS)
    }

    /// Applies all options of a `HELLO`, or none.
    pub(super) fn hello(
        &mut self,
        host: &mut Host,
        wall_ms: u64,
        protocol: Option<Protocol>,
        login: Option<Login<'_>>,
        name: Option<&[u8]>,
        out: &mut Vec<u8>,
    ) {
        let checked = info::check_name(name.unwrap_or_default())
            .and_then(|()| login.map_or(Ok(()), |login| self.log_in(host, wall_ms, login)))
            .and_then(|()| self.trust.is_admitted().ok_or(HELLO_NO_AUTH));
        if let Err(refusal) = checked {
            return self.encoder(out).error(refusal);
        }
        self.protocol = protocol.unwrap_or(self.protocol);
        if self.protocol == Protocol::Resp2 {
            host.subscribe(self.id, None);
        }
        if let (Some(name), Some(peer)) = (name, host.peers.get_mut(self.id)) {
            peer.name = name.to_vec();
        }
        info::hello(self.id, &mut self.encoder(out));
    }

    /// Writes the last reply.
    pub(super) fn end(&mut self, out: &mut Vec<u8>, write: impl FnOnce(&mut Encoder<'_>)) {
        write(&mut self.encoder(out));
        self.is_ended = true;
    }

    pub(super) fn encoder<'a>(&self, out: &'a mut Vec<u8>) -> Encoder<'a> {
        Encoder::new(out, self.protocol)
    }
}

/// The commands that are allowed before the login.
const GREETINGS: [&str; 4] = ["HELLO", "AUTH", "PING", "QUIT"];

fn is_named(frame: Frame<'_>, names: &[&str]) -> bool {
    let name = frame.words().ok().and_then(|words| words.get(0)).unwrap_or_default();
    names.iter().any(|it| name.eq_ignore_ascii_case(it.as_bytes()))
}

/// The error for commands on entries after another database was selected.
const OTHER_DATABASE: &[u8] = b"ERR DB index is out of range: there is only database 0, and this \
    connection has selected another; SELECT 0, or leave the number out of the address";

/// The error for a `HELLO` without credentials, as in Redis.
const HELLO_NO_AUTH: &[u8] = b"NOAUTH HELLO must be called with the client already authenticated, \
    otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client \
    and select the RESP protocol version at the same time";

/// The error after too many wrong tokens, even for a valid one.
const TOO_MANY: &[u8] = b"BUSY too many wrong tokens, come back later";

//! A connection: decodes its commands, checks that they are allowed, and executes them.

use alloc::vec::Vec;
use core::fmt;

use super::access::Trust;
use super::commands::Prefetcher;
use super::host::Host;
use super::interceptor::{CommandContext, CommandInterceptor, Intercepted, NoInterceptor};
use super::outbox::Outbox;
use super::{commands, info};
use crate::cluster::wire::limits::{ARGUMENTS_MAX, FRAME_BYTES_MAX, VALUE_BYTES_MAX};
use crate::cluster::wire::{
    Command, CommandError, Decoded, Decoder, Encoder, Frame, Login, NO_AUTH, NO_PERM, Protocol,
    Reply, Request, WRONG_PASS,
};

/// What the transport has to do after [`Session::receive`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SessionStatus {
    /// Wait for more input: all of it was processed.
    Open,
    /// Send the replies, which fill a frame, and call again with the rest of the input, even if it
    /// is empty.
    More,
    /// Send the replies and close the connection: the client sent `QUIT` or invalid data, or the
    /// node has restarted with another epoch.
    Ended,
}

/// A connection to a node.
pub struct Session {
    decoder: Decoder,
    state: SessionState,
    overflow: Vec<u8>,
    prefetcher: Prefetcher,
}

struct SessionState {
    id: u64,
    trust: Trust,
    protocol: Protocol,
    /// Whether it has sent a `TC.HELLO` with the node's epoch, and no `TC.NODES` that was refused.
    has_greeted: bool,
    is_ended: bool,
    database: Database,
    /// How many wrong tokens it may still send.
    guesses: u32,
    /// The wrong tokens that it has sent since the last [`Session::take_wrong_tokens`]; none if
    /// their number is not limited.
    wrong_tokens: Vec<Vec<u8>>,
}

/// The database of a connection. Only 0 exists.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Database {
    /// 0, and no command was about entries yet.
    Unused,
    /// 0.
    Used,
    /// Another one: commands about entries are refused.
    Other,
}

impl Session {
    fn new(id: u64, trust: Trust, protocol: Protocol) -> Self {
        let (has_greeted, is_ended, guesses) = (false, false, u32::MAX);
        let state = SessionState {
            id,
            trust,
            protocol,
            has_greeted,
            is_ended,
            database: Database::Unused,
            guesses,
            wrong_tokens: Vec::new(),
        };
        Self {
            decoder: Decoder::of_commands(),
            state,
            overflow: Vec::new(),
            prefetcher: Prefetcher::default(),
        }
    }

    /// Returns the number of the session, which is unique on its host.
    pub const fn id(&self) -> u64 {
        self.state.id
    }

    /// Whether the client has logged in. A transport should limit the time for that.
    pub fn is_admitted(&self) -> bool {
        self.state.trust.is_admitted()
    }

    /// Executes the commands in `input`, removes them from it, and appends the replies to `out`.
    /// These are complete messages, at most one frame if `out` was empty.
    ///
    /// Commands may be split anywhere. `wall_ms` is the node's clock in milliseconds since 1970.
    pub fn receive(
        &mut self,
        host: &mut Host,
        wall_ms: u64,
        input: &mut &[u8],
        out: &mut Vec<u8>,
    ) -> SessionStatus {
        self.receive_with(host, wall_ms, input, out, &mut NoInterceptor)
    }

    /// As [`receive`](Self::receive), with an interceptor that may answer commands instead.
    pub fn receive_with(
        &mut self,
        host: &mut Host,
        wall_ms: u64,
        input: &mut &[u8],
        out: &mut Vec<u8>,
        interceptor: &mut impl CommandInterceptor,
    ) -> SessionStatus {
        out.append(&mut self.overflow);
        loop {
            if self.state.is_ended {
                return SessionStatus::Ended;
            }
            let start = out.len();
            if !host.knows(self.state.id) {
                self.state.refuse_epoch(host, out);
                continue;
            }
            self.prefetcher.ahead(host, input);
            match self.decoder.decode_or_skip(input) {
                Ok(Decoded::Command(frame)) => {
                    if self.state.answer(host, wall_ms, frame, out, interceptor)
                        == Intercepted::Last
                    {
                        return SessionStatus::More;
                    }
                }
                Ok(Decoded::Skipped) => {
                    host.stats_mut().commands += 1;
                    interceptor.refused();
                    self.state.encoder(out).error(TOO_LONG);
                }
                Ok(Decoded::Incomplete) => {
                    if !self.is_too_long_before_login() {
                        return SessionStatus::Open;
                    }
                    self.state.end(b"ERR Protocol error: log in before a long message", out);
                }
                Err(error) => {
                    error.encode(&mut self.state.encoder(out));
                    self.state.is_ended = true;
                }
            }
            if out.len() > FRAME_BYTES_MAX && start > 0 {
                self.overflow = out.split_off(start);
                return SessionStatus::More;
            }
        }
    }

    /// Starts or stops pushes about all changes that the client's token may read.
    pub fn watch(&self, host: &mut Host, is_on: bool) {
        host.subscribe(self.state.id, is_on.then_some(self.state.trust));
    }

    /// Ends the input, or a frame of it if the transport has frames. An incomplete command then
    /// causes an error, which is the last reply.
    pub fn finish(&mut self, out: &mut Vec<u8>) {
        if let (false, Err(error)) = (self.state.is_ended, self.decoder.finish()) {
            error.encode(&mut self.state.encoder(out));
            self.state.is_ended = true;
        }
    }

    /// Whether a command has arrived in part. A transport should limit the time for the rest.
    pub fn is_cut(&self) -> bool {
        self.decoder.finish().is_err()
    }

    /// Returns the memory of its buffers in bytes. O(1).
    pub fn bytes(&self) -> usize {
        self.decoder.bytes() + self.overflow.capacity()
    }

    /// Whether a client has sent a long message before logging in.
    fn is_too_long_before_login(&self) -> bool {
        !self.is_admitted()
            && (self.decoder.bytes() > LOGIN_BYTES_MAX || self.decoder.is_skipping())
    }
}

impl Host {
    /// Opens the session of a new connection, which starts with this version of RESP; `None` if
    /// there are too many. [Close](Self::close) it at the end.
    pub fn open(&mut self, wall_ms: u64, trust: Trust, protocol: Protocol) -> Option<Session> {
        let id = self.register(wall_ms)?;
        let trust = if self.tokens().is_empty() { Trust::Known } else { trust };
        Some(Session::new(id, trust, protocol))
    }

    /// Closes a session.
    pub fn close(&mut self, session: &Session) {
        self.unregister(session.id());
    }

    /// Returns the pushes for a session as one frame of complete messages, which may be empty. A
    /// transport whose send buffer is full should ask later: the number of waiting pushes is
    /// limited.
    pub fn pushes(&mut self, session: &Session) -> Vec<u8> {
        let outbox = self.peer_mut(session.id()).and_then(|peer| peer.outbox.as_mut());
        outbox.map(Outbox::take).unwrap_or_default()
    }
}

impl SessionState {
    /// Writes the reply to a message, unless the interceptor answers it.
    fn answer(
        &mut self,
        host: &mut Host,
        wall_ms: u64,
        frame: Frame<'_>,
        out: &mut Vec<u8>,
        interceptor: &mut impl CommandInterceptor,
    ) -> Intercepted {
        host.stats_mut().commands += 1;
        if !self.trust.is_admitted() && !is_named(frame, &GREETINGS) {
            self.note_refusal(frame);
            self.encoder(out).error(self.trust.refusal());
            return Intercepted::No;
        }
        let refusal = match Command::parse(frame) {
            Ok(command) => match self.check(host, wall_ms, &command) {
                Ok(()) => {
                    let Self { protocol, has_greeted, .. } = *self;
                    let asked = CommandContext { command, frame, protocol, has_greeted };
                    let taken = interceptor.take(host, &asked, out);
                    if taken == Intercepted::No {
                        self.run(host, wall_ms, asked.command, frame, out);
                    }
                    return taken;
                }
                Err(refusal) => refusal,
            },
            Err(error) => {
                // Clients select the database of their address when they connect. After an error
                // some connect again forever, and their callers never see it.
                if error == CommandError::Database && self.database != Database::Used {
                    self.encoder(out).ok();
                } else {
                    error.encode(&mut self.encoder(out));
                }
                self.note_refusal(frame);
                interceptor.refused();
                return Intercepted::No;
            }
        };
        interceptor.refused();
        self.encoder(out).error(refusal);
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
        let scope = host.tokens().scope(self.trust);
        if scope.is_over(wall_ms) {
            self.trust = Trust::Stranger;
            host.subscribe(self.id, None);
            return Err(NO_AUTH);
        }
        if scope.allows(command.access()) { Ok(()) } else { Err(NO_PERM) }
    }

    #[deny(clippy::wildcard_enum_match_arm)]
    fn run(
        &mut self,
        host: &mut Host,
        wall_ms: u64,
        command: Command<'_>,
        frame: Frame<'_>,
        out: &mut Vec<u8>,
    ) {
        let encoder = &mut self.encoder(out);
        match command {
            Command::Ping { message: None } => encoder.simple(b"PONG"),
            Command::Ping { message: Some(message) } => encoder.bulk(message),
            Command::Auth(login) => self.auth(host, wall_ms, login, frame, encoder),
            Command::Hello { protocol, login, name } => {
                let trust = |login| host.tokens().trust_login(wall_ms, login);
                let login = login.map(|login| (trust(login), login.password));
                self.hello(host, protocol, login, name, out);
            }
            Command::Request(request) => self.request(host, wall_ms, request, encoder),
            // Ignores clients in another epoch, which may have another list, and clients with
            // limited tokens, such as pages, which must not lock out the others.
            Command::Nodes(_)
                if !self.has_greeted || !host.tokens().scope(self.trust).is_whole() =>
            {
                encoder.ok();
            }
            Command::Nodes(known) => {
                self.has_greeted = host.join(self.id, wall_ms, &known, encoder);
            }
            #[cfg(feature = "node")]
            Command::Engine(_) => encoder.error(NO_ENGINE),
            Command::Client(client) => info::client(host, wall_ms, self.id, client, encoder),
            Command::Info { sections } => {
                info::info(host, &host.totals(), wall_ms, info::sections(sections), encoder);
            }
            Command::Catalog { query } => info::catalog(query, encoder),
            Command::Select => {
                self.database = Database::Unused;
                encoder.ok();
            }
            Command::Quit => {
                encoder.ok();
                self.is_ended = true;
            }
            Command::Get { .. }
            | Command::Set { .. }
            | Command::Del { .. }
            | Command::MGet { .. }
            | Command::MSet { .. }
            | Command::Exists { .. }
            | Command::Expire { .. }
            | Command::Ttl { .. }
            | Command::PTtl { .. }
            | Command::DbSize
            | Command::FlushDb => commands::run(host, self.id, wall_ms, &command, encoder),
            #[cfg(feature = "node")]
            Command::Scan(_)
            | Command::Keys(_)
            | Command::Update(_)
            | Command::Transaction(_)
            | Command::Time => commands::run(host, self.id, wall_ms, &command, encoder),
        }
    }

    /// Answers a command with a version.
    fn request(&mut self, host: &mut Host, wall_ms: u64, request: Request, out: &mut Encoder<'_>) {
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

    /// Ends the session, since the node has changed its epoch.
    fn refuse_epoch(&mut self, host: &Host, out: &mut Vec<u8>) {
        Reply::Epoch { epoch: host.replica_config().epoch }.encode(&mut self.encoder(out));
        self.is_ended = true;
    }

    fn end(&mut self, reason: &[u8], out: &mut Vec<u8>) {
        self.encoder(out).error(reason);
        self.is_ended = true;
    }

    fn encoder<'a>(&self, out: &'a mut Vec<u8>) -> Encoder<'a> {
        Encoder::new(out, self.protocol)
    }
}

#[cfg(feature = "node")]
const NO_ENGINE: &[u8] =
    b"UNSUPPORTED this node has no engine behind it; it is a node of a cluster";

/// The commands that are allowed before the login.
const GREETINGS: [&str; 4] = ["HELLO", "AUTH", "PING", "QUIT"];

fn is_named(frame: Frame<'_>, names: &[&str]) -> bool {
    let name = frame.words().ok().and_then(|words| words.get(0)).unwrap_or_default();
    names.iter().any(|it| name.eq_ignore_ascii_case(it.as_bytes()))
}

/// The error for commands on entries after another database was selected.
const OTHER_DATABASE: &[u8] = b"ERR DB index is out of range: there is only database 0, and this \
    connection has selected another; SELECT 0, or leave the number out of the address";

const TOO_LONG: &[u8] = b"ERR a command is longer than 1 MiB or has more than 32768 words; send \
    shorter values, or fewer at a time";

const _: () = assert!(VALUE_BYTES_MAX == 1 << 20 && ARGUMENTS_MAX == 32_768, "as the text says");

/// The maximum memory of a decoder before the login, which needs much less.
const LOGIN_BYTES_MAX: usize = FRAME_BYTES_MAX / 16;

impl fmt::Debug for Session {
    // The buffers may contain values.
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Session")
            .field("id", &self.state.id)
            .field("is_admitted", &self.is_admitted())
            .field("is_ended", &self.state.is_ended)
            .finish_non_exhaustive()
    }
}

/// Authentication with `AUTH` and `HELLO`.
impl Session {
    /// Returns how many wrong tokens the client may still send; see
    /// [`limit_guesses`](Self::limit_guesses).
    pub const fn guesses(&self) -> u32 {
        self.state.guesses
    }

    /// Returns the wrong tokens that the client has sent since the last call, each once. There are
    /// none unless [`limit_guesses`](Self::limit_guesses) was called before.
    pub fn take_wrong_tokens(&mut self) -> Vec<Vec<u8>> {
        core::mem::take(&mut self.state.wrong_tokens)
    }

    /// Limits the number of wrong tokens. After that, the next login ends the session, even with a
    /// valid token. The same token again does not count.
    pub const fn limit_guesses(&mut self, guesses: u32) {
        self.state.guesses = guesses;
    }
}

impl SessionState {
    fn auth(
        &mut self,
        host: &mut Host,
        wall_ms: u64,
        login: Login<'_>,
        frame: Frame<'_>,
        out: &mut Encoder<'_>,
    ) {
        let is_old_form = frame.words().is_ok_and(|words| words.len() == 2);
        if host.tokens().is_empty() && is_old_form {
            // As in Redis, so that nobody believes that the node checks the password.
            return out.error(b"ERR AUTH called without any token configured for this node");
        }
        let trust = host.tokens().trust_login(wall_ms, login);
        match self.log_in(host, trust, login.password) {
            Ok(()) => out.ok(),
            Err(refusal) => out.error(refusal),
        }
    }

    /// Logs in. After a wrong token, an existing login stays valid.
    fn log_in(&mut self, host: &mut Host, trust: Trust, token: &[u8]) -> Result<(), &'static [u8]> {
        let Some(guesses) = self.guesses.checked_sub(1) else {
            self.is_ended = true;
            return Err(TOO_MANY);
        };
        if trust.is_admitted() {
            self.trust = trust;
            // Pushes depend on the scope of the token.
            host.subscribe(self.id, None);
            return Ok(());
        }
        // The same token again tells nobody anything new.
        if self.guesses == u32::MAX {
            // Nobody limits them.
        } else if !self.wrong_tokens.iter().any(|wrong| wrong == token) {
            self.guesses = guesses;
            self.wrong_tokens.push(token.to_vec());
        }
        host.stats_mut().wrong_logins += 1;
        Err(WRONG_PASS)
    }

    /// Applies all options of a `HELLO`, or none.
    fn hello(
        &mut self,
        host: &mut Host,
        protocol: Option<Protocol>,
        login: Option<(Trust, &[u8])>,
        name: Option<&[u8]>,
        out: &mut Vec<u8>,
    ) {
        let checked = info::check_name(name.unwrap_or_default())
            .and_then(|()| login.map_or(Ok(()), |(trust, token)| self.log_in(host, trust, token)));
        let refusal = match checked {
            Err(refusal) => Some(refusal),
            Ok(()) if !self.trust.is_admitted() => Some(HELLO_NO_AUTH),
            Ok(()) => None,
        };
        if let Some(refusal) = refusal {
            return self.encoder(out).error(refusal);
        }
        if let Some(protocol) = protocol {
            self.protocol = protocol;
        }
        if self.protocol == Protocol::Resp2 {
            host.subscribe(self.id, None);
        }
        if let (Some(name), Some(peer)) = (name, host.peer_mut(self.id)) {
            peer.name = name.to_vec();
        }
        info::hello(self.id, &mut self.encoder(out));
    }
}

/// The error for a `HELLO` without credentials, as in Redis.
const HELLO_NO_AUTH: &[u8] = b"NOAUTH HELLO must be called with the client already authenticated, \
    otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client \
    and select the RESP protocol version at the same time";

/// The error after too many wrong tokens, even for a valid one.
const TOO_MANY: &[u8] = b"BUSY too many wrong tokens, come back later";

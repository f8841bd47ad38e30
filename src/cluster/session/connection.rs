//! A connection: decodes its commands, and collects the replies into frames.

use alloc::vec::Vec;
use core::fmt;

use super::access::Trust;
use super::host::Host;
use super::interceptor::{CommandInterceptor, Intercepted, NoInterceptor};
use super::outbox::Outbox;
#[cfg(feature = "node")]
use super::prefetch::Prefetcher;
use super::state::SessionState;
use crate::cluster::wire::limits::{ARGUMENTS_MAX, FRAME_BYTES_MAX, VALUE_BYTES_MAX};
use crate::cluster::wire::{Decoded, Decoder, Protocol, Reply};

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
    /// The reply that did not fit the last frame.
    overflow: Vec<u8>,
    /// Native only: WebAssembly nodes hold few entries, and their code should stay small.
    #[cfg(feature = "node")]
    prefetcher: Prefetcher,
}

impl Session {
    /// Returns the number of the session, which is unique on its host.
    pub const fn id(&self) -> u64 {
        self.state.id
    }

    /// Whether the client has logged in. A transport should limit the time for that.
    pub fn is_admitted(&self) -> bool {
        self.state.trust.is_admitted()
    }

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
            if host.peers.get(self.state.id).is_none() {
                // The node has changed its epoch.
                let epoch = host.replica_config().epoch;
                self.state.end(out, |out| Reply::Epoch { epoch }.encode(out));
                continue;
            }
            #[cfg(feature = "node")]
            self.prefetcher.ahead(host, input);
            match self.decoder.decode_or_skip(input) {
                Ok(Decoded::Command(frame)) => {
                    let taken = self.state.answer(host, wall_ms, frame, out, interceptor);
                    if taken == Intercepted::Last {
                        return SessionStatus::More;
                    }
                }
                Ok(Decoded::Skipped) => {
                    host.stats.commands += 1;
                    interceptor.refused();
                    self.state.encoder(out).error(TOO_LONG);
                }
                Ok(Decoded::Incomplete) => {
                    let is_long =
                        self.decoder.bytes() > LOGIN_BYTES_MAX || self.decoder.is_skipping();
                    if self.is_admitted() || !is_long {
                        return SessionStatus::Open;
                    }
                    self.state.end(out, |out| out.error(LONG_BEFORE_LOGIN));
                }
                Err(error) => self.state.end(out, |out| error.encode(out)),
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
            self.state.end(out, |out| error.encode(out));
        }
    }

    /// Whether a command is partly received. A transport should limit the time for the rest.
    pub fn is_cut(&self) -> bool {
        self.decoder.finish().is_err()
    }

    /// Returns the memory of its buffers in bytes. O(1).
    pub fn bytes(&self) -> usize {
        self.decoder.bytes() + self.overflow.capacity()
    }
}

impl Host {
    /// Opens the session of a new connection, which starts with this version of RESP; `None` if
    /// there are too many. [Close](Self::close) it at the end.
    pub fn open(&mut self, wall_ms: u64, trust: Trust, protocol: Protocol) -> Option<Session> {
        let id = self.register(wall_ms)?;
        let trust = if self.tokens.is_empty() { Trust::Known } else { trust };
        Some(Session {
            decoder: Decoder::of_commands(),
            state: SessionState::new(id, trust, protocol),
            overflow: Vec::new(),
            #[cfg(feature = "node")]
            prefetcher: Prefetcher::default(),
        })
    }

    /// Closes a session.
    pub fn close(&mut self, session: &Session) {
        self.unregister(session.id());
    }

    /// Returns the pushes for a session as one frame of complete messages, which may be empty. A
    /// transport whose send buffer is full should ask later: the number of waiting pushes is
    /// limited.
    pub fn pushes(&mut self, session: &Session) -> Vec<u8> {
        let outbox = self.peers.get_mut(session.id()).and_then(|peer| peer.outbox.as_mut());
        outbox.map_or_default(Outbox::take)
    }
}

const TOO_LONG: &[u8] = b"ERR a command is longer than 1 MiB or has more than 32768 words; send \
    shorter values, or fewer at a time";

const _: () = assert!(VALUE_BYTES_MAX == 1 << 20 && ARGUMENTS_MAX == 32_768, "as the text says");

/// The maximum memory of a decoder before the login, which needs much less.
const LOGIN_BYTES_MAX: usize = FRAME_BYTES_MAX / 16;

const LONG_BEFORE_LOGIN: &[u8] = b"ERR Protocol error: log in before a long message";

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

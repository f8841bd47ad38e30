//! Authentication with `AUTH` and `HELLO`.

use alloc::vec::Vec;

use super::super::access::Trust;
use super::super::host::Host;
use super::super::info;
use super::{Session, SessionState};
use crate::wire::{Encoder, Frame, Login, Protocol, WRONG_PASS};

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
    pub(super) fn auth(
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
    pub(super) fn hello(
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

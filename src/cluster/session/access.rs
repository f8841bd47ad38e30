//! Authentication by tokens, which are compared in constant time.

use alloc::vec::Vec;
use core::{fmt, hint};

use super::scope::Scope;
use crate::cluster::wire::{Login, NO_AUTH, WRONG_PASS};

/// The authentication of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Trust {
    /// None yet. If the node has tokens, the client has to log in.
    #[default]
    Stranger,
    /// A token without limits ([`Host::permits`](super::Host::permits)), or a client in the same
    /// process.
    Known,
    /// The token with this index, whose [scope](Scope) has limits.
    Scoped(u32),
    /// A wrong token.
    Refused,
}

impl Trust {
    /// Whether it may send commands.
    pub const fn is_admitted(self) -> bool {
        matches!(self, Self::Known | Self::Scoped(_))
    }

    /// Returns the error for a connection that may not send commands.
    pub(super) const fn refusal(self) -> &'static [u8] {
        match self {
            Self::Refused => WRONG_PASS,
            Self::Stranger | Self::Known | Self::Scoped(_) => NO_AUTH,
        }
    }
}

/// A secret with its scope. `Debug` does not print the secret.
#[derive(Clone)]
pub struct Token {
    /// The password that a client sends; not empty.
    pub secret: Vec<u8>,
    /// What clients may do with it.
    pub scope: Scope,
}

impl From<Vec<u8>> for Token {
    fn from(secret: Vec<u8>) -> Self {
        Self { secret, scope: Scope::ALL }
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Token").field("scope", &self.scope).finish_non_exhaustive()
    }
}

/// The tokens of a node. Without any, every client may do everything.
#[derive(Debug, Clone)]
pub(super) struct Tokens(Vec<Token>);

impl Tokens {
    /// Returns a set of tokens.
    ///
    /// # Panics
    ///
    /// Panics if one is empty, since every client would have it.
    pub(super) fn new(tokens: Vec<Token>) -> Self {
        assert!(tokens.iter().all(|token| !token.secret.is_empty()), "a token is not empty");
        Self(tokens)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the trust for the token `given`. The duration depends on the length of `given` and
    /// the number of tokens, not on their content.
    pub(super) fn trust(&self, wall_ms: u64, given: &[u8]) -> Trust {
        if self.is_empty() {
            return Trust::Known;
        }
        let found = (0..).zip(&self.0).fold(None, |found, (at, token)| {
            if is_equal(&token.secret, given) { Some((at, &token.scope)) } else { found }
        });
        match found {
            None => Trust::Refused,
            Some((_, scope)) if scope.is_over(wall_ms) => Trust::Refused,
            Some((_, scope)) if *scope == ALL => Trust::Known,
            Some((at, _)) => Trust::Scoped(at),
        }
    }

    /// Returns the trust for a login. The only user is `default`, with any token as the password.
    pub(super) fn trust_login(&self, wall_ms: u64, login: Login<'_>) -> Trust {
        // The token is compared even if the name is wrong, which is not a secret.
        let trust = self.trust(wall_ms, login.password);
        if login.user == b"default" { trust } else { Trust::Refused }
    }

    /// Returns the scope of a connection with this trust.
    pub(super) fn scope(&self, trust: Trust) -> &Scope {
        match trust {
            Trust::Scoped(at) => self.0.get(at as usize).map_or(&ALL, |token| &token.scope),
            Trust::Known | Trust::Stranger | Trust::Refused => &ALL,
        }
    }
}

/// The scope of a connection without a token.
static ALL: Scope = Scope::ALL;

/// Compares in constant time, without stopping at a difference. The crate `subtle` returns early
/// for different lengths, and the WebAssembly nodes do not depend on it.
fn is_equal(token: &[u8], given: &[u8]) -> bool {
    let mut difference = token.len() ^ given.len();
    for (&byte, &other) in given.iter().zip(token.iter().cycle()) {
        difference |= usize::from(hint::black_box(byte ^ other));
    }
    hint::black_box(difference) == 0
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;

    #[test]
    fn only_the_whole_token_is_equal() {
        let tokens = Tokens::new(["ab", "secret"].map(|it| Vec::from(it).into()).into());
        assert_eq!([b"secret".as_slice(), b"ab"].map(|it| tokens.trust(0, it)), [Trust::Known; 2]);
        for wrong in ["", "a", "abab", "secre", "secret ", "secretsecret", "Secret", "\0\0"] {
            assert_eq!(tokens.trust(0, wrong.as_bytes()), Trust::Refused, "{wrong:?}");
        }
        let login = Login { user: b"admin", password: b"secret" };
        assert_eq!(tokens.trust_login(0, login), Trust::Refused);
        assert_eq!(Tokens::new(Vec::new()).trust(0, b""), Trust::Known, "none is asked for");
    }

    #[test]
    fn an_expired_token_is_refused() {
        let scope = Scope { expires_ms: 100, ..Scope::ALL };
        let tokens = Tokens::new([Token { secret: b"brief".to_vec(), scope }].into());
        assert_eq!(tokens.trust(99, b"brief"), Trust::Scoped(0));
        assert_eq!(tokens.trust(100, b"brief"), Trust::Refused);
    }

    #[test]
    fn a_token_is_never_shown() {
        let tokens = Tokens::new([Vec::from("secret").into()].into());
        let shown = format!("{tokens:?}");
        assert!(!shown.contains("115") && !shown.contains("secret"));
    }
}

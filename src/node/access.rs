//! Access limits that all threads share: tickets for `WebSockets`, and failed logins by address.
//!
//! Pages that must not hold a token get a ticket from their own server instead. It replaces the
//! token for one WebSocket within 30 seconds. Tickets are 128 random bits and compared in constant
//! time.

use std::collections::HashMap;
use std::net::IpAddr;

use subtle::ConstantTimeEq;

use crate::cluster::session::Trust;

/// Tickets that were issued and not used yet.
#[derive(Default)]
pub(crate) struct Tickets(Vec<WebSocketTicket>);

struct WebSocketTicket {
    text: String,
    trust: Trust,
    until_ms: u64,
}

impl Tickets {
    /// Returns a new ticket with the rights of `trust`; `None` if too many are unused.
    pub(crate) fn issue(&mut self, wall_ms: u64, trust: Trust) -> Option<String> {
        self.0.retain(|ticket| ticket.until_ms > wall_ms);
        let mut bytes = [0; 16];
        if self.0.len() >= TICKETS_MAX || getrandom::fill(&mut bytes).is_err() {
            return None;
        }
        let text = format!("{TICKET}{:032x}", u128::from_ne_bytes(bytes));
        self.0.push(WebSocketTicket { text: text.clone(), trust, until_ms: wall_ms + TICKET_MS });
        Some(text)
    }

    /// Removes a ticket and returns its rights.
    pub(crate) fn take(&mut self, wall_ms: u64, given: &[u8]) -> Option<Trust> {
        self.0.retain(|ticket| ticket.until_ms > wall_ms);
        // Compares with every ticket, so that the time does not tell which one matches.
        let found = self.0.iter().enumerate().fold(None, |found, (at, ticket)| {
            if ticket.text.as_bytes().ct_eq(given).into() { Some(at) } else { found }
        });
        found.map(|at| self.0.swap_remove(at).trust)
    }
}

/// Failed logins by address, within windows of ten seconds.
///
/// Only different tokens count: an attacker tries new ones, while a client whose token has been
/// replaced repeats the old one, and must not lock out other clients at its address.
#[derive(Default)]
pub(crate) struct FailedLogins {
    from_ms: u64,
    /// The hashes of the wrong tokens.
    wrong: HashMap<IpAddr, Vec<u64>>,
}

impl FailedLogins {
    /// Returns how many more failures an address may have in this window.
    pub(crate) fn left(&mut self, wall_ms: u64, from: IpAddr) -> u32 {
        if self.wrong.is_empty() {
            return FAILED_LOGINS_MAX;
        }
        if wall_ms.saturating_sub(self.from_ms) >= FAILED_LOGINS_MS {
            (self.from_ms, self.wrong) = (wall_ms, HashMap::new());
        }
        FAILED_LOGINS_MAX.saturating_sub(self.wrong.get(&from).map_or(0, Vec::len) as u32)
    }

    /// Whether no address has failed lately.
    pub(crate) fn is_empty(&self) -> bool {
        self.wrong.is_empty()
    }

    /// Adds a wrong token of an address by its hash. Returns whether it is new in this window.
    pub(crate) fn add(&mut self, wall_ms: u64, from: IpAddr, token: u64) -> bool {
        if self.wrong.is_empty() {
            self.from_ms = wall_ms;
        }
        let is_full = self.wrong.len() >= ADDRESSES_MAX && !self.wrong.contains_key(&from);
        if is_full || self.left(wall_ms, from) == 0 {
            return false;
        }
        let wrong = self.wrong.entry(from).or_default();
        let is_new = !wrong.contains(&token);
        if is_new {
            wrong.push(token);
        }
        is_new
    }
}

/// The prefix of every ticket.
pub(crate) const TICKET: &str = "ticket-";
const TICKET_MS: u64 = 30_000;
const TICKETS_MAX: usize = 4096;
const FAILED_LOGINS_MS: u64 = 10_000;
/// The limit for an address in ten seconds.
pub(crate) const FAILED_LOGINS_MAX: u32 = 20;
const ADDRESSES_MAX: usize = 4096;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ticket_is_valid_once_and_for_thirty_seconds() {
        let mut tickets = Tickets::default();
        let ticket = tickets.issue(0, Trust::Scoped(3)).expect("there is room");
        assert_eq!(tickets.take(1, b"ticket-0"), None);
        assert_eq!(tickets.take(29_999, ticket.as_bytes()), Some(Trust::Scoped(3)));
        assert_eq!(tickets.take(29_999, ticket.as_bytes()), None);
        let ticket = tickets.issue(0, Trust::Known).expect("there is room");
        assert_eq!(tickets.take(30_000, ticket.as_bytes()), None);
    }

    #[test]
    fn the_number_of_tickets_is_limited() {
        let mut tickets = Tickets::default();
        for _ in 0..TICKETS_MAX {
            assert!(tickets.issue(0, Trust::Known).is_some());
        }
        assert!(tickets.issue(0, Trust::Known).is_none());
        assert!(tickets.issue(TICKET_MS, Trust::Known).is_some());
    }

    #[test]
    fn failed_logins_are_limited_by_address() {
        let mut failed_logins = FailedLogins::default();
        let from = IpAddr::from([127, 0, 0, 1]);
        for token in 0..FAILED_LOGINS_MAX {
            assert!(failed_logins.left(5, from) > 0);
            failed_logins.add(5, from, token.into());
        }
        assert_eq!(failed_logins.left(5, from), 0);
        assert!(failed_logins.left(5, IpAddr::from([127, 0, 0, 2])) > 0);
        assert!(failed_logins.left(10_005, from) > 0 && failed_logins.is_empty());
    }

    #[test]
    fn failed_logins_are_kept_for_a_limited_number_of_addresses() {
        let mut failed_logins = FailedLogins::default();
        let address = |number: usize| IpAddr::from((number as u32).to_be_bytes());
        assert!((0..ADDRESSES_MAX).all(|number| failed_logins.add(5, address(number), 7)));
        assert!(!failed_logins.add(5, address(ADDRESSES_MAX), 7));
        assert_eq!(failed_logins.wrong.len(), ADDRESSES_MAX);
        assert!(failed_logins.add(5, address(0), 8), "a known address is still counted");
    }

    #[test]
    fn the_same_wrong_token_counts_once_in_a_window() {
        let mut failed_logins = FailedLogins::default();
        let from = IpAddr::from([127, 0, 0, 1]);
        assert!(failed_logins.add(5, from, 7));
        (0..100).for_each(|_| assert!(!failed_logins.add(5, from, 7)));
        assert_eq!(failed_logins.left(5, from), FAILED_LOGINS_MAX - 1);
        assert_eq!(failed_logins.left(10_005, from), FAILED_LOGINS_MAX);
        assert!(failed_logins.add(10_005, from, 7));
    }
}

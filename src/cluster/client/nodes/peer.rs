//! One node as the state knows it.

use core::task::Waker;
use core::time::Duration;

use super::super::address::{Endpoint, Member};
use crate::cluster::coordinator::link::NodeLink;
use crate::cluster::wire::{Decoder, Reply};

/// A node, and the connection to it.
pub(super) struct Peer {
    pub(super) id: String,
    pub(super) endpoint: Endpoint,
    /// Names the task that keeps the connection; 0 until one is started. Events of others are
    /// ignored: they have not noticed yet that they were stopped.
    pub(super) task: u64,
    pub(super) link: NodeLink,
    pub(super) waker: Option<Waker>,
    /// Why the node has refused this client or cannot be reached, if that is known.
    pub(super) reason: Option<String>,
    /// The longest TTL that the node has stated.
    pub(super) max_ttl: Duration,
    pub(super) is_full: bool,
    /// Whether a call needs the node, so that the pause before the next attempt ends early.
    pub(super) is_dialed: bool,
    /// Whether frames wait for the connection or for replies, either of which wakes the task.
    pub(super) is_held: bool,
    pub(super) session: Session,
}

/// How far the present connection has come.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Session {
    /// The node has not answered the greeting, or there is no connection.
    New,
    Accepted,
    /// It was refused or is broken, and has to be closed.
    Rejected,
    /// It has to be closed, so that the node forgets this client's list of nodes.
    Withdrawn,
}

/// The task of a connection.
#[derive(Clone, Copy)]
pub(super) struct LinkTask {
    pub(super) node: u32,
    pub(super) number: u64,
}

impl Peer {
    pub(super) fn new(Member { id, endpoint, .. }: Member) -> Self {
        Self {
            id,
            endpoint,
            task: 0,
            link: NodeLink::new(),
            waker: None,
            reason: None,
            max_ttl: Duration::MAX,
            is_full: false,
            is_dialed: false,
            is_held: false,
            session: Session::New,
        }
    }

    /// Whether it reconnects. A port that is lost stays lost: late replies to its last connection
    /// could not be told from those to the next.
    pub(super) const fn is_kept(&self) -> bool {
        !matches!(self.endpoint, Endpoint::Port(_))
    }

    /// Whether its task has something to do that it has not seen.
    pub(super) fn has_news(&self) -> bool {
        (self.link.pending_bytes() > 0 && !self.is_held) || self.is_over()
    }

    pub(super) fn has_too_much_unsent(&self) -> bool {
        self.link.pending_bytes() > FULL_BYTES
    }

    pub(super) fn is_over(&self) -> bool {
        matches!(self.session, Session::Rejected | Session::Withdrawn)
    }

    /// Notes what the replies to a greeting and to the list of nodes say.
    pub(super) fn note_greeting(&mut self, mut bytes: &[u8]) {
        let mut decoder = Decoder::of_replies();
        for _ in 0..2 {
            let reply = match decoder.decode(&mut bytes) {
                Ok(Some(frame)) if frame.is_push() => return,
                Ok(Some(frame)) => Reply::decode(frame).ok(),
                Ok(None) => return,
                Err(_) => None,
            };
            self.reason = match reply {
                Some(Reply::Hello { max_ttl_ms, .. }) => {
                    (self.max_ttl, self.reason) = (Duration::from_millis(max_ttl_ms), None);
                    continue;
                }
                Some(Reply::Epoch { epoch }) => Some(format!("its epoch is {epoch}")),
                Some(Reply::Refused { reason }) => Some(printable(&reason)),
                Some(_) => return,
                None => Some(OTHER_PROTOCOL.into()),
            };
            return;
        }
    }
}

/// A node with more bytes unsent than this is asked for nothing more.
const FULL_BYTES: usize = 5 << 19;

const OTHER_PROTOCOL: &str = "it is no node, or speaks another version of the protocol; check the \
    address, or upgrade the older of the two";

/// Returns the beginning of what a node has said, for a message.
fn printable(text: &[u8]) -> String {
    let text = String::from_utf8_lossy(&text[..text.len().min(1000)]);
    text.chars().map(|char| if char < ' ' { ' ' } else { char }).collect()
}

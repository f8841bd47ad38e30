//! One node as the state knows it, and the events of its connection.

use core::task::Waker;
use core::time::Duration;

use super::super::address::{Endpoint, Member};
use super::super::platform::{LOCKED_OUT, LinkFailure, Received};
use super::calls::remember;
use super::state::State;
use crate::cluster::Input;
use crate::cluster::link::{ALONE, BUSY, LinkReport, NodeLink, ORDERED, ReplyReader};
use crate::wire::{Decoder, Reply, Request};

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
    is_held: bool,
    session: Session,
}

/// How far the present connection has come.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Session {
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

/// What the task of a connection has to do next.
pub(super) enum Order {
    Send(Vec<u8>),
    /// Let the calls that are ready to run add their messages first, then ask again.
    Yield,
    Wait,
    Close,
}

/// Whether the task of a connection can send a frame.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Readiness {
    Blocked,
    Ready,
    /// It is ready, and has just yielded.
    Eager,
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

    fn is_over(&self) -> bool {
        matches!(self.session, Session::Rejected | Session::Withdrawn)
    }

    /// Notes what the replies to a greeting and to the list of nodes say.
    fn note_greeting(&mut self, mut bytes: &[u8]) {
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

impl State {
    /// Returns the node of a task, unless the task was stopped.
    pub(super) fn peer_of(&mut self, task: LinkTask) -> Option<&mut Peer> {
        self.peers.get_mut(task.node as usize).filter(|peer| peer.task == task.number)
    }

    /// Records that a connection is open.
    pub(super) fn link_up(&mut self, task: LinkTask, is_ordered: bool) {
        // Answers to single frames cannot have pushes.
        let greeting = Request::Hello { epoch: self.config.epoch, pushes: false };
        let Some(peer) = self.peer_of(task) else { return };
        let kind = if is_ordered { ORDERED } else { ALONE };
        peer.link.connect(kind, (!is_ordered).then_some(greeting));
        (peer.session, peer.is_full) = (Session::New, false);
        self.coordinator.handle(self.now, Input::Up { node: task.node });
    }

    /// Handles what has arrived over a connection.
    pub(super) fn receive(&mut self, task: LinkTask, received: &Received) {
        if self.peer_of(task).is_none_or(|peer| peer.is_over()) {
            return;
        }
        let peer = &mut self.peers[task.node as usize];
        // The task is awake, and asks for its order next.
        peer.waker = None;
        let (node, now, coordinator) = (task.node, self.now, &mut self.coordinator);
        let mut reader = ReplyReader { node, now, coordinator };
        let report = match *received {
            Received::Bytes(ref bytes) => {
                if peer.session != Session::Accepted {
                    peer.note_greeting(bytes);
                }
                peer.link.receive(&mut reader, bytes)
            }
            Received::Answer { frame, status, ref bytes } => {
                peer.note_greeting(bytes);
                if status == BUSY {
                    peer.reason = Some(format!("it is overloaded, or {LOCKED_OUT}"));
                }
                peer.link.take_answer(&mut reader, frame, status, bytes)
            }
        };
        self.judge(node, report);
    }

    /// Marks the connections that have to be closed after replies of `node`.
    fn judge(&mut self, node: u32, report: LinkReport) {
        let (is_apart, peer) = (self.coordinator.is_apart(), &mut self.peers[node as usize]);
        if report.is_proven {
            (peer.session, peer.reason) = (Session::Accepted, None);
        }
        // A port that is closed is lost for good; it is greeted again instead.
        if report.is_over() && (peer.is_kept() || !is_apart) {
            peer.session = Session::Rejected;
        }
        for peer in self.peers.iter_mut().filter(|peer| is_apart && peer.is_kept()) {
            if peer.session == Session::Accepted {
                peer.session = Session::Withdrawn;
            }
        }
    }

    /// Returns what the task of a connection has to do; `waker` is woken when that changes.
    pub(super) fn order(&mut self, task: LinkTask, readiness: Readiness, waker: &Waker) -> Order {
        let has_company = self.calls.len() > 1;
        let Some(peer) = self.peer_of(task).filter(|peer| !peer.is_over()) else {
            return Order::Close;
        };
        if readiness == Readiness::Ready && has_company && peer.link.pending_bytes() > 0 {
            return Order::Yield;
        }
        let frame = if readiness == Readiness::Blocked { None } else { peer.link.take_frame() };
        if frame.is_none() {
            peer.is_held = peer.link.pending_bytes() > 0;
            remember(&mut peer.waker, waker);
        }
        frame.map_or(Order::Wait, Order::Send)
    }

    /// Records that a connection is lost or could not be opened. Returns whether the node had
    /// accepted it.
    pub(super) fn link_down(&mut self, task: LinkTask, failure: LinkFailure) -> bool {
        let Some(peer) = self.peer_of(task) else { return false };
        let was_accepted = peer.session == Session::Accepted;
        let is_stranger = failure == LinkFailure::Auth;
        if !peer.is_over() {
            peer.reason = if let LinkFailure::Lost(reason) = failure { reason } else { None };
        }
        if is_stranger {
            self.coordinator.handle(self.now, Input::Stranger { node: task.node });
        }
        self.forget_connection(task.node);
        was_accepted
    }

    /// Fails the messages on the connection to `node`.
    pub(super) fn forget_connection(&mut self, node: u32) {
        let peer = &mut self.peers[node as usize];
        (peer.link, peer.session, peer.is_dialed) = (NodeLink::new(), Session::New, false);
        let input = if peer.is_kept() { Input::Lost { node } } else { Input::Down { node } };
        self.coordinator.handle(self.now, input);
    }
}

const OTHER_PROTOCOL: &str = "it is no node, or speaks another version of the protocol; check the \
    address, or upgrade the older of the two";

/// Returns the beginning of what a node has said, for a message.
fn printable(text: &[u8]) -> String {
    let text = String::from_utf8_lossy(&text[..text.len().min(1000)]);
    text.chars().map(|char| if char < ' ' { ' ' } else { char }).collect()
}

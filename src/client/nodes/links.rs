//! What the tasks of connections tell the state, and what it has them do.

use core::task::Waker;
use core::time::Duration;

use super::super::platform::{LOCKED_OUT, LinkFailure, Received};
use super::calls::remember;
use super::peer::{LinkTask, Peer, Session};
use super::state::State;
use crate::cluster::Input;
use crate::cluster::link::{ALONE, BUSY, LinkReport, NodeLink, ORDERED, ReplyReader};
use crate::wire::Request;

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

impl State {
    /// Returns the node of a task, unless the task was stopped.
    pub(super) fn peer_of(&mut self, task: LinkTask) -> Option<&mut Peer> {
        self.peers.get_mut(task.node as usize).filter(|peer| peer.task == task.number)
    }

    /// Records that a connection is open.
    pub(super) fn link_up(&mut self, task: LinkTask, is_ordered: bool) {
        // Answers to single frames cannot have pushes.
        let greeting = Request::Hello { epoch: self.config.epoch, pushes: false };
        let Some(endpoint) = self.peer_of(task).map(|peer| peer.endpoint.clone()) else { return };
        let is_alias = |peer: &Peer| u32::from(peer.endpoint == endpoint);
        let aliases = self.peers.iter().rev().fold(0, |bits, peer| bits << 1 | is_alias(peer));
        let peer = &mut self.peers[task.node as usize];
        let kind = if is_ordered { ORDERED } else { ALONE };
        peer.link.connect(kind, aliases, (!is_ordered).then_some(greeting));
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
        if let Some(conflict) = self.coordinator.conflict(node) {
            peer.reason = Some(String::from_utf8_lossy(&conflict).into());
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
    /// accepted it, and whether it has ever answered a greeting.
    pub(super) fn link_down(&mut self, task: LinkTask, failure: LinkFailure) -> (bool, bool) {
        let Some(peer) = self.peer_of(task) else { return (false, false) };
        let was_accepted = peer.session == Session::Accepted;
        let is_known = peer.max_ttl != Duration::MAX;
        let is_stranger = failure == LinkFailure::Auth;
        if !peer.is_over() {
            peer.reason = if let LinkFailure::Lost(reason) = failure { reason } else { None };
        }
        if is_stranger {
            self.coordinator.handle(self.now, Input::Stranger { node: task.node });
        }
        self.forget_connection(task.node);
        (was_accepted, is_known)
    }

    /// Returns a warning if the node of a task does not count although it answers.
    pub(super) fn warning(&mut self, task: LinkTask) -> Option<String> {
        self.coordinator.conflict(task.node)?;
        let Peer { id, reason, .. } = self.peer_of(task)?;
        Some(format!("tidecache: node {id} does not count: {}", reason.as_ref()?))
    }

    /// Has the task of a link that is still silent replaced, after its check was answered.
    pub(super) fn replace_if_silent(&mut self, task: LinkTask) {
        if self.coordinator.is_silent(task.node)
            && let Some(peer) = self.peer_of(task)
        {
            peer.task = 0;
            self.forget_connection(task.node);
        }
    }

    /// Fails the messages on the connection to `node`.
    pub(super) fn forget_connection(&mut self, node: u32) {
        let peer = &mut self.peers[node as usize];
        (peer.link, peer.session, peer.is_dialed) = (NodeLink::new(), Session::New, false);
        let input = if peer.is_kept() { Input::Lost { node } } else { Input::Down { node } };
        self.coordinator.handle(self.now, input);
    }
}

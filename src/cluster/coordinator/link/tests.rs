use alloc::vec;
use core::time::Duration;

use super::super::config::{Config, NodeConfig};
use super::super::event::{Action, Cause, ClientRequest, Error, Outcome, Output};
use super::*;
use crate::cluster::wire::{Encoder, Protocol, Version};
use crate::time::Instant;

const NOW: Now = Now { instant: Instant::ORIGIN, wall_ms: 1_700_000_000_000 };
const KNOWN: KnownNodes<'_> = KnownNodes { ids: b"a", spread: 1, keep_ms: KEEP_MS };
const GREETING: Request = Request::Hello { epoch: 1, pushes: false };
const HELLO: Reply = Reply::Hello {
    epoch: 1,
    wall_ms: NOW.wall_ms,
    max_ttl_ms: 86_400_000,
    max_op_ms: 5_000,
    max_drift_ms: 500,
    floor_ms: 0,
};
const OK: Reply = Reply::Applied;
const PROVEN: LinkReport = LinkReport { is_broken: false, is_refused: false, is_proven: true };

/// A coordinator with one link, whose node is the test.
struct Client {
    coordinator: Coordinator,
    link: NodeLink,
    outcomes: Vec<(u64, Outcome)>,
}

impl Client {
    /// Returns a client that has sent its greeting, in frame 0.
    fn greeting(kind: u32) -> Self {
        let coordinator = Coordinator::new(Config::new(vec![NodeConfig::new("a")], 7));
        let coordinator = coordinator.expect("one node is a quorum");
        let mut client = Self { coordinator, link: NodeLink::new(), outcomes: vec![] };
        client.link.connect(kind, 0, (kind != ORDERED).then_some(GREETING));
        client.coordinator.handle(NOW, Input::Up { node: 0 });
        client.flush();
        client
    }

    /// Returns a client that has sent two deletes, in frames 1 and 2.
    fn deleting(kind: u32) -> Self {
        let mut client = Self::greeting(kind);
        let report = match kind {
            ORDERED => client.receive(&encoded(&[HELLO, OK])),
            _ => client.answer(0, ANSWERED, &[HELLO, OK]),
        };
        assert_eq!(report, PROVEN);
        for id in [1, 2] {
            let (action, timeout) =
                (Action::Delete { key: vec![id as u8] }, Duration::from_secs(1));
            client.coordinator.handle(NOW, Input::Request(ClientRequest { id, timeout, action }));
            client.flush();
        }
        client
    }

    fn flush(&mut self) {
        while let Some(output) = self.coordinator.poll() {
            match output {
                Output::Send { id, message, .. } => add(&mut self.link, id, &message),
                Output::Done { id, outcome } => self.outcomes.push((id, outcome)),
                Output::Drop { .. } => {}
            }
        }
        self.link.take_frame();
    }

    fn receive(&mut self, bytes: &[u8]) -> LinkReport {
        let mut reader = ReplyReader { node: 0, now: NOW, coordinator: &mut self.coordinator };
        let report = self.link.receive(&mut reader, bytes);
        self.flush();
        report
    }

    fn answer(&mut self, frame: u32, status: u32, replies: &[Reply]) -> LinkReport {
        let mut reader = ReplyReader { node: 0, now: NOW, coordinator: &mut self.coordinator };
        let report = self.link.take_answer(&mut reader, frame, status, &encoded(replies));
        self.flush();
        report
    }

    /// Returns the ids of the deletes that have ended, each with the cause if it has failed.
    fn ended(&self) -> Vec<(u64, Option<Cause>)> {
        let cause = |outcome: &Outcome| match outcome {
            Outcome::Failed(Error::Quorum(error)) => Some(error.causes[0].cause),
            _ => None,
        };
        self.outcomes.iter().map(|(id, outcome)| (*id, cause(outcome))).collect()
    }
}

fn add(link: &mut NodeLink, id: u64, message: &Request) {
    let is_hello = matches!(message, Request::Hello { .. });
    link.add(SentMessage { id, is_hello, ends: 0 }, message, &KNOWN).expect("it is connected");
}

fn encoded(replies: &[Reply]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for reply in replies {
        reply.encode(&mut Encoder::new(&mut bytes, Protocol::Resp3));
    }
    bytes
}

fn put(bytes: usize) -> Request {
    let (key, value) = (b"k".to_vec(), Some(vec![0; bytes]));
    Request::Put { key, version: Version::ZERO, expires_at_ms: 0, flags: 0, value }
}

#[test]
fn a_closed_link_takes_no_message() {
    let mut link = NodeLink::new();
    assert!(link.add(SentMessage::added(2), &put(1), &KNOWN).is_err());
    assert_eq!(link.take_frame(), None);
}

#[test]
fn ordered_replies_answer_the_messages_in_order_and_an_extra_one_breaks_the_link() {
    let mut client = Client::deleting(ORDERED);
    assert!(!client.receive(&encoded(&[OK, Reply::Busy])).is_over());
    assert_eq!(client.ended(), [(1, None), (2, Some(Cause::Busy))]);
    assert!(client.receive(&encoded(&[OK])).is_broken);
}

#[test]
fn a_reply_that_is_cut_off_breaks_the_link_and_acknowledges_nothing() {
    let mut client = Client::deleting(ORDERED);
    assert!(client.receive(b"+O").is_broken);
    assert_eq!(client.ended(), []);
}

#[test]
fn a_refused_list_of_nodes_refuses_the_greeting_but_an_unknown_command_does_not() {
    for (reason, is_refused) in [("NODES differ", true), ("ERR unknown command", false)] {
        let mut client = Client::greeting(ORDERED);
        assert!(!client.receive(&encoded(&[HELLO])).is_proven);
        let report = client.receive(&encoded(&[Reply::Refused { reason: reason.into() }]));
        assert_eq!((report.is_refused, report.is_proven), (is_refused, !is_refused));
    }
}

#[test]
fn a_greeting_that_is_refused_closes_the_link_unless_only_the_epoch_differs() {
    for (reply, is_over) in [(refusal(NO_AUTH), true), (Reply::Epoch { epoch: 2 }, false)] {
        assert_eq!(Client::greeting(ORDERED).receive(&encoded(&[reply])).is_over(), is_over);
    }
}

#[test]
fn each_answer_counts_once_and_for_its_own_frame() {
    let mut client = Client::deleting(ALONE);
    for _ in 0..2 {
        client.answer(2, ANSWERED, &[HELLO, OK, OK]);
        assert_eq!(client.ended(), [(2, None)]);
    }
}

#[test]
fn the_status_of_a_frame_decides_about_its_messages_and_the_link() {
    for (status, cause, is_over) in [
        (ANSWERED, Some(Cause::Down), false),
        (FAILED, Some(Cause::Down), false),
        (BUSY, Some(Cause::Busy), false),
        (NO_AUTH, Some(Cause::Auth), true),
        // The call goes on: it reconnects, or waits until its timeout.
        (LOST, None, true),
        (LATE, None, false),
    ] {
        let mut client = Client::deleting(ALONE);
        assert_eq!(client.answer(1, status, &[HELLO, OK]).is_over(), is_over, "{status}");
        let ended: Vec<_> = cause.map(|cause| (1, Some(cause))).into_iter().collect();
        assert_eq!(client.ended(), ended, "{status}");
    }
}

#[test]
fn an_answer_that_lacks_a_reply_to_the_greeting_breaks_the_link() {
    for replies in [&[][..], &[HELLO]] {
        assert!(Client::greeting(ALONE).answer(0, ANSWERED, replies).is_broken);
    }
}

#[test]
fn every_frame_with_its_own_answer_starts_with_a_greeting() {
    let mut link = NodeLink::new();
    link.connect(ALONE, 0, Some(GREETING));
    add(&mut link, 2, &GREETING);
    let greeting = link.take_frame().expect("it has a greeting");
    (3..6).for_each(|id| add(&mut link, id, &put(600 << 10)));
    let pending = link.pending_bytes();
    let frames: Vec<_> = core::iter::from_fn(|| link.take_frame()).collect();
    assert_eq!((frames.len(), frames.concat().len(), link.pending_bytes()), (3, pending, 0));
    assert!(frames.iter().all(|frame| frame.starts_with(&greeting)));
}

#[test]
fn a_long_frame_waits_while_a_megabyte_is_unanswered_but_a_short_one_does_not() {
    let mut link = NodeLink::new();
    link.connect(ORDERED, 0, None);
    for (id, bytes, is_sent) in [(2, 1 << 20, true), (3, 1 << 13, true), (4, 1 << 14, false)] {
        add(&mut link, id, &put(bytes));
        assert_eq!(link.take_frame().is_some(), is_sent, "{bytes} bytes");
    }
}

#[test]
fn at_most_32_greetings_in_a_row_are_unanswered() {
    let mut link = NodeLink::new();
    link.connect(ORDERED, 0, None);
    let mut is_sent = |message: &Request| {
        add(&mut link, 2, message);
        link.take_frame().is_some()
    };
    assert_eq!((0..40).filter(|_| is_sent(&GREETING)).count(), 32);
    assert!(is_sent(&put(1)) && is_sent(&GREETING));
}

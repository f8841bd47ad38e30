use alloc::vec;
use core::assert_matches;

use super::super::config::{Config, NodeConfig};
use super::super::event::{ClientRequest, Input, Output};
use super::super::read::LeaseCheck;
use super::super::{Coordinator, Now};
use super::*;
use crate::cluster::wire::ReplicaRecord;

const WALL_MS: u64 = 1_700_000_000_000;
const TIMEOUT: Duration = Duration::from_secs(1);
const UNKNOWN: Reply = Reply::Forgot { floor: Version::ZERO };
const DENIED: Reply = Reply::Denied { until_ms: WALL_MS + 2_000 };

/// A coordinator whose only node is the test.
struct Client {
    coordinator: Coordinator,
    ms: u64,
    sent: Vec<(u64, Purpose, Request)>,
    outcome: Option<Outcome>,
}

impl Client {
    fn new() -> Self {
        let coordinator = Coordinator::new(Config::new(vec![NodeConfig::new("a")], 7));
        let coordinator = coordinator.expect("one node is a quorum");
        let mut client = Self { coordinator, ms: 0, sent: vec![], outcome: None };
        client.greet(0);
        client
    }

    fn claiming(is_quick: bool) -> Self {
        let mut client = Self::new();
        client.coordinator.claim(client.now(), 1, TIMEOUT, b"k".to_vec(), is_quick);
        client.handle(Input::Wake);
        client
    }

    fn now(&self) -> Now {
        let instant = Instant::ORIGIN + Duration::from_millis(self.ms);
        Now { instant, wall_ms: WALL_MS + self.ms }
    }

    fn greet(&mut self, floor_ms: u64) {
        self.handle(Input::Up { node: 0 });
        let (max_ttl_ms, max_op_ms, max_drift_ms) = (86_400_000, 5_000, 500);
        let wall_ms = self.now().wall_ms;
        let hello =
            Reply::Hello { epoch: 1, wall_ms, max_ttl_ms, max_op_ms, max_drift_ms, floor_ms };
        self.answer(Purpose::Hello, hello);
        self.sent.clear();
    }

    fn handle(&mut self, input: Input) {
        self.coordinator.handle(self.now(), input);
        while let Some(output) = self.coordinator.poll() {
            match output {
                Output::Send { id, why, message, .. } => self.sent.push((id, why, message)),
                Output::Done { outcome, .. } => assert_eq!(self.outcome.replace(outcome), None),
                Output::Drop { .. } => {}
            }
        }
    }

    fn last(&self, why: Purpose) -> u64 {
        self.sent.iter().rfind(|sent| sent.1 == why).expect("it was sent").0
    }

    fn answer(&mut self, why: Purpose, reply: Reply) {
        self.handle(Input::Reply { node: 0, id: self.last(why), reply });
    }

    fn purposes(&self) -> Vec<Purpose> {
        self.sent.iter().map(|sent| sent.1).collect()
    }

    fn has_lease(&self) -> bool {
        matches!(self.outcome, Some(Outcome::Load(_)))
    }

    /// Whether a lease that was granted at `ms` is current, if the node answers `reply`.
    fn is_current(&mut self, ms: u64, reply: Reply) -> bool {
        let granted_at = Instant::ORIGIN + Duration::from_millis(ms);
        let check = LeaseCheck { version: version(ms), granted_at };
        let action = Action::Get { key: b"k".to_vec(), consistency: Consistency::Quorum };
        let request = ClientRequest { id: 1, timeout: TIMEOUT, action };
        self.coordinator.open(request, LoadMode::Wait, Some(check));
        self.handle(Input::Wake);
        assert_matches!(self.sent.last(), Some((_, _, Request::Get { digest: true, .. })));
        self.answer(Purpose::Read, reply);
        self.outcome.take().expect("the check has ended") == Outcome::Touched(true)
    }
}

fn version(ms: u64) -> Version {
    Version::new(WALL_MS + ms, 0, 9)
}

fn held(ms: u64) -> Reply {
    let (version, value) = (version(ms), Some(b"value".to_vec()));
    Reply::Held(ReplicaRecord { version, expires_at_ms: u64::MAX, flags: 0, value })
}

#[test]
fn a_claim_reads_after_the_lease_is_granted_or_cannot_be_requested() {
    for reply in [Reply::Granted, Reply::Busy] {
        let mut client = Client::claiming(false);
        assert_eq!(client.purposes(), [Purpose::Lease]);
        client.answer(Purpose::Lease, reply);
        client.answer(Purpose::Read, UNKNOWN);
        assert!(client.has_lease());
    }
}

#[test]
fn a_claim_keeps_its_lease_if_the_read_times_out() {
    let mut client = Client::claiming(false);
    client.answer(Purpose::Lease, Reply::Granted);
    client.ms += 1_000;
    client.handle(Input::Wake);
    assert!(client.has_lease());
}

#[test]
fn a_claim_that_is_denied_does_not_wait() {
    let mut client = Client::claiming(false);
    client.answer(Purpose::Lease, DENIED);
    assert_eq!((client.outcome, client.coordinator.load()), (Some(Outcome::Miss), [0, 0, 0]));
}

#[test]
fn a_quick_claim_takes_both_answers_in_any_order() {
    for (reply, has_lease) in [(Reply::Granted, true), (DENIED, false)] {
        let (lease, read) = ((Purpose::Lease, reply), (Purpose::Read, UNKNOWN));
        for answers in [[lease.clone(), read.clone()], [read, lease]] {
            let mut client = Client::claiming(true);
            for (why, reply) in answers {
                assert_eq!(client.purposes(), [Purpose::Lease, Purpose::Read]);
                assert_eq!(client.outcome, None);
                client.answer(why, reply);
            }
            assert!(client.outcome.is_some() && client.has_lease() == has_lease);
        }
    }
}

#[test]
fn a_quick_claim_that_finds_a_value_releases_the_lease() {
    let mut client = Client::claiming(true);
    client.answer(Purpose::Read, held(0));
    assert_matches!(client.outcome, Some(Outcome::Hit(_)));
    assert_matches!(client.sent.last(), Some((_, _, Request::Lease { ttl_ms: 0, .. })));
}

#[test]
fn a_lease_is_current_until_a_set_a_delete_or_a_clear_supersedes_it() {
    let mut client = Client::new();
    assert!(client.is_current(5, UNKNOWN) && client.is_current(5, held(5)));
    let deleted = Reply::Gone { version: version(6), expires_at_ms: 0, dead: true };
    for newer in [held(6), deleted, Reply::Forgot { floor: version(400) }] {
        assert!(!client.is_current(5, newer));
    }
    assert!(client.coordinator.exchange.tick() > version(400), "the next lease exceeds the clear");
}

#[test]
fn a_startup_floor_supersedes_only_the_leases_from_before_the_start() {
    let mut client = Client::new();
    client.ms = 100;
    client.greet(WALL_MS + 600);
    let floor = Reply::Forgot { floor: Version::new(WALL_MS + 600, u16::MAX, u64::MAX) };
    assert!(!client.is_current(99, floor.clone()));
    assert!(client.is_current(100, floor));
}

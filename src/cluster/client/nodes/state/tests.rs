//! What a client reports about a node whose frames have their own answers, as with `fetch`.

use super::*;
use crate::cluster::ReplicaConfig;
use crate::cluster::client::options::Options;
use crate::cluster::client::platform::PROXY_ANSWERED;
use crate::cluster::coordinator::link::{ANSWERED, BUSY};
use crate::cluster::session::{Host, HostConfig, Trust};
use crate::cluster::wire::Protocol;

const TIMEOUT: Duration = Duration::from_secs(1);
const TASK: LinkTask = LinkTask { node: 0, number: 1 };

/// A client and its only node. The client's time stands still.
struct Pair {
    state: State,
    host: Host,
    frames: u32,
}

impl Pair {
    fn connected() -> Self {
        let nodes = Membership::new(&Options::default(), vec!["http://a:1".into()], 1, 1);
        let mut state = State::new(nodes.expect("they are valid"), TIMEOUT);
        state.take_start();
        state.plan(Waker::noop());
        state.link_up(TASK, false);
        let (replica, id) = (ReplicaConfig::default(), b"a".into());
        let config = HostConfig { replica, id, writer: 9, tokens: Vec::new(), sessions_max: 8 };
        let host = Host::new(config, state.now.wall_ms - 3_600_000);
        let mut pair = Self { state, host, frames: 0 };
        pair.answer(ANSWERED, false);
        pair
    }

    /// Answers all frames that the client has to send.
    fn answer(&mut self, status: u32, is_from_proxy: bool) {
        self.state.end_turn();
        while let Some(request) = self.state.peers[0].link.take_frame() {
            let (wall_ms, mut bytes) = (self.state.now.wall_ms, Vec::new());
            if status == ANSWERED {
                let session = self.host.open(wall_ms, Trust::Known, Protocol::Resp3);
                let mut session = session.expect("there is room");
                session.receive(&mut self.host, wall_ms, &mut &request[..], &mut bytes);
            }
            let (frame, reason) = (self.frames, is_from_proxy.then(|| PROXY_ANSWERED.into()));
            self.frames += 1;
            let received = Received::Answer { frame, status, bytes, reason, is_from_proxy };
            self.state.receive(TASK, &received);
            self.state.end_turn();
        }
    }

    /// Reads a key, and returns the error if the call has failed.
    fn get(&mut self, status: u32, is_from_proxy: bool) -> Option<ClientError> {
        let call = self.state.begin(CallKind::Lookup(b"k".into()), TIMEOUT, Waker::noop());
        self.answer(status, is_from_proxy);
        self.state.calls.remove(call.expect("it is open"))?.err()
    }

    /// Returns the state that is reported, and the state that calls go by.
    fn states(&self) -> [NodeState; 2] {
        [self.state.nodes()[0].state, self.state.coordinator.nodes()[0].state]
    }
}

#[test]
fn nodes_reports_suspect_after_a_503_of_a_proxy_until_the_node_answers() {
    for status in [ANSWERED, BUSY] {
        let mut pair = Pair::connected();
        assert_eq!(pair.states(), [NodeState::Up; 2]);
        pair.get(BUSY, true);
        assert_eq!(pair.states(), [NodeState::Suspect, NodeState::Up]);
        pair.get(status, false);
        assert_eq!(pair.states(), [NodeState::Up; 2]);
    }
}

#[test]
fn the_error_after_a_503_of_a_proxy_differs_only_in_its_text() {
    let [own, proxied] = [false, true].map(|is_from_proxy| {
        let error = Pair::connected().get(BUSY, is_from_proxy);
        let Some(ClientError::Quorum(failure)) = error else { panic!("{error:?}") };
        assert_eq!(failure.causes[0].cause, Cause::Busy);
        failure.to_string()
    });
    assert!(own.contains("send less"), "{own}");
    assert!(proxied.contains("a proxy may") && !proxied.contains("send less"), "{proxied}");
}

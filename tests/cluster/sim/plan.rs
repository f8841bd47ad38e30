//! Draws the configuration of a cluster and its fault rates from a seed.

use tidecache::PolicyKind;
use tidecache::internals::cluster::{Quorum, ReadRepair, Rules};

use super::random::Dice;

/// The parameters of one run.
#[derive(Debug, Clone)]
pub(crate) struct Plan {
    pub(crate) seed: u64,
    /// The epoch of the nodes that start from now on.
    pub(crate) epoch: u64,
    pub(crate) nodes: u32,
    pub(crate) clients: u32,
    pub(crate) quorum: Quorum,
    pub(crate) read_repair: ReadRepair,
    pub(crate) hints: bool,
    pub(crate) hedge: bool,
    pub(crate) rules: Rules,
    pub(crate) keys: u64,
    /// The capacity of a node. With more keys than this, it evicts values and may forget versions.
    pub(crate) entries: u32,
    pub(crate) policy: PolicyKind,
    pub(crate) max_ttl_ms: u64,
    pub(crate) max_drift_ms: u64,
    pub(crate) timeout_ms: u64,
    /// Each node allows a timeout that is this much longer than that of the node before it.
    pub(crate) max_timeout_step_ms: u64,
    /// The duration of the phase with random requests and faults.
    pub(crate) life_ms: u64,
    /// The mean pause between two requests of a client.
    pub(crate) pause_ms: u64,
    /// The capacity of each client's near cache; 0 for none.
    pub(crate) near: u32,
    pub(crate) near_life_ms: u64,
    /// Whether every message is encoded, carried as bytes and decoded.
    pub(crate) has_bytes: bool,
    /// Whether replicas and coordinators check their invariants after each step, in debug builds.
    pub(crate) validates: bool,
    /// Whether a client that was paused extends the timeouts of its requests by that time.
    pub(crate) excuses_stalls: bool,
    /// The optional kinds of requests.
    pub(crate) actions: Actions,
    /// How clients date their replacements; `None` if they make none.
    pub(crate) dating: Option<Dating>,
    pub(crate) faults: Faults,
}

/// The kinds of requests that clients make in addition to quorum reads and puts.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Actions {
    pub(crate) ones: bool,
    pub(crate) alls: bool,
    pub(crate) deletes: bool,
    pub(crate) touches: bool,
    pub(crate) loads: bool,
    pub(crate) clears: bool,
}

/// The faults of a run. A `_ppm` field is a probability in parts per million. It applies to each
/// message up to `reject_ppm`, and after that to each second of a node, link or client.
#[derive(Debug, Clone, Default)]
pub(crate) struct Faults {
    pub(crate) drop_ppm: u64,
    pub(crate) duplicate_ppm: u64,
    /// A message is delayed by a factor of up to 100.
    pub(crate) tail_ppm: u64,
    pub(crate) delay_us_max: u64,
    /// A message is corrupted, which closes its link. Needs [`Plan::has_bytes`].
    pub(crate) corrupt_ppm: u64,
    /// A node evicts the key of a request before it handles the request.
    pub(crate) evict_ppm: u64,
    /// A node does not admit the next value.
    pub(crate) reject_ppm: u64,
    /// A node crashes, and restarts empty.
    pub(crate) crash_ppm: u64,
    /// A node saves its state, stops, and restarts with that state.
    pub(crate) warm_restart_ppm: u64,
    pub(crate) pause_ppm: u64,
    pub(crate) partition_ppm: u64,
    /// A connection stays open but drops all messages, in one direction or both.
    pub(crate) dead_link_ppm: u64,
    /// A node's wall clock jumps forward or back.
    pub(crate) step_ppm: u64,
    /// A client stalls for up to two timeouts.
    pub(crate) client_pause_ppm: u64,
    /// A client's wall clock jumps by more than the drift, and by up to an hour.
    pub(crate) client_step_ppm: u64,
    /// A client's links become slow, and it makes ten times the requests that they can carry.
    pub(crate) overload_ppm: u64,
    /// Whether all nodes may crash together.
    pub(crate) has_storms: bool,
    /// Whether a node may crash again right after its start.
    pub(crate) has_loops: bool,
    /// Whether the send buffers of the links to a paused node fill up.
    pub(crate) has_full_buffers: bool,
    /// Whether the clients' clocks are off by up to an hour.
    pub(crate) has_wild_clients: bool,
    /// Whether the nodes' clocks may be off by more than half of `max_drift_ms`, which the
    /// guarantees do not allow.
    pub(crate) has_loose_clocks: bool,
    /// Whether the epoch is raised during the run.
    pub(crate) has_epochs: bool,
    /// The number of nodes that are partitioned off after the first quarter of the run.
    pub(crate) silent: u32,
}

/// The cluster configurations: number of nodes, replicas (N), read quorum (R), write quorum (W).
pub(crate) const SHAPES: [(u32, u32, u32, u32); 8] = [
    (1, 1, 1, 1),
    (2, 2, 1, 2),
    (3, 3, 1, 3),
    (3, 3, 2, 2),
    (4, 4, 2, 3),
    (5, 5, 3, 3),
    (7, 3, 2, 2),
    (4, 4, 3, 3),
];

impl Plan {
    /// Returns the plan of `seed`: each kind of fault is off, rare or frequent, in any mixture.
    pub(crate) fn of_seed(seed: u64, rules: Rules) -> Self {
        let mut dice = Dice::new(seed);
        let mut plan = Self::shape(seed, rules, &mut dice);
        plan.faults = Faults::draw(&mut dice, [0, 0, 1, 2]);
        plan.draw_warm_restarts([0, 0, 20_000, 300_000]);
        plan.draw_dead_links([0, 0, 10_000, 100_000]);
        plan.draw_near(&mut dice);
        plan.has_bytes = dice.below(8) == 0;
        plan.validates = dice.below(16) == 0;
        plan.draw_overload();
        plan
    }

    /// Returns the plan of `seed` for swarm testing [1]. Each fault and feature is either off or
    /// frequent. The few that are on then coincide more often than in a mixture of all.
    ///
    /// [1] A. Groce et al., "Swarm Testing", ISSTA 2012.
    pub(crate) fn of_swarm(seed: u64, rules: Rules) -> Self {
        let mut dice = Dice::new(seed ^ 0x5_7a71);
        let mut plan = Self::shape(seed, rules, &mut dice);
        plan.faults = Faults::draw(&mut dice, [0, 0, 2, 2]);
        plan.draw_warm_restarts([0, 0, 300_000, 300_000]);
        plan.draw_dead_links([0, 0, 100_000, 100_000]);
        if dice.chance(HALF) {
            plan.draw_near(&mut dice);
        }
        let mut coin = || dice.chance(HALF);
        plan.actions = Actions {
            ones: coin(),
            alls: coin(),
            deletes: coin(),
            touches: coin(),
            loads: coin(),
            clears: coin(),
        };
        (plan.hints, plan.hedge) = (coin(), coin());
        plan.read_repair = match dice.below(4) {
            0 => ReadRepair::Off,
            1 => ReadRepair::Async,
            _ => ReadRepair::Blocking,
        };
        let policies = [PolicyKind::Lru, PolicyKind::Lfu, PolicyKind::Fifo];
        plan.policy = policies[dice.below(3) as usize];
        plan.has_bytes = dice.below(8) == 0;
        plan.validates = dice.below(16) == 0;
        plan.draw_overload();
        plan
    }

    /// Returns the plan of `seed` for G4. Its only faults are that replicas evict and reject
    /// values, and that N − max(R, W) nodes stop answering.
    pub(crate) fn of_silence(seed: u64, rules: Rules) -> Self {
        let mut dice = Dice::new(seed);
        let mut plan = Self::shape(seed, rules, &mut dice);
        let Quorum { replicas, read, write } = plan.quorum;
        plan.faults.silent = replicas - read.max(write);
        (plan.faults.evict_ppm, plan.faults.reject_ppm) = (100_000, 100_000);
        plan.life_ms = 5_000;
        plan
    }

    fn shape(seed: u64, rules: Rules, dice: &mut Dice) -> Self {
        let (nodes, replicas, read, write) = SHAPES[dice.below(SHAPES.len() as u64) as usize];
        let mut plan = Self::calm(seed, nodes, Quorum { replicas, read, write }, rules);
        plan.clients = dice.between(2, 5) as u32;
        plan.keys = dice.between(1, 8);
        plan.entries = [2, 4, 8, 64][dice.below(4) as usize];
        plan.max_ttl_ms = [1_000, 4_000, 30_000][dice.below(3) as usize];
        plan.max_drift_ms = [20, 100, 400][dice.below(3) as usize];
        plan.pause_ms = [10, 50, 200][dice.below(3) as usize];
        plan.timeout_ms = [200, 1_000][dice.below(2) as usize];
        plan
    }

    /// Uses a separate generator, so that the other draws of the regression seeds stay the same.
    fn draw_warm_restarts(&mut self, rates: [u64; 4]) {
        self.faults.warm_restart_ppm = rates[Dice::new(self.seed ^ 0x5a_7ed).below(4) as usize];
    }

    fn draw_dead_links(&mut self, rates: [u64; 4]) {
        self.faults.dead_link_ppm = rates[Dice::new(self.seed ^ 0xdead).below(4) as usize];
    }

    /// Uses a separate generator, like [`Plan::draw_warm_restarts`].
    fn draw_overload(&mut self) {
        let mut dice = Dice::new(self.seed ^ 0xf1_00d);
        self.faults.overload_ppm = [0, 0, 0, 30_000][dice.below(4) as usize];
        self.excuses_stalls = dice.below(2) == 0;
    }

    fn draw_near(&mut self, dice: &mut Dice) {
        self.near = [0, 0, 2, 64][dice.below(4) as usize];
        self.near_life_ms = [500, 5_000, 60_000][dice.below(3) as usize];
    }

    /// Returns a plan without faults.
    pub(crate) fn calm(seed: u64, nodes: u32, quorum: Quorum, rules: Rules) -> Self {
        let yes = true;
        Self {
            seed,
            epoch: 1,
            nodes,
            clients: 3,
            quorum,
            read_repair: ReadRepair::Blocking,
            hints: true,
            hedge: true,
            rules,
            keys: 4,
            entries: 1_000,
            policy: PolicyKind::Lru,
            max_ttl_ms: 60_000,
            max_drift_ms: 100,
            timeout_ms: 1_000,
            max_timeout_step_ms: 0,
            life_ms: 15_000,
            pause_ms: 20,
            near: 0,
            near_life_ms: 60_000,
            has_bytes: false,
            validates: false,
            excuses_stalls: false,
            actions: Actions {
                ones: yes,
                alls: yes,
                deletes: yes,
                touches: yes,
                loads: yes,
                clears: yes,
            },
            dating: None,
            faults: Faults { delay_us_max: 1_000, ..Faults::default() },
        }
    }

    /// Whether G1 and G2 apply. They do not if nodes restart empty while their clocks are too far
    /// off. `docs/nodes/quorum-cluster.md` has the condition: "The clocks of the nodes are within
    /// half of `maxDrift` of the true time".
    pub(crate) fn has_firm_clocks(&self) -> bool {
        let faults = &self.faults;
        let restarts = faults.crash_ppm > 0 || faults.has_epochs;
        !(faults.has_loose_clocks && restarts)
    }

    /// Whether the timeout is long enough to wait for a silent node, and then make a few round
    /// trips. `docs/distributed/overview.md`: "Calls reject if the backend does not answer
    /// within `timeout`, one second by default."
    pub(crate) const fn has_time_to_spare(&self) -> bool {
        self.timeout_ms * 1_000 >= 20 * self.faults.delay_us_max
    }

    /// Returns the maximum error of a node's clock.
    pub(crate) const fn reach_ms(&self) -> u64 {
        let half = self.max_drift_ms / 2;
        if self.faults.has_loose_clocks { half + half / 8 + 1 } else { half }
    }

    /// Returns the key with this number, in the namespace `even` or `odd`.
    pub(crate) fn key(at: u64) -> Vec<u8> {
        format!("{}:{at}", if at.is_multiple_of(2) { "even" } else { "odd" }).into_bytes()
    }
}

impl Faults {
    /// Draws one of `levels` for each fault: 0 is off, 1 is rare, and 2 is frequent.
    fn draw(dice: &mut Dice, levels: [u8; 4]) -> Self {
        let mut level = |rare: u64, frequent: u64| match levels[dice.below(4) as usize] {
            0 => 0,
            1 => rare,
            _ => frequent,
        };
        Self {
            drop_ppm: level(2_000, 60_000),
            duplicate_ppm: level(2_000, 100_000),
            tail_ppm: level(5_000, 100_000),
            delay_us_max: 500 + level(2_000, 20_000),
            corrupt_ppm: level(1_000, 20_000),
            evict_ppm: level(5_000, 100_000),
            reject_ppm: level(5_000, 100_000),
            crash_ppm: level(20_000, 300_000),
            warm_restart_ppm: 0,
            dead_link_ppm: 0,
            pause_ppm: level(20_000, 200_000),
            partition_ppm: level(30_000, 300_000),
            step_ppm: level(20_000, 200_000),
            client_pause_ppm: level(20_000, 200_000),
            client_step_ppm: level(20_000, 200_000),
            overload_ppm: 0,
            has_storms: level(0, 1) == 1,
            has_loops: level(0, 1) == 1,
            has_full_buffers: level(1, 1) == 1,
            has_wild_clients: level(0, 1) == 1,
            has_loose_clocks: level(0, 1) == 1 && level(0, 1) == 1,
            has_epochs: level(0, 1) == 1,
            silent: 0,
        }
    }
}

const HALF: u64 = 500_000;

/// How clients choose the version of a replacement: by the rule, or with one mistake.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dating {
    Right,
    /// The version has the time of the write instead of the read.
    FromWrite,
    /// The version of a refresh has the time of the read, without backdating.
    NotBackdated,
    /// An expire is dated like a refresh.
    ExpireAsLoad,
    /// The extension of a marker is dated like a refresh.
    MarkerAsLoad,
}

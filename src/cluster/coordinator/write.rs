//! A quorum write.
//!
//! The first round sends the record with a new version to all replicas and succeeds with W times
//! `Applied`. `Superseded` is no acknowledgement yet: the newer version may be that of an earlier,
//! acknowledged write by a client whose clock is ahead, and this write would be lost although it is
//! the last.
//!
//! The second round takes the answers of N − W + 1 replicas, so at least one of them has each
//! acknowledged write, and generates a version above all answers. Now `Superseded` can only mean a
//! concurrent write and counts as an acknowledgement. The round begins when the first round can no
//! longer succeed, or after a third of the timeout.
//!
//! `Forgot` is never an acknowledgement, since a floor says nothing about this key. The new version
//! is only drawn above a floor if there are not W replicas without one: after a restart, floors are
//! ahead of the clock by the maximum drift, and a version above them makes other clients wait. If a
//! floor rises during the second round, because of a clear or of a replica that forgot a newer
//! write, there is another round.
//!
//! A set or delete starts a further round only in its turn among those of its key (`order.rs`).
//!
//! A loaded value is written in one round with the version of its lease. If replicas refuse it, it
//! is not stored, and silent nodes are waited for until a third of the timeout. A clear is a write
//! of a namespace's floor to all nodes.
//!
//! A clear, or the delete of a tag marker, never succeeds with a version that is much older than
//! the longest timeout, as it could after a stall of the client. It takes another round instead;
//! `renewal.rs` needs that. Other deletes do not, since that round would remove later writes.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use super::event::{Action, Cause, Error, LoadLease, Missing, Outcome, Purpose, QuorumError};
use super::exchange::{Correlation, Event, Exchange};
use crate::cluster::rules::Rule;
use crate::cluster::wire::{Reply, Request, Version};
use crate::index::{gather, sort_few};
use crate::time::Instant;

#[derive(Debug)]
pub(super) struct Write {
    pub(super) subject: Subject,
    version: Version,
    /// The time that the load took. The record lives longer than its TTL by this, because its
    /// version is older.
    age: Duration,
    replicas: Vec<WriteReplica>,
    needed: usize,
    /// With this many answers, every acknowledged write is known to one of the replicas.
    overlap: usize,
    round: u8,
    rounds_max: u8,
    /// Whether the clock was reset and the first round started again.
    has_restarted: bool,
    standing: Standing,
    /// How many later clears of its key are running.
    pub(super) later_clears: u32,
    removed: bool,
    is_done: bool,
}

/// Where a write stands among those of its client for the same key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Standing {
    Newest,
    /// It is the newest and needs a further round. Earlier ones may start theirs first.
    Ready,
    /// A later one has begun.
    Replaced,
    /// It needs another version, and waits for its turn or for a later write to succeed. If it has
    /// the answers for a further round, this version would do for that round.
    Waiting(Option<Version>),
    /// It is its turn: the next event starts its further round.
    Due {
        is_newest: bool,
    },
    /// A later one has succeeded with this version. This delete only waits for its own result.
    Overwritten(Version),
}

#[derive(Debug)]
pub(super) enum Subject {
    /// A value; `None` for a delete.
    Record { key: Vec<u8>, value: Option<Vec<u8>>, flags: u32, ttl: Duration },
    /// The floor of a namespace.
    Floor { namespace: Vec<u8> },
}

impl Subject {
    fn may_remove_marker(&self) -> bool {
        match self {
            Self::Record { key, value, .. } => value.is_none() && is_marker(key),
            Self::Floor { .. } => true,
        }
    }

    /// Drops the client's own near copies below `version`, since no node pushes its writes to it.
    pub(super) fn invalidate_copies(&self, exchange: &mut Exchange, version: Version) {
        let now = exchange.now.instant;
        match self {
            Self::Record { key, .. } => exchange.near.write(now, key, version),
            Self::Floor { namespace } => exchange.near.clear(now, namespace, version),
        }
    }
}

impl Write {
    pub(super) fn new(exchange: &Exchange, replicas: Vec<u32>, subject: Subject) -> Self {
        let total = replicas.len();
        let quorum = exchange.config.quorum;
        let write = quorum.write as usize;
        let missing = (quorum.replicas - quorum.write) as usize;
        let is_floor = matches!(subject, Subject::Floor { .. });
        let reaches_all = is_floor && exchange.config.rules.holds(Rule::ClearAllNodes);
        let replica =
            |node| WriteReplica { node, state: WriteState::Waiting, at: exchange.now.instant };
        Self {
            subject,
            version: Version::ZERO,
            age: Duration::ZERO,
            replicas: replicas.into_iter().map(replica).collect(),
            needed: if reaches_all { total - missing } else { write },
            overlap: total - write + 1,
            round: 1,
            rounds_max: ROUNDS_MAX,
            has_restarted: false,
            standing: Standing::Newest,
            later_clears: 0,
            removed: false,
            is_done: false,
        }
    }

    /// Turns this into the write of a loaded value: one round, with `version`.
    pub(super) fn into_fill(mut self, version: Version) -> Self {
        self.version = version;
        self.rounds_max = 1;
        self
    }

    pub(super) const fn is_fill(&self) -> bool {
        self.rounds_max == 1
    }

    /// Records that a later write of this client has begun.
    pub(super) fn replace(&mut self) {
        if self.standing == Standing::Newest {
            self.standing = Standing::Replaced;
        }
    }

    /// Whether it has the answers for a further round, and no running clear has replaced it.
    pub(super) const fn wants_round(&self) -> bool {
        matches!(self.standing, Standing::Ready | Standing::Waiting(Some(_)))
            && self.later_clears == 0
    }

    /// Lets the next event start its further round.
    pub(super) const fn grant_round(&mut self, is_newest: bool) {
        self.standing = Standing::Due { is_newest };
    }

    /// Records that a later write has succeeded. Returns its own outcome, if that is known.
    pub(super) fn overwrite(&mut self, version: Version) -> Option<Outcome> {
        self.standing = Standing::Overwritten(version);
        let is_delete = matches!(self.subject, Subject::Record { value: None, .. });
        let answers = self.replicas.iter().filter(|it| it.state != WriteState::Waiting).count();
        // Over HTTP, the answers to the later write can overtake those that report the removal.
        let lacks_answers = self.has_begun() && answers < self.needed;
        let may_have_removed = is_delete && !self.removed && lacks_answers;
        (!may_have_removed).then(|| self.succeed_with(version))
    }

    pub(super) fn has_begun(&self) -> bool {
        self.version != Version::ZERO
    }

    /// Returns the version that W replicas have to reach, if it leaves that to a later write.
    pub(super) const fn awaited(&self) -> Option<Version> {
        if let Standing::Waiting(version) = self.standing { version } else { None }
    }

    /// Returns its version, if W replicas have answered that they have it or a higher one.
    pub(super) fn reached(&self, exchange: &Exchange) -> Option<Version> {
        let has_reached = |replica: &&WriteReplica| {
            matches!(replica.state, WriteState::Applied | WriteState::Superseded(_))
        };
        let is_reached = self.replicas.iter().filter(has_reached).count() >= self.needed;
        (is_reached && !self.is_overdue_removal(exchange)).then_some(self.version)
    }

    /// Ends it, since a quorum has this version or a higher one.
    const fn succeed_with(&mut self, version: Version) -> Outcome {
        self.is_done = true;
        Outcome::Stored { version, rounds: self.round, removed: self.removed }
    }

    pub(super) fn into_action(self) -> Action {
        let is_fill = self.is_fill();
        match self.subject {
            Subject::Floor { namespace } => Action::Clear { namespace },
            Subject::Record { key, value: None, .. } => Action::Delete { key },
            Subject::Record { key, value: Some(value), flags, ttl } if is_fill => {
                Action::Fill { ticket: LoadLease { key, version: self.version }, value, flags, ttl }
            }
            Subject::Record { key, value: Some(value), flags, ttl } => {
                Action::Put { key, value, flags, ttl }
            }
        }
    }

    pub(super) fn handle(&mut self, exchange: &mut Exchange, event: Event) -> Option<Outcome> {
        match event {
            Event::Start => self.start(exchange),
            Event::Answer(to, result) => {
                // In a later round, the record is already removed.
                self.removed |= matches!(result, Ok(Reply::Removed));
                if to.tag != self.tag() {
                    return None;
                }
                self.record_answer(exchange, to.index as usize, &result);
            }
            Event::Wake => self.send_early(exchange),
        }
        if self.is_done { None } else { self.judge(exchange) }
    }

    fn start(&mut self, exchange: &mut Exchange) {
        if self.standing == Standing::Replaced {
            self.standing = Standing::Waiting(None);
            return;
        }
        let is_fill = self.is_fill();
        if !is_fill || !exchange.config.rules.holds(Rule::FillBeforeLoad) {
            self.version = exchange.tick();
        }
        if is_fill && let Subject::Record { ttl, .. } = self.subject {
            // The version was drawn before the load, but the TTL starts now.
            let age_ms = exchange.wall_ms().saturating_sub(self.version.ms());
            let room = exchange.limits.ttl.saturating_sub(ttl);
            self.age = Duration::from_millis(age_ms).min(room);
        }
        self.send_all(exchange);
    }

    fn record_answer(
        &mut self,
        exchange: &mut Exchange,
        replica: usize,
        result: &Result<Reply, Cause>,
    ) {
        self.replicas[replica].at = exchange.now.instant;
        self.replicas[replica].state = match *result {
            Ok(Reply::Applied | Reply::Removed) => WriteState::Applied,
            // A clock is or was wrong: no write was acknowledged with such a version.
            Ok(Reply::Superseded { version } | Reply::Forgot { floor: version })
                if exchange.is_ahead(version) =>
            {
                WriteState::Failed(Cause::Clock)
            }
            Ok(Reply::Superseded { version }) => WriteState::Superseded(version),
            Ok(Reply::Forgot { floor }) => WriteState::Forgot(floor),
            Ok(Reply::Clock { wall_ms }) => self.early(exchange, wall_ms),
            Ok(_) => WriteState::Failed(Cause::Refused),
            Err(cause) => WriteState::Failed(cause),
        };
        let has_failed = matches!(self.replicas[replica].state, WriteState::Failed(_));
        if has_failed && !self.is_done && matches!(result, Ok(Reply::Clock { .. })) {
            self.restart(exchange);
        }
    }

    /// Sends the write again to replicas whose clocks have caught up with its version.
    fn send_early(&mut self, exchange: &mut Exchange) {
        for replica in 0..self.replicas.len() {
            if let WriteState::Early(at) = self.replicas[replica].state
                && at <= exchange.now.instant
            {
                self.send(exchange, replica);
            }
        }
    }

    /// Returns when to handle [`Event::Wake`].
    pub(super) fn next_wake(&self, exchange: &Exchange) -> Option<Instant> {
        let patience = exchange.at_fraction(self.patience());
        let patience = (!self.is_done && patience > exchange.now.instant).then_some(patience);
        let early = |replica: &WriteReplica| {
            if let WriteState::Early(at) = replica.state { Some(at) } else { None }
        };
        self.replicas.iter().filter_map(early).chain(patience).min()
    }

    /// Returns the outcome of a write at its deadline.
    pub(super) fn expire(&mut self, exchange: &Exchange) -> Outcome {
        if let Standing::Overwritten(version) = self.standing {
            return self.succeed_with(version);
        }
        self.is_done = true;
        self.failure(exchange)
    }

    /// After a successful write, stores hints for the replicas that missed it.
    pub(super) fn leave_hints(&self, exchange: &mut Exchange) {
        if matches!(self.standing, Standing::Overwritten(_)) {
            return;
        }
        let mut missed = None;
        for &WriteReplica { node, state, .. } in &self.replicas {
            if let WriteState::Waiting | WriteState::Early(_) | WriteState::Failed(_) = state {
                let missed = missed.get_or_insert_with(|| Arc::new(self.message()));
                let wall_ms = exchange.wall_ms();
                exchange.nodes[node as usize].hints.push(wall_ms, Arc::clone(missed));
                exchange.stats.hints += 1;
            }
        }
    }

    fn judge(&mut self, exchange: &mut Exchange) -> Option<Outcome> {
        match self.standing {
            Standing::Overwritten(version) => return self.overwrite(version),
            Standing::Due { is_newest } => {
                self.standing = if is_newest { Standing::Newest } else { Standing::Replaced };
                self.start_round(exchange);
            }
            Standing::Newest | Standing::Ready | Standing::Replaced | Standing::Waiting(_) => {}
        }
        self.dial(exchange);
        let outcome = self.advance(exchange)?;
        self.is_done = true;
        Some(outcome)
    }

    /// Evaluates the answers, and may start another round. Returns the outcome once there is one.
    fn advance(&mut self, exchange: &mut Exchange) -> Option<Outcome> {
        let rules = exchange.config.rules;
        let counts_superseded = self.round > 1 || !rules.holds(Rule::SupersededNoAck);
        // Counts replicas, not answers, so that repeated answers cannot make a quorum.
        let mut tally = AckCount::default();
        for replica in &self.replicas {
            match replica.state {
                WriteState::Applied => tally.applied += 1,
                WriteState::Superseded(_) => tally.superseded += 1,
                WriteState::Forgot(_) => tally.forgot += 1,
                WriteState::Waiting | WriteState::Early(_) => tally.open += 1,
                WriteState::Failed(_) => {}
            }
        }
        let forgot_acks = if rules.holds(Rule::ForgotNoAck) { 0 } else { tally.forgot };
        let superseded_acks = if counts_superseded { tally.superseded } else { 0 };
        let acks = tally.applied + superseded_acks + forgot_acks;
        if acks >= self.needed && self.is_overdue_removal(exchange) {
            if self.round == self.rounds_max {
                return Some(self.failure(exchange));
            }
            exchange.wants_time = true;
            return self.ask_for_round(exchange);
        }
        if acks >= self.needed {
            return Some(self.succeed_with(self.version));
        }
        if matches!(self.standing, Standing::Waiting(_)) {
            return None;
        }
        let is_reachable = acks + tally.open >= self.needed;
        let may_wait = is_reachable && !exchange.is_past(self.patience());
        if self.round == self.rounds_max || self.round > 1 && tally.forgot == 0 {
            // The key has a newer version, or may have one.
            let is_refused = self.is_fill() && tally.superseded + tally.forgot > 0;
            return match (is_reachable, is_refused) {
                (false, false) => Some(self.failure(exchange)),
                (true, _) if may_wait || !is_refused => None,
                _ => Some(Outcome::NotStored),
            };
        }
        if may_wait {
            return None;
        }
        self.try_next_round(exchange, tally)
    }

    /// Starts another round, if the answers include every acknowledged write.
    fn try_next_round(&mut self, exchange: &mut Exchange, tally: AckCount) -> Option<Outcome> {
        let exact = tally.applied + tally.superseded;
        let open = if exchange.is_past(self.patience()) { 0 } else { tally.open };
        // Floors are only observed if the acknowledgements or the N − W + 1 answers would not be
        // sufficient without them. A node that has not answered may have the highest floor, so it
        // is not expected to acknowledge once floors are needed.
        let needs_floors = exact + open < self.needed;
        let for_acks = self.needed.saturating_sub(exact);
        let for_overlap = self.overlap.saturating_sub(exact);
        let floors = if needs_floors { for_acks.max(for_overlap) } else { 0 };
        if exact + floors.min(tally.forgot) < self.overlap || floors > tally.forgot {
            let may_come = tally.open > 0;
            return (!may_come).then(|| self.failure(exchange));
        }
        let mut observed = gather(self.replicas.iter().filter_map(WriteReplica::floor));
        sort_few(&mut observed, |&version| version);
        observed.truncate(floors);
        for version in observed {
            exchange.clock.observe(version);
        }
        self.ask_for_round(exchange)
    }

    /// Whether this removes a marker with a version that is too old for a replica that took it.
    fn is_overdue_removal(&self, exchange: &Exchange) -> bool {
        if !self.subject.may_remove_marker() {
            return false;
        }
        let latest_ms = exchange.clock.latest_ms(exchange.now);
        let age_ms = latest_ms.saturating_sub(self.version.ms() + REMOVAL_SPARE_MS);
        self.replicas.iter().any(|replica| {
            let allowed = exchange.nodes[replica.node as usize].allowed;
            matches!(replica.state, WriteState::Applied | WriteState::Superseded(_))
                && allowed.is_some_and(|allowed| Duration::from_millis(age_ms) > allowed.op)
        })
    }

    /// A clear starts its further round immediately. A set or delete waits for its turn.
    fn ask_for_round(&mut self, exchange: &mut Exchange) -> Option<Outcome> {
        if matches!(self.subject, Subject::Floor { .. }) {
            self.start_round(exchange);
            return self.judge(exchange);
        }
        if self.standing == Standing::Newest {
            self.standing = Standing::Ready;
        } else if self.standing == Standing::Replaced {
            self.standing = Standing::Waiting(Some(exchange.tick()));
        }
        None
    }

    fn start_round(&mut self, exchange: &mut Exchange) {
        exchange.stats.second_rounds += 1;
        self.round += 1;
        self.version = exchange.tick();
        self.send_all(exchange);
    }

    /// Requests new connections if there is no quorum without them, or only with a replica that is
    /// late and may hang.
    fn dial(&mut self, exchange: &mut Exchange) {
        let (mut left, mut waiting) = (0, 0);
        for replica in &self.replicas {
            left += usize::from(!matches!(replica.state, WriteState::Failed(_)));
            waiting += usize::from(replica.state == WriteState::Waiting);
        }
        let reconnect = if left < self.needed {
            Exchange::dial
        } else if left - waiting < self.needed && exchange.is_past(self.patience()) {
            Exchange::end_long_pause
        } else {
            return;
        };
        for replica in 0..self.replicas.len() {
            let WriteReplica { node, state, .. } = self.replicas[replica];
            if state == WriteState::Failed(Cause::Down) && reconnect(exchange, node) {
                self.send(exchange, replica);
            }
        }
    }

    /// Returns the state of a replica whose clock is behind the version: the write is sent again
    /// later if there is enough time.
    fn early(&self, exchange: &Exchange, wall_ms: u64) -> WriteState {
        let latest_ms = wall_ms.saturating_add(exchange.limits.drift_ms);
        let ahead_ms = self.version.ms().saturating_sub(latest_ms);
        let at = exchange.now.instant + Duration::from_millis(ahead_ms + 1);
        if at < exchange.at_fraction((1, 1)) {
            WriteState::Early(at)
        } else {
            WriteState::Failed(Cause::Clock)
        }
    }

    /// Resets the clock by the refusals and starts the first round again, once. Does nothing if a
    /// quorum is possible without the nodes that refused, since then their clocks are wrong.
    /// Replicas that have applied the write keep it, so it may take effect twice.
    fn restart(&mut self, exchange: &mut Exchange) {
        let is_refusal =
            |replica: &&WriteReplica| replica.state == WriteState::Failed(Cause::Clock);
        let refusals = self.replicas.iter().filter(is_refusal).count();
        if refusals + self.needed <= self.replicas.len() {
            return;
        }
        exchange.reset_clock();
        if self.standing == Standing::Replaced {
            self.standing = Standing::Waiting(None);
        }
        if self.has_restarted || self.is_fill() || self.standing != Standing::Newest {
            return;
        }
        let version = exchange.tick();
        if version < self.version {
            self.has_restarted = true;
            self.round = 1;
            self.version = version;
            self.send_all(exchange);
        }
    }

    fn send_all(&mut self, exchange: &mut Exchange) {
        self.subject.invalidate_copies(exchange, self.version);
        for replica in 0..self.replicas.len() {
            self.send(exchange, replica);
        }
    }

    fn send(&mut self, exchange: &mut Exchange, replica: usize) {
        if self.standing != Standing::Newest && exchange.clock.is_reset_since(self.version) {
            // A later write may have a lower version, and sending this one again would undo it.
            self.replicas[replica].state = WriteState::Failed(Cause::Clock);
            if self.standing == Standing::Replaced {
                self.standing = Standing::Waiting(None);
            }
            return;
        }
        let to = Correlation { index: replica as u32, tag: self.tag() };
        let message = self.message();
        let result = exchange.send(self.replicas[replica].node, to, Purpose::Write, message);
        self.replicas[replica].state =
            result.map_or_else(WriteState::Failed, |()| WriteState::Waiting);
    }

    /// Returns the request of this round.
    fn message(&self) -> Request {
        let version = self.version;
        match &self.subject {
            Subject::Floor { namespace } => {
                Request::Clear { namespace: namespace.clone(), version }
            }
            Subject::Record { key, value, flags, ttl } => Request::Put {
                key: key.clone(),
                version,
                expires_at_ms: version.ms() + (*ttl + self.age).as_millis() as u64,
                flags: *flags,
                value: value.clone(),
            },
        }
    }

    /// Returns the fraction of the timeout after which silent nodes are no longer waited for: a
    /// third in the first round, then a half, three fifths and so on.
    fn patience(&self) -> (u32, u32) {
        (u32::from(self.round), u32::from(self.round) + 2)
    }

    /// Returns the tag of this round. After a restart the tags differ.
    const fn tag(&self) -> u8 {
        self.round + if self.has_restarted { ROUNDS_MAX } else { 0 }
    }

    fn failure(&self, exchange: &Exchange) -> Outcome {
        let is_ack = |state| {
            state == WriteState::Applied
                || (self.round > 1 && matches!(state, WriteState::Superseded(_)))
        };
        let received = self.replicas.iter().filter(|replica| is_ack(replica.state)).count() as u32;
        let failed = self.replicas.iter().filter(|replica| !is_ack(replica.state));
        let (begun, now) = (exchange.current.started.instant, exchange.now.instant);
        let missing = |replica: &WriteReplica| {
            let at = if replica.state == WriteState::Waiting { now } else { replica.at };
            let elapsed = at.saturating_since(begun);
            Missing { node: replica.node, cause: replica.cause(exchange), elapsed }
        };
        let causes = gather(failed.map(missing));
        let required = self.needed as u32;
        Outcome::Failed(Error::Quorum(QuorumError { is_write: true, required, received, causes }))
    }
}

/// Whether `key` is the marker of a tag, of a namespace or of all tags, after any reserved prefix.
/// docs/internals/stored-formats.md lists these names.
pub(super) fn is_marker(key: &[u8]) -> bool {
    const STEM: &[u8] = "\u{ffff}tidecache:".as_bytes();
    let mut parts = key.windows(STEM.len() + 1);
    parts.any(|part| matches!(part, [stem @ .., b't' | b'n' | b'*'] if stem == STEM))
}

/// After this many rounds that floors have refused, the write fails.
const ROUNDS_MAX: u8 = 8;

/// How much older than the longest timeout the version of a removal may be. It covers the error of
/// corrected time on the slowest connection, which is half the longest wait for a greeting.
pub(super) const REMOVAL_SPARE_MS: u64 = 2_000;

/// The numbers of replicas by [`WriteState`].
#[derive(Debug, Clone, Copy, Default)]
struct AckCount {
    applied: usize,
    superseded: usize,
    forgot: usize,
    /// There is no answer yet.
    open: usize,
}

/// The state of one replica in a write.
#[derive(Debug)]
struct WriteReplica {
    node: u32,
    state: WriteState,
    at: Instant,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WriteState {
    /// No answer yet.
    Waiting,
    /// The version is ahead of the replica's clock. The write is sent again at this time.
    Early(Instant),
    Applied,
    /// The replica has this newer version.
    Superseded(Version),
    /// The replica only has this floor, which is not below the version.
    Forgot(Version),
    Failed(Cause),
}

impl WriteReplica {
    const fn floor(&self) -> Option<Version> {
        if let WriteState::Forgot(floor) = self.state { Some(floor) } else { None }
    }

    fn cause(&self, exchange: &Exchange) -> Cause {
        match self.state {
            WriteState::Failed(cause) => cause,
            WriteState::Early(_) => Cause::Clock,
            WriteState::Superseded(_) | WriteState::Forgot(_) => Cause::Conflict,
            WriteState::Waiting | WriteState::Applied => exchange.why_missing(self.node),
        }
    }
}

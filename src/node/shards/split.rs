//! Splits the commands of a connection by shard.
//!
//! A command with one key is forwarded as it is. One with several keys becomes one command for each
//! shard, and one without keys goes to all shards; `merge.rs` merges their replies. Commands for
//! the thread's own shard run at once, in their order among the commands that the session answers
//! itself.

use super::peers::Shards;
use super::worker::Worker;
use crate::cluster::engine::wall_ms;
use crate::cluster::session::{
    CommandContext, CommandInterceptor, Host, Intercepted, RemoteSession, Replies,
};
use crate::cluster::wire::limits::FRAME_BYTES_MAX;
use crate::cluster::wire::{Access, Command, Encoder, Frame, Merge, Protocol, Target, Words};

/// The commands that were taken out of one batch.
pub(crate) struct CommandSplitter<'a> {
    pub(crate) shards: &'a Shards<Worker>,
    /// The session at the first of these commands, and at the current one.
    pub(crate) first: RemoteSession,
    now: RemoteSession,
    /// The replies to expect from shards, in the order of the commands.
    pub(crate) pending: Vec<PendingReply>,
    /// The commands for each shard.
    pub(crate) requests: Vec<Vec<u8>>,
    /// Replies of the own shard to commands for several shards.
    pub(crate) own: Replies,
}

/// A reply that shards will give.
pub(crate) struct PendingReply {
    /// Its position in the session's own replies.
    pub(crate) at: usize,
    pub(crate) protocol: Protocol,
    pub(crate) source: ReplySource,
}

/// Where a reply comes from.
pub(crate) enum ReplySource {
    /// The next reply of this shard.
    Shard(u8),
    /// The next reply of each shard whose bit is set, merged.
    Joined(Box<(u64, MergeRule)>),
}

/// How replies of several shards become one.
pub(crate) enum MergeRule {
    /// The sum.
    Count,
    /// `OK`, if all are.
    Done,
    /// `OK`, or the newest version that a shard has reported.
    Clear,
    /// Values in the order of their keys; the shard of each key.
    Values(Vec<u8>),
    /// All elements.
    Keys,
    /// `INFO` with these sections.
    Info(u8),
    /// The lines of `CLIENT LIST`.
    Names,
}

impl MergeRule {
    /// Returns the rule for a command; `None` if one shard or the session answers it.
    fn of(merge: Merge<'_>) -> Option<Self> {
        Some(match merge {
            Merge::None => return None,
            Merge::Sum => Self::Count,
            Merge::Ok => Self::Done,
            Merge::Clear => Self::Clear,
            Merge::Values => Self::Values(Vec::new()),
            Merge::Concat => Self::Keys,
            Merge::Info(sections) => Self::Info(Host::sections(sections)),
            Merge::Lines => Self::Names,
        })
    }
}

impl<'a> CommandSplitter<'a> {
    pub(crate) fn of(shards: &'a Shards<Worker>, session: u64) -> Self {
        let (pending, requests, own) = (Vec::new(), Vec::new(), Replies::default());
        let remote = RemoteSession { session, protocol: Protocol::Resp2 };
        Self { shards, first: remote, now: remote, pending, requests, own }
    }

    /// Forwards a whole command to shard `to`, unless that is the own one.
    fn forward(&mut self, to: usize, frame: Frame<'_>, out: &[u8]) -> Intercepted {
        if to == self.shards.place.at {
            return Intercepted::No;
        }
        frame.append_to(self.commands_for(to));
        self.expect(ReplySource::Shard(to as u8), out);
        Intercepted::Yes
    }

    fn commands_for(&mut self, to: usize) -> &mut Vec<u8> {
        if self.requests.is_empty() {
            self.requests.resize_with(self.shards.senders.len(), Vec::new);
        }
        let commands = &mut self.requests[to];
        if commands.capacity() == 0 {
            // Avoids reallocation for most pipelines.
            commands.reserve(512);
        }
        commands
    }

    /// Sends each shard a command with its keys. The keys are every `step`th word.
    fn split(
        &mut self,
        (host, context, out): (&mut Host, &CommandContext<'_>, &[u8]),
        (words, step): (Words<'_>, usize),
        mut rule: MergeRule,
    ) -> Intercepted {
        let keys = words.iter().step_by(step);
        let routes: Vec<u8> = keys.map(|key| self.shards.place.of_key(key) as u8).collect();
        let first = routes.first().copied().unwrap_or_default();
        if routes.iter().all(|&to| to == first) {
            return self.forward(first.into(), context.frame, out);
        }
        let name = context.frame.words().ok().and_then(|words| words.get(0)).unwrap_or_default();
        let mut shards = 0;
        for to in 0..self.shards.senders.len() {
            let count = routes.iter().filter(|&&route| usize::from(route) == to).count();
            if count == 0 {
                continue;
            }
            shards |= 1 << to;
            let mut command = Vec::new();
            let mut encoder = Encoder::new(&mut command, Protocol::Resp3);
            encoder.array(1 + count * step);
            encoder.bulk(name);
            for (at, word) in words.iter().enumerate() {
                if usize::from(routes[at / step]) == to {
                    encoder.bulk(word);
                }
            }
            self.send(host, to, &command);
        }
        if let MergeRule::Values(order) = &mut rule {
            *order = routes;
        }
        self.expect_merged(shards, rule, out)
    }

    /// Sends a whole command to every shard.
    fn broadcast(
        &mut self,
        host: &mut Host,
        context: &CommandContext<'_>,
        rule: MergeRule,
        out: &[u8],
    ) -> Intercepted {
        let mut command = Vec::new();
        context.frame.append_to(&mut command);
        for to in 0..self.shards.senders.len() {
            self.send(host, to, &command);
        }
        self.expect_merged(u64::MAX >> (64 - self.shards.senders.len()), rule, out)
    }

    fn send(&mut self, host: &mut Host, to: usize, command: &[u8]) {
        if to != self.shards.place.at {
            return self.commands_for(to).extend_from_slice(command);
        }
        let mut executor = self.shards.executor.borrow_mut();
        self.own.append(executor.receive(host, &mut self.now, wall_ms(), &mut &*command, 1));
    }

    fn expect_merged(&mut self, shards: u64, rule: MergeRule, out: &[u8]) -> Intercepted {
        self.expect(ReplySource::Joined(Box::new((shards, rule))), out);
        // The session counts only its own replies towards the limit.
        if self.own.bytes() > FRAME_BYTES_MAX { Intercepted::Last } else { Intercepted::Yes }
    }

    fn expect(&mut self, source: ReplySource, out: &[u8]) {
        if self.pending.capacity() == 0 {
            self.pending.reserve(16);
        }
        self.pending.push(PendingReply { at: out.len(), protocol: self.now.protocol, source });
    }

    /// Switches the protocol version for the following replies.
    fn set_protocol(&mut self, protocol: Protocol) {
        if self.now.protocol == protocol {
            return;
        }
        self.now.protocol = protocol;
        if self.pending.is_empty() {
            self.first = self.now;
            return;
        }
        let version: &[u8] = if protocol == Protocol::Resp3 { b"3" } else { b"2" };
        for to in (0..self.shards.senders.len()).filter(|&to| to != self.shards.place.at) {
            Encoder::new(self.commands_for(to), protocol).command(&[b"HELLO", version]);
        }
    }
}

impl CommandInterceptor for CommandSplitter<'_> {
    fn take(
        &mut self,
        host: &mut Host,
        context: &CommandContext<'_>,
        out: &mut Vec<u8>,
    ) -> Intercepted {
        self.set_protocol(context.protocol);
        let (command, place) = (&context.command, self.shards.place);
        let is_refused = matches!(command, Command::Engine(_))
            || !context.has_greeted && matches!(command, Command::Request(_));
        if is_refused {
            return Intercepted::No;
        }
        let Access { target, merge, .. } = command.access();
        if let Target::Key(key) = target {
            return self.forward(place.of_key(key), context.frame, out);
        }
        match (target, MergeRule::of(merge)) {
            (Target::Keys(words, step), Some(rule)) => {
                self.split((host, context, out), (words, step), rule)
            }
            (_, Some(rule)) => self.broadcast(host, context, rule, out),
            (Target::Pattern(scan), None) => {
                self.forward(place.of_cursor(scan.cursor), context.frame, out)
            }
            (_, None) => Intercepted::No,
        }
    }
}

//! Splits a batch of commands by shard, and merges the replies in the order of the commands.
//!
//! A command with one key is forwarded as it is. One with several keys becomes one command for each
//! shard, and one without keys goes to all shards. Commands for the thread's own shard run at once,
//! in their order among the commands that the session answers itself.

use super::worker::{ShardRequest, ShardResponse, ShardResponses, Shards, ThreadMessage, Worker};
use crate::cluster::engine::wall_ms;
use crate::cluster::session::{
    Collector, CommandContext, CommandInterceptor, Host, HostTotals, Intercepted, OpenTransaction,
    RemoteSession, Replies, Session, SessionStatus,
};
use crate::cluster::wire::limits::{FRAME_BYTES_MAX, VALUE_BYTES_MAX, VALUES_BYTES_MAX};
use crate::cluster::wire::{Access, Command, Encoder, Frame, Merge, Protocol, Target, Words};

/// The commands that were taken out of one batch.
struct CommandSplitter<'a> {
    shards: &'a Shards,
    /// The session's state at the first of these commands and at the current command.
    first: RemoteSession,
    now: RemoteSession,
    /// The replies to expect from shards, in the order of the commands.
    pending: Vec<PendingReply>,
    /// The commands for each shard.
    requests: Vec<Vec<u8>>,
    /// Replies of the own shard to commands for several shards.
    own: Replies,
}

/// A reply that is expected from one or more shards.
struct PendingReply {
    /// Its position in the session's own replies.
    at: usize,
    protocol: Protocol,
    source: ReplySource,
}

impl PendingReply {
    fn is_ready(&self, shards: &[ShardReplies]) -> bool {
        match &self.source {
            ReplySource::Shard(at) => !shards[usize::from(*at)].replies.is_empty(),
            ReplySource::Joined(joined) => {
                let mut needed = (0..).zip(shards).filter(|(at, _)| joined.0 >> at & 1 == 1);
                needed.all(|(_, shard)| !shard.replies.is_empty())
            }
        }
    }

    fn write(&self, worker: &Worker, shards: &mut [ShardReplies], out: &mut Vec<u8>) {
        let (sources, rule) = match &self.source {
            ReplySource::Shard(at) => {
                return out.extend_from_slice(shards[usize::from(*at)].replies.take());
            }
            ReplySource::Joined(joined) => &**joined,
        };
        let mut replies: Vec<&[u8]> = vec![&[]; shards.len()];
        for (at, shard) in shards.iter_mut().enumerate().filter(|(at, _)| sources >> at & 1 == 1) {
            replies[at] = shard.replies.take();
        }
        let present = || replies.iter().filter(|reply| !reply.is_empty());
        if let Some(error) = present().find(|reply| matches!(reply[0], b'-' | b'!')) {
            return out.extend_from_slice(error);
        }
        let encoder = &mut Encoder::new(out, self.protocol);
        match rule {
            MergeRule::Count => encoder.integer(present().map(|reply| number(reply)).sum()),
            MergeRule::Done => encoder.ok(),
            MergeRule::Clear => {
                // A newer version is an array; the other replies are OK.
                let newest = present().filter(|reply| reply[0] == b'*').max();
                out.extend_from_slice(newest.copied().unwrap_or(b"+OK\r\n"));
            }
            MergeRule::Values(routes) => values(&mut replies, routes, self.protocol, out),
            MergeRule::Keys => {
                encoder.array(present().map(|reply| number(reply)).sum::<i64>() as usize);
                for mut keys in present().copied() {
                    first_line(&mut keys);
                    out.extend_from_slice(keys);
                }
            }
            MergeRule::Info(sections) => {
                let mut totals = HostTotals::default();
                present().for_each(|reply| totals.add(HostTotals::from_bytes(text(reply))));
                worker.with(|host| host.info(wall_ms(), &totals, *sections, encoder));
            }
            MergeRule::Names => {
                let lists: Vec<&[u8]> = present().map(|reply| text(reply)).collect();
                let all = lists.concat();
                let room = all.len().min(VALUE_BYTES_MAX);
                let end = all[..room].iter().rposition(|&byte| byte == b'\n');
                encoder.verbatim(*b"txt", &all[..end.map_or(0, |end| end + 1)]);
            }
        }
    }
}

/// Where a reply comes from.
enum ReplySource {
    /// The next reply of this shard.
    Shard(u8),
    /// The next reply of each shard whose bit is set, merged.
    Joined(Box<(u64, MergeRule)>),
}

/// How replies of several shards become one.
enum MergeRule {
    /// The sum.
    Count,
    /// `OK` if all replies are `OK`.
    Done,
    /// `OK`, or the newest version that a shard has reported.
    Clear,
    /// The values in the order of their keys. The vector holds the shard of each key.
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

impl CommandSplitter<'_> {
    /// Forwards a whole command to shard `to`, unless that is this thread's shard.
    fn forward(&mut self, to: usize, frame: Frame<'_>, out: &[u8]) -> Intercepted {
        if to == self.shards.place.at {
            return Intercepted::No;
        }
        frame.append_to(self.commands_for(to));
        self.expect(ReplySource::Shard(to as u8), out)
    }

    fn commands_for(&mut self, to: usize) -> &mut Vec<u8> {
        if self.requests.is_empty() {
            self.requests.resize_with(self.shards.place.hosts, Vec::new);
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
        for to in 0..self.shards.place.hosts {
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
        for to in 0..self.shards.place.hosts {
            self.send(host, to, &command);
        }
        self.expect_merged(u64::MAX >> (64 - self.shards.place.hosts), rule, out)
    }

    fn send(&mut self, host: &mut Host, to: usize, command: &[u8]) {
        if to != self.shards.place.at {
            return self.commands_for(to).extend_from_slice(command);
        }
        let mut executor = self.shards.executor.borrow_mut();
        self.own.append(executor.receive(host, &mut self.now, wall_ms(), &mut &*command, 1));
    }

    fn expect_merged(&mut self, shards: u64, rule: MergeRule, out: &[u8]) -> Intercepted {
        let taken = self.expect(ReplySource::Joined(Box::new((shards, rule))), out);
        // The session counts only its own replies towards the limit.
        if self.own.bytes() > FRAME_BYTES_MAX { Intercepted::Last } else { taken }
    }

    fn expect(&mut self, source: ReplySource, out: &[u8]) -> Intercepted {
        if self.pending.capacity() == 0 {
            self.pending.reserve(16);
        }
        self.pending.push(PendingReply { at: out.len(), protocol: self.now.protocol, source });
        if self.pending.len() < PENDING_MAX { Intercepted::Yes } else { Intercepted::Last }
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
        for to in self.shards.other_threads() {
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

/// The replies to one batch of commands.
///
/// A shard stops when its replies fill its part of a frame, and returns the remaining commands.
/// They are sent again when the earlier replies are on their way to the client. So a connection
/// holds at most two frames of replies, and one more reply from each shard.
pub(crate) struct ReplyMerger {
    /// Replies of the session itself, and how many of their bytes are written.
    own: Vec<u8>,
    own_written: usize,
    pending: Vec<PendingReply>,
    /// How many of the pending replies are written.
    written: usize,
    shards: Vec<ShardReplies>,
}

/// Replies of one shard.
#[derive(Default)]
struct ShardReplies {
    replies: Replies,
    /// Commands that are still to be sent, and their session.
    rest: Option<(RemoteSession, Vec<u8>)>,
}

impl ReplyMerger {
    /// Executes `input` and sends commands for other shards to their threads. If there are any, all
    /// replies are in the merger, else in `out`.
    pub(crate) fn receive(
        (worker, shards): (&Worker, &Shards),
        (session, transaction): (&mut Session, &mut OpenTransaction),
        responses: &ShardResponses,
        input: &mut &[u8],
        out: &mut Vec<u8>,
    ) -> (SessionStatus, Option<Box<Self>>) {
        let remote = RemoteSession { session: session.id(), protocol: Protocol::Resp2 };
        let (pending, requests, own) = Default::default();
        let mut splitter =
            CommandSplitter { shards, first: remote, now: remote, pending, requests, own };
        let start = out.len();
        let status = worker.with(|host| {
            let mut collector = Collector { transaction, inner: &mut splitter };
            session.receive_with(host, wall_ms(), input, out, &mut collector)
        });
        (status, Self::begin(splitter, responses, out, start))
    }

    /// Moves the session's own replies out of `out`, from `start` on, and sends the commands for
    /// other shards; `None` if there are none.
    fn begin(
        splitter: CommandSplitter<'_>,
        responses: &ShardResponses,
        out: &mut Vec<u8>,
        start: usize,
    ) -> Option<Box<Self>> {
        let CommandSplitter { shards: to, first, mut pending, requests, own, .. } = splitter;
        if pending.is_empty() {
            return None;
        }
        for reply in &mut pending {
            reply.at -= start;
        }
        let shards = requests.into_iter().map(|commands| ShardReplies {
            replies: Replies::default(),
            rest: (!commands.is_empty()).then_some((first, commands)),
        });
        let mut shards: Vec<_> = shards.collect();
        shards[to.place.at].replies = own;
        let own = out[start..].to_vec();
        out.truncate(start);
        let mut merger = Self { own, own_written: 0, pending, written: 0, shards };
        merger.send_requests(to, responses);
        Some(Box::new(merger))
    }

    /// Sends the remaining commands of each shard whose replies are all written.
    fn send_requests(&mut self, to: &Shards, responses: &ShardResponses) {
        for (at, shard) in self.shards.iter_mut().enumerate() {
            if shard.replies.is_empty()
                && let Some((remote, commands)) = shard.rest.take()
            {
                responses.missing.set(responses.missing.get() + 1);
                let request = ShardRequest { origin: to.place.at, remote, commands };
                to.send(at, ThreadMessage::Request(request));
            }
        }
    }

    /// Appends complete replies, up to a frame, or sends the remaining commands. Returns whether
    /// all replies are written. Must not be called while responses are missing.
    pub(crate) fn resume(
        &mut self,
        worker: &Worker,
        responses: &ShardResponses,
        out: &mut Vec<u8>,
    ) -> bool {
        for ShardResponse { shard: at, remote, replies, rest } in
            responses.received.borrow_mut().drain(..)
        {
            let shard = &mut self.shards[at];
            shard.replies.append(replies);
            shard.rest = (!rest.is_empty()).then_some((remote, rest));
        }
        let start = out.len();
        while let Some(reply) = self.pending.get(self.written) {
            let is_full = out.len() - start > FRAME_BYTES_MAX;
            if is_full || !reply.is_ready(&self.shards) {
                break;
            }
            out.extend_from_slice(&self.own[self.own_written..reply.at]);
            self.own_written = reply.at;
            reply.write(worker, &mut self.shards, out);
            self.written += 1;
        }
        if self.written == self.pending.len() {
            out.extend_from_slice(&self.own[self.own_written..]);
            return true;
        }
        if out.len() == start
            && let Some(shards) = &worker.shards
        {
            self.send_requests(shards, responses);
        }
        false
    }
}

/// Writes an array of values in the order of their keys. `routes` holds each key's shard.
fn values(replies: &mut [&[u8]], routes: &[u8], protocol: Protocol, out: &mut Vec<u8>) {
    for reply in replies.iter_mut().filter(|reply| !reply.is_empty()) {
        first_line(reply);
    }
    let each = routes.iter().map(|&at| value(&mut replies[usize::from(at)]));
    let values: Vec<&[u8]> = each.collect();
    let length: usize = values.iter().map(|value| text(value).len() + VALUE_HEADER_BYTES).sum();
    if length > VALUES_BYTES_MAX {
        return Encoder::new(out, protocol).error(TOO_LONG);
    }
    Encoder::new(out, protocol).array(values.len());
    for value in values {
        out.extend_from_slice(value);
    }
}

/// Splits off the next element of an array. Replies of shards are valid and only copied, so they
/// need no decoder.
fn value<'a>(rest: &mut &'a [u8]) -> &'a [u8] {
    let whole = *rest;
    let line = first_line(rest);
    let length = if line.starts_with(b"$-") || line.starts_with(b"_") {
        line.len()
    } else {
        line.len() + number(line) as usize + 2
    };
    let (value, behind) = whole.split_at(length);
    *rest = behind;
    value
}

/// Splits off the first line with its line break.
fn first_line<'a>(rest: &mut &'a [u8]) -> &'a [u8] {
    let end = rest.iter().position(|&byte| byte == b'\n').map_or(rest.len(), |end| end + 1);
    let (line, behind) = rest.split_at(end);
    *rest = behind;
    line
}

/// Returns the number in the first line of a reply.
fn number(reply: &[u8]) -> i64 {
    let digits = reply[1..].iter().take_while(|byte| byte.is_ascii_digit());
    digits.fold(0, |number, digit| 10 * number + i64::from(digit - b'0'))
}

/// Returns the content of a string reply.
fn text(reply: &[u8]) -> &[u8] {
    let mut rest = reply;
    first_line(&mut rest);
    &rest[..rest.len().saturating_sub(2)]
}

/// A batch ends when it expects this many replies, since each takes far more memory than a short
/// command.
const PENDING_MAX: usize = 4096;

/// The overhead that a session counts for each value.
const VALUE_HEADER_BYTES: usize = 16;

const TOO_LONG: &[u8] = b"ERR the values are longer than a reply may be, get fewer of them";

#[cfg(test)]
mod tests {
    use super::*;

    fn joined(shards: [&[u8]; 3], routes: &[u8]) -> Vec<u8> {
        let (mut shards, mut out) = (shards, Vec::new());
        values(&mut shards, routes, Protocol::Resp2, &mut out);
        out
    }

    #[test]
    fn values_are_in_the_order_of_their_keys() {
        let (first, third) = (b"*2\r\n$4\r\na\r\nb\r\n$-1\r\n", b"*2\r\n$0\r\n\r\n$1\r\nc\r\n");
        let merged = joined([first, b"", third], &[2, 0, 0, 2]);
        assert_eq!(merged, b"*4\r\n$0\r\n\r\n$4\r\na\r\nb\r\n$-1\r\n$1\r\nc\r\n");
    }

    #[test]
    fn values_that_are_too_long_together_are_refused() {
        let mut long = Vec::new();
        let mut encoder = Encoder::new(&mut long, Protocol::Resp2);
        encoder.array(1);
        encoder.bulk(&vec![0; VALUES_BYTES_MAX / 2 - VALUE_HEADER_BYTES]);
        assert_eq!(joined([&long, b"", &long], &[0, 2]).len(), 2 * long.len() - 4);
        let short = b"*1\r\n$-1\r\n";
        assert!(joined([&long, short, &long], &[0, 1, 2]).starts_with(b"-ERR the values are"));
    }
}

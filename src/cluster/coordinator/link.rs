//! The connection to one node: the messages to send, and those that wait for a reply.
//!
//! All messages of one turn of the event loop go into one frame, and replies arrive in the order of
//! the messages. If each frame is an HTTP request with its own answer, the node may open a session
//! for each. So every frame then starts with a greeting of some 40 bytes.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;

use super::{Coordinator, Input, Now};
use crate::cluster::wire::{
    self, Batch, Decoder, Frame, KnownNodes, Push, Reply, Request, WireError,
};

// How replies are matched with frames.

/// Replies arrive in the order of all messages of the connection, with pushes between them.
pub(crate) const ORDERED: u32 = 0;
/// Each frame has its own answer.
pub(crate) const ALONE: u32 = 1;
/// Each frame has its own answer; pushes arrive separately.
pub(crate) const ALONE_WITH_PUSHES: u32 = 2;

// The results of a frame with its own answer.

/// There are replies.
pub(crate) const ANSWERED: u32 = 0;
/// The client has no valid token.
pub(crate) const NO_AUTH: u32 = 1;
/// The token does not allow this.
pub(crate) const NO_PERM: u32 = 2;
/// The node is overloaded.
pub(crate) const BUSY: u32 = 3;
/// There is no valid answer.
pub(crate) const FAILED: u32 = 4;
/// The node cannot be reached.
pub(crate) const LOST: u32 = 5;
/// The answer was given up when no operation waited for it any more: the link may be silent.
pub(crate) const LATE: u32 = 6;

/// How long a node remembers the list of nodes of a client that sends single HTTP requests.
pub(crate) const KEEP_MS: u64 = 10_000;

/// A full frame with its messages.
#[derive(Debug)]
struct OutgoingFrame {
    bytes: Vec<u8>,
    sent: Vec<SentMessage>,
}

/// The state of the connection to one node, which may be closed.
#[derive(Debug, Default)]
pub(crate) struct NodeLink {
    is_up: bool,
    kind: u32,
    /// The nodes with the same address, one bit each.
    aliases: u32,
    batch: Batch,
    gathered: Vec<SentMessage>,
    full: VecDeque<OutgoingFrame>,
    full_bytes: usize,
    /// The greeting at the start of each frame, if frames have their own answers.
    greeting: Option<Request>,
    awaited: Awaited,
    /// Frames without an answer, by their numbers, if frames have their own answers.
    unanswered: Vec<(u32, Vec<SentMessage>)>,
    taken: u32,
}

impl NodeLink {
    /// Returns a closed connection.
    pub(crate) fn new() -> Self {
        Self::default()
    }

    /// Records that the connection is open. `greeting` is the start of every frame, if frames have
    /// their own answers.
    pub(crate) fn connect(&mut self, kind: u32, aliases: u32, greeting: Option<Request>) {
        *self = Self { is_up: true, kind, aliases, greeting, ..Self::new() };
    }

    /// Whether the node sends pushes about changes.
    pub(crate) fn is_pushed_to(&self) -> bool {
        self.kind != ALONE
    }

    /// Adds a message to the frame of this turn. Greetings are followed by the list of nodes.
    ///
    /// # Errors
    /// There is no connection, or the message is too long; then nothing was added.
    pub(crate) fn add(
        &mut self,
        sent: SentMessage,
        message: &Request,
        known: &KnownNodes<'_>,
    ) -> Result<(), WireError> {
        if !self.is_up {
            return Err(WireError::Request);
        }
        // Caps the greetings that pile up on a silent link, since a silent port is not replaced.
        let mut last = self.awaited.sent.iter().rev().take(2 * GREETINGS_MAX);
        if sent.is_hello
            && last.len() == 2 * GREETINGS_MAX
            && last.all(|sent| sent.is_hello || sent.id == NODES)
        {
            return Ok(());
        }
        let keep_ms = if self.greeting.is_some() { known.keep_ms } else { 0 };
        let known = &KnownNodes { keep_ms, ..*known };
        let split = if sent.is_hello {
            // Prefers the link's own greeting, since the link may be unable to carry pushes.
            self.batch.greeting(self.greeting.as_ref().unwrap_or(message), known)?
        } else {
            self.start_frame(known)?;
            self.batch.request(message)?
        };
        if let Some(bytes) = split {
            self.full_bytes += bytes.len();
            self.full.push_back(OutgoingFrame { bytes, sent: mem::take(&mut self.gathered) });
            if self.greeting.is_some() && !sent.is_hello {
                // The message starts the next frame. It is written again after the greeting.
                self.batch.take();
                self.start_frame(known)?;
                let split = self.batch.request(message)?;
                debug_assert!(split.is_none(), "a frame has room for one message and a greeting");
            }
        }
        self.gathered.push(sent);
        if sent.is_hello {
            self.gathered.push(SentMessage::added(NODES));
        }
        Ok(())
    }

    /// Starts a frame that has its own answer with a greeting.
    fn start_frame(&mut self, known: &KnownNodes<'_>) -> Result<(), WireError> {
        if let Some(greeting) = self.greeting.as_ref().filter(|_| self.batch.is_empty()) {
            let split = self.batch.greeting(greeting, known)?;
            debug_assert!(split.is_none(), "it was empty");
            self.gathered.extend([NO_REQUEST, NODES].map(SentMessage::added));
        }
        Ok(())
    }

    /// Returns the number of bytes to send.
    pub(crate) fn pending_bytes(&self) -> usize {
        self.full_bytes + self.batch.len()
    }

    /// Returns the next frame to send and records its messages; `None` if there is none. A long
    /// frame waits while a megabyte is unanswered.
    pub(crate) fn take_frame(&mut self) -> Option<Vec<u8>> {
        let length = self.full.front().map_or(self.batch.len(), |frame| frame.bytes.len());
        let unanswered: usize = self.awaited.sent.iter().map(|sent| sent.ends).sum();
        if length > SHORT_BYTES && unanswered > 0 && unanswered + length > UNANSWERED_BYTES_MAX {
            return None;
        }
        let OutgoingFrame { bytes, mut sent } = match self.full.pop_front() {
            Some(frame) => {
                self.full_bytes -= frame.bytes.len();
                frame
            }
            None => {
                OutgoingFrame { bytes: self.batch.take()?, sent: mem::take(&mut self.gathered) }
            }
        };
        if let Some(last) = sent.last_mut() {
            last.ends = bytes.len();
        }
        if self.greeting.is_none() {
            self.awaited.sent.extend(sent);
        } else {
            self.unanswered.push((self.taken, sent));
            self.taken += 1;
        }
        Some(bytes)
    }

    /// Processes the bytes of a connection with ordered replies.
    pub(crate) fn receive(&mut self, reader: &mut ReplyReader<'_>, bytes: &[u8]) -> LinkReport {
        self.awaited.read(reader, self.aliases, bytes)
    }

    /// Processes the result of a frame with its own answer. Messages without a reply have failed.
    pub(crate) fn take_answer(
        &mut self,
        reader: &mut ReplyReader<'_>,
        frame: u32,
        status: u32,
        bytes: &[u8],
    ) -> LinkReport {
        let Some(at) = self.unanswered.iter().position(|(number, _)| *number == frame) else {
            return LinkReport::default();
        };
        let sent = self.unanswered.swap_remove(at).1.into();
        let (mut awaited, mut report) =
            (Awaited { sent, ..Awaited::default() }, LinkReport::default());
        match status {
            ANSWERED => report = awaited.read(reader, self.aliases, bytes),
            NO_AUTH | NO_PERM | BUSY => {
                while let Some(sent) = awaited.sent.pop_front() {
                    awaited.take(reader, sent, refusal(status), &mut report);
                }
                report.is_refused |= status != BUSY;
            }
            FAILED.. => {}
        }
        let Awaited { mut sent, greeted, .. } = awaited;
        sent.extend(greeted.map(|(hello, _)| hello));
        // An incomplete answer says nothing about the next frame, but a node that does not answer
        // the greeting is not reachable.
        report.is_broken = status == LOST || sent.iter().any(|sent| sent.is_hello);
        // If the link closes, these messages fail with it, so their operations can reconnect.
        let have_failed = status != LATE && !report.is_over();
        for sent in sent.into_iter().filter(|sent| sent.id > NODES && have_failed) {
            reader.coordinator.handle(reader.now, Input::Failed { node: reader.node, id: sent.id });
        }
        report
    }
}

/// Returns the synthetic reply that each message of a refused frame gets.
fn refusal(status: u32) -> Reply {
    match status {
        NO_AUTH => Reply::Refused { reason: wire::NO_AUTH.to_vec() },
        NO_PERM => Reply::Refused { reason: wire::NO_PERM.to_vec() },
        _ => Reply::Busy,
    }
}

/// The maximum number of unanswered bytes, except for a single longer message. The coordinator has
/// the same limit for values.
const UNANSWERED_BYTES_MAX: usize = 1 << 20;

/// After so many unanswered greetings in a row, further ones are not sent.
const GREETINGS_MAX: usize = 32;

/// Frames up to this length are sent regardless of that limit.
const SHORT_BYTES: usize = 1 << 14;

/// A message that waits for its reply.
///
/// Each greeting is followed by the client's list of nodes. If the node refuses the list, the
/// greeting counts as refused, unless the node does not know the command.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SentMessage {
    /// The id from the coordinator; [`NO_REQUEST`] if it does not wait for the reply.
    pub(crate) id: u64,
    pub(crate) is_hello: bool,
    /// The length of the frame if this is its last message, otherwise 0.
    pub(crate) ends: usize,
}

impl SentMessage {
    /// Returns a message that the link adds itself.
    const fn added(id: u64) -> Self {
        Self { id, is_hello: false, ends: 0 }
    }
}

/// The id of a greeting that was added here. Those of the coordinator are greater than 1.
const NO_REQUEST: u64 = 0;

/// The id of the list of nodes after a greeting.
const NODES: u64 = 1;

/// The state of the connection, as derived from its replies.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LinkReport {
    /// Whether the data is invalid or incomplete, so that the connection has to be closed.
    pub(crate) is_broken: bool,
    /// Whether the node refused the greeting, or has the wrong identity for this link.
    pub(crate) is_refused: bool,
    /// Whether the node has accepted the greeting.
    pub(crate) is_proven: bool,
}

/// Passes replies and pushes of one node to the coordinator.
pub(crate) struct ReplyReader<'a> {
    pub(crate) node: u32,
    pub(crate) now: Now,
    pub(crate) coordinator: &'a mut Coordinator,
}

impl LinkReport {
    /// Whether the connection has to be closed.
    pub(crate) const fn is_over(self) -> bool {
        self.is_broken || self.is_refused
    }
}

impl ReplyReader<'_> {
    fn report_reply(&mut self, sent: SentMessage, reply: Reply, report: &mut LinkReport) {
        let Self { node, now, .. } = *self;
        if sent.is_hello {
            report.is_proven = matches!(reply, Reply::Hello { .. });
            // The node or the client may still change its epoch.
            report.is_refused = !report.is_proven && !matches!(reply, Reply::Epoch { .. });
        }
        if sent.id != NO_REQUEST {
            self.coordinator.handle(now, Input::Reply { node, id: sent.id, reply });
        }
    }

    /// Passes on a push. Unknown ones, which later versions may send, are ignored.
    fn report_push(&mut self, message: Frame<'_>) {
        if let Ok(push) = Push::decode(message) {
            self.coordinator.handle(self.now, Input::Push { node: self.node, push });
        }
    }

    /// Passes on the pushes in `bytes` and ignores everything else.
    pub(crate) fn report_pushes(&mut self, mut bytes: &[u8]) {
        let mut decoder = Decoder::of_replies();
        while let Ok(Some(frame)) = decoder.decode(&mut bytes) {
            self.report_push(frame);
        }
    }
}

/// Messages whose replies arrive in their order.
#[derive(Debug, Default)]
struct Awaited {
    sent: VecDeque<SentMessage>,
    /// The reply to a greeting, held until the reply to the list of nodes arrives.
    greeted: Option<(SentMessage, Reply)>,
    decoder: Decoder,
}

impl Awaited {
    /// Decodes replies and pushes, and passes them on.
    fn read(&mut self, reader: &mut ReplyReader<'_>, aliases: u32, mut bytes: &[u8]) -> LinkReport {
        let mut report = LinkReport::default();
        while let Ok(Some(frame)) = self.decoder.decode(&mut bytes) {
            if frame.is_push() {
                reader.report_push(frame);
                continue;
            }
            let (Ok(reply), Some(&sent)) = (Reply::decode(frame), self.sent.front()) else {
                return LinkReport { is_broken: true, ..report };
            };
            let ReplyReader { node, now, .. } = *reader;
            if matches!(reply, Reply::Hello { .. })
                && !reader.coordinator.identify(now, node, aliases, Reply::identity(frame))
            {
                return LinkReport { is_refused: true, ..report };
            }
            self.sent.pop_front();
            self.take(reader, sent, reply, &mut report);
        }
        LinkReport { is_broken: self.decoder.finish().is_err(), ..report }
    }

    /// Handles the reply to a message. The reply to a greeting is passed on when the node has
    /// accepted the list of nodes.
    fn take(
        &mut self,
        reader: &mut ReplyReader<'_>,
        sent: SentMessage,
        reply: Reply,
        report: &mut LinkReport,
    ) {
        let differs = matches!(&reply, Reply::Refused { reason } if reason.starts_with(b"NODES "));
        report.is_refused |= differs;
        if sent.id == NODES {
            if let Some((sent, hello)) = self.greeted.take() {
                reader.report_reply(sent, if differs { reply } else { hello }, report);
            }
        } else if sent.is_hello && matches!(reply, Reply::Hello { .. }) {
            self.greeted = Some((sent, reply));
        } else {
            reader.report_reply(sent, reply, report);
        }
    }
}

/// A link is not public, so `tests/cluster` cannot reach it.
#[cfg(all(test, feature = "client"))]
mod tests;

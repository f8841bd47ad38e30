//! Reads the messages of a node: matches replies with requests, and passes on pushes.
//!
//! Each greeting is followed by the client's list of nodes. If the node refuses the list, the
//! greeting counts as refused, unless the node does not know the command.

use alloc::collections::VecDeque;

use crate::cluster::{Coordinator, Input, Now};
use crate::wire::{Decoder, Frame, Push, Reply};

/// A message that waits for its reply.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SentMessage {
    /// The id from the coordinator; [`NO_REQUEST`] if it does not wait for the reply.
    pub(crate) id: u64,
    pub(crate) is_hello: bool,
    /// The length of the frame if this is its last message, otherwise 0.
    pub(crate) ends: usize,
}

/// The id of a greeting that was added here. Those of the coordinator are greater than 1.
pub(crate) const NO_REQUEST: u64 = 0;

/// The id of the list of nodes after a greeting.
pub(crate) const NODES: u64 = 1;

/// What the replies say about the connection.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LinkReport {
    /// Whether the data is invalid or incomplete, so that the connection has to be closed.
    pub(crate) is_broken: bool,
    /// Whether the node refuses the greeting, or is not the one that may answer on this link.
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

/// The reply to a greeting, until that to the list of nodes arrives.
pub(crate) type PendingGreeting = Option<(SentMessage, Reply)>;

impl LinkReport {
    /// Whether the connection has to be closed.
    pub(crate) const fn is_over(self) -> bool {
        self.is_broken || self.is_refused
    }
}

impl ReplyReader<'_> {
    /// Handles the reply to a message. The reply to a greeting is passed on when the node has
    /// accepted the list of nodes.
    pub(crate) fn take(
        &mut self,
        sent: SentMessage,
        reply: Reply,
        greeted: &mut PendingGreeting,
        report: &mut LinkReport,
    ) {
        let is_unlike =
            matches!(&reply, Reply::Refused { reason } if reason.starts_with(b"NODES "));
        report.is_refused |= is_unlike;
        if sent.id == NODES {
            if let Some((sent, hello)) = greeted.take() {
                self.report_reply(sent, if is_unlike { reply } else { hello }, report);
            }
        } else if sent.is_hello && matches!(reply, Reply::Hello { .. }) {
            *greeted = Some((sent, reply));
        } else {
            self.report_reply(sent, reply, report);
        }
    }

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
    fn push(&mut self, message: Frame<'_>) {
        if let Ok(push) = Push::decode(message) {
            self.coordinator.handle(self.now, Input::Push { node: self.node, push });
        }
    }

    /// Passes on the pushes in `bytes` and ignores everything else.
    pub(crate) fn pushes(&mut self, mut bytes: &[u8]) {
        let mut decoder = Decoder::of_replies();
        while let Ok(Some(frame)) = decoder.decode(&mut bytes) {
            self.push(frame);
        }
    }
}

/// Decodes messages. The next reply belongs to the first message in `awaited`.
pub(crate) fn read_replies(
    reader: &mut ReplyReader<'_>,
    decoder: &mut Decoder,
    (awaited, greeted): (&mut VecDeque<SentMessage>, &mut PendingGreeting),
    aliases: u32,
    mut bytes: &[u8],
) -> LinkReport {
    let mut report = LinkReport::default();
    loop {
        match decoder.decode(&mut bytes) {
            Ok(Some(frame)) if frame.is_push() => reader.push(frame),
            Ok(Some(frame)) => {
                let (Ok(reply), Some(&sent)) = (Reply::decode(frame), awaited.front()) else {
                    report.is_broken = true;
                    return report;
                };
                let ReplyReader { node, now, .. } = *reader;
                if matches!(reply, Reply::Hello { .. })
                    && !reader.coordinator.identify(now, node, aliases, Reply::identity(frame))
                {
                    return LinkReport { is_refused: true, ..report };
                }
                awaited.pop_front();
                reader.take(sent, reply, greeted, &mut report);
            }
            Ok(None) => {
                report.is_broken = decoder.finish().is_err();
                return report;
            }
            Err(_) => {
                report.is_broken = true;
                return report;
            }
        }
    }
}

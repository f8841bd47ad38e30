//! One client session over any transport: bytes in, replies out.
//!
//! A session holds at most one partial command of up to a frame, one reply that did not fit the
//! last frame, and the input of the last read while replies wait to be sent. It gets no more input
//! until those are sent. `shards/batch.rs` and `engine/replies.rs` limit what else may wait.

use std::future::poll_fn;
use std::net::IpAddr;
use std::rc::Rc;
use std::task::{Context, Poll};

use tokio::task::spawn_local;

use crate::cluster::engine::wall_ms;
use crate::cluster::session::{
    Collector, CommandContext, CommandInterceptor, Host, Intercepted, NoInterceptor,
    OpenTransaction, Session, SessionStatus, Trust,
};
use crate::cluster::wire::limits::FRAME_BYTES_MAX;
use crate::cluster::wire::{Command, Encoder, EngineCommand, Protocol};
use crate::node::engine::{Engine, KeyLocks, ReplyQueue, usage};
use crate::node::shards::batch::ReplyMerger;
use crate::node::shards::worker::{Notifier, Worker};

/// The session of a TCP connection, a WebSocket or one HTTP request.
pub(crate) struct ClientSession {
    pub(crate) worker: Rc<Worker>,
    pub(crate) notifier: Rc<Notifier>,
    from: IpAddr,
    session: Session,
    pending: PendingInput,
    transaction: OpenTransaction,
    status: SessionStatus,
    /// Replies of the engine, and replies that wait behind them.
    replies: ReplyQueue,
    locks: KeyLocks,
    /// Replies to the last batch, while other threads work on it.
    merger: Option<Box<ReplyMerger>>,
}

/// Input that is not executed yet, because replies filled the frame.
#[derive(Default)]
struct PendingInput {
    /// The commands of a transaction, which come first.
    transaction: Vec<u8>,
    /// Other input, from `start` on.
    input: Vec<u8>,
    start: usize,
}

impl ClientSession {
    /// Opens a session; `None` if there are too many.
    pub(crate) fn open(
        worker: &Rc<Worker>,
        from: IpAddr,
        trust: Trust,
        protocol: Protocol,
    ) -> Option<Self> {
        let session = worker.with(|host| host.open(wall_ms(), trust, protocol))?;
        let (worker, notifier) = (Rc::clone(worker), worker.notifier(&session));
        Some(Self {
            worker,
            notifier,
            from,
            session,
            pending: PendingInput::default(),
            transaction: OpenTransaction::default(),
            status: SessionStatus::Open,
            replies: ReplyQueue::default(),
            locks: KeyLocks::default(),
            merger: None,
        })
    }

    /// Executes input until the replies fill a frame, and appends them to `out`.
    pub(crate) fn receive(&mut self, bytes: &[u8], out: &mut Vec<u8>) -> SessionStatus {
        if self.merger.is_some() {
            self.pending.input.extend_from_slice(bytes);
            self.resume(out);
            return self.status();
        }
        let PendingInput { mut transaction, input: mut held, start } =
            std::mem::take(&mut self.pending);
        let mut input = bytes;
        if start < held.len() {
            held.extend_from_slice(bytes);
            input = &held[start..];
        } else {
            held.clear();
        }
        self.session.limit_guesses(self.worker.shared.logins_left(self.from));
        loop {
            // The commands of a transaction come before those that follow it.
            let is_transaction = !transaction.is_empty();
            let mut rest = if is_transaction { &transaction[..] } else { input };
            self.status = self.execute_some(&mut rest, out);
            let left = rest.len();
            if is_transaction {
                transaction.drain(..transaction.len() - left);
            } else {
                input = &input[input.len() - left..];
            }
            let released = self.transaction.take_released();
            let is_over = released.is_none() && !is_transaction;
            transaction.extend(released.into_iter().flatten());
            if is_over || self.merger.is_some() || self.status == SessionStatus::Ended {
                break;
            }
            if is_transaction && self.status == SessionStatus::More {
                break;
            }
        }
        if self.status != SessionStatus::Ended && !(transaction.is_empty() && input.is_empty()) {
            self.status = SessionStatus::More;
        }
        if self.status == SessionStatus::More {
            let left = input.len();
            // The caller's bytes must be copied; input that is already buffered stays in place.
            let (input, start) = if held.is_empty() {
                (bytes[bytes.len() - left..].to_vec(), 0)
            } else {
                let start = held.len() - left;
                (held, start)
            };
            self.pending = PendingInput { transaction, input, start };
        }
        for token in self.session.take_wrong_tokens() {
            self.worker.add_failed_login(self.from, &token);
        }
        self.status()
    }

    /// Executes commands, and removes them from `input`.
    fn execute_some(&mut self, input: &mut &[u8], out: &mut Vec<u8>) -> SessionStatus {
        let Self { worker, session, transaction, .. } = self;
        match (&worker.engine, &worker.shards) {
            (None, None) => worker.with(|host| {
                let mut collector = Collector { transaction, inner: &mut NoInterceptor };
                session.receive_with(host, wall_ms(), input, out, &mut collector)
            }),
            (None, Some(shards)) => {
                let status;
                (status, self.merger) = ReplyMerger::receive(
                    (worker, shards),
                    (session, transaction),
                    &self.notifier.responses,
                    input,
                    out,
                );
                status
            }
            (Some(engine), _) => {
                let notifier = &self.notifier;
                let client = session.id();
                let (replies, locks) = (&self.replies, &self.locks);
                let mut dispatcher =
                    EngineDispatcher { engine, client, notifier, replies, locks, watches: None };
                let mut own = Vec::new();
                let status = worker.with(|host| {
                    let now = wall_ms();
                    let mut collector = Collector { transaction, inner: &mut dispatcher };
                    let status = session.receive_with(host, now, input, &mut own, &mut collector);
                    if let Some(is_on) = dispatcher.watches {
                        session.watch(host, is_on);
                    }
                    status
                });
                self.replies.push(own);
                self.replies.take(out);
                status
            }
        }
    }

    /// Ends the input, and appends the error for a partial command.
    pub(crate) fn finish(&mut self, out: &mut Vec<u8>) {
        self.session.finish(out);
    }

    /// Appends the replies of other threads, if all have responded.
    fn resume(&mut self, out: &mut Vec<u8>) {
        let Self { worker, notifier, merger, .. } = self;
        if !notifier.responses.are_missing()
            && merger.as_mut().is_some_and(|merger| merger.resume(worker, &notifier.responses, out))
        {
            *merger = None;
        }
    }

    /// Appends replies of the engine or of other threads, and pushes.
    pub(crate) fn pushes(&mut self, out: &mut Vec<u8>) {
        self.resume(out);
        self.replies.take(out);
        if self.status == SessionStatus::More && !self.replies.is_full() {
            self.receive(&[], out);
        }
        if self.replies.is_ready() {
            self.notifier.notify_pushes();
        }
        let Self { worker, session, .. } = self;
        out.append(&mut worker.with(|host| host.pushes(session)));
    }

    /// Returns whether the session waits for input, has more to do or has ended.
    pub(crate) fn status(&self) -> SessionStatus {
        if self.merger.is_some() {
            let is_waiting = self.notifier.responses.are_missing();
            return if is_waiting { SessionStatus::Open } else { SessionStatus::More };
        }
        match self.status {
            // The notifier wakes the task when the engine has replied.
            SessionStatus::More if self.replies.is_full() => SessionStatus::Open,
            SessionStatus::Ended if !self.replies.is_empty() => SessionStatus::Open,
            SessionStatus::Open | SessionStatus::More | SessionStatus::Ended => self.status,
        }
    }

    /// Whether reading must wait for the engine or other threads.
    pub(crate) fn is_full(&self) -> bool {
        self.replies.is_full() || self.merger.is_some() || self.status != SessionStatus::Open
    }

    /// Whether all commands are answered.
    pub(crate) fn is_settled(&self) -> bool {
        !self.is_waiting() && self.status != SessionStatus::More
    }

    /// Ready if there is something to send; otherwise the task is woken then.
    pub(crate) fn poll_output(&self, context: &Context<'_>) -> Poll<()> {
        self.notifier.wait(context);
        let is_ready = self.notifier.take_pushes() || self.status() == SessionStatus::More;
        if is_ready { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Waits until all commands are answered or replies fill a frame, and appends the replies.
    pub(crate) async fn settle(&mut self, out: &mut Vec<u8>) {
        while !self.is_settled() && out.len() < FRAME_BYTES_MAX {
            poll_fn(|context| self.poll_output(context)).await;
            self.pushes(out);
        }
    }

    /// Runs a command and returns its reply, if the reply is available without waiting.
    pub(crate) fn run_now(&mut self, protocol: Protocol, words: &[&[u8]]) -> Vec<u8> {
        let mut bytes = Vec::new();
        Encoder::new(&mut bytes, protocol).command(words);
        self.execute(&bytes)
    }

    /// Runs commands and returns the replies that are available without waiting.
    pub(crate) fn execute(&mut self, commands: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        self.receive(commands, &mut out);
        while self.status() == SessionStatus::More {
            self.receive(&[], &mut out);
        }
        out
    }

    /// Runs a command and returns its reply.
    pub(crate) async fn run(&mut self, protocol: Protocol, words: &[&[u8]]) -> Vec<u8> {
        let mut bytes = Vec::new();
        Encoder::new(&mut bytes, protocol).command(words);
        self.run_encoded(&bytes).await
    }

    /// Runs an encoded command to its end, and returns its reply. A reply that is longer than a
    /// frame may be cut off after one: the replies of a transaction can add up to gigabytes.
    pub(crate) async fn run_encoded(&mut self, command: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        self.receive(command, &mut out);
        self.settle(&mut out).await;
        while !self.is_settled() {
            self.settle(&mut Vec::new()).await;
        }
        out
    }

    /// Whether the client has logged in, or needs no login.
    pub(crate) fn is_admitted(&self) -> bool {
        self.session.is_admitted()
    }

    /// Whether a command has arrived in part.
    pub(crate) fn has_partial_command(&self) -> bool {
        self.session.is_cut()
    }

    /// Whether the engine or other threads still work on commands.
    pub(crate) fn is_waiting(&self) -> bool {
        self.merger.is_some() || !self.replies.is_empty()
    }
}

/// Passes commands on entries to the engine.
struct EngineDispatcher<'a> {
    engine: &'a Rc<Engine>,
    client: u64,
    notifier: &'a Rc<Notifier>,
    replies: &'a ReplyQueue,
    locks: &'a KeyLocks,
    /// Whether a command has turned the session's subscription on or off.
    watches: Option<bool>,
}

impl CommandInterceptor for EngineDispatcher<'_> {
    fn take(
        &mut self,
        _: &mut Host,
        context: &CommandContext<'_>,
        out: &mut Vec<u8>,
    ) -> Intercepted {
        let protocol = context.protocol;
        if let Command::Engine(EngineCommand::Watch { is_on }) = context.command
            && (protocol != Protocol::Resp2 || !is_on)
        {
            self.watches = Some(is_on);
            if !is_on {
                Encoder::new(out, protocol).ok();
                return Intercepted::Yes;
            }
        }
        let Some((keys, bytes)) = usage(&context.command) else { return Intercepted::No };
        self.replies.push(std::mem::take(out));
        let mut frame = Vec::new();
        context.frame.append_to(&mut frame);
        let (slot, notifier) =
            (self.replies.reserve(frame.len() + bytes), Rc::clone(self.notifier));
        let (engine, client, lock) = (Rc::clone(self.engine), self.client, self.locks.lock(&keys));
        spawn_local(async move {
            let reply = engine.run(client, &frame, lock, protocol).await;
            if slot.fill(reply) {
                notifier.notify_pushes();
            }
        });
        if self.replies.is_full() { Intercepted::Last } else { Intercepted::Yes }
    }
}

impl Drop for ClientSession {
    fn drop(&mut self) {
        self.worker.close(&self.session);
    }
}

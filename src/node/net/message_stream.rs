//! The server's side of a `WebSocket`, which holds no buffer between messages.
//!
//! tungstenite's buffers grow to the largest message, and it cannot shrink them. So its context,
//! which owns them, is created for reading and dropped when it holds nothing. It does not say when
//! that is, so [`ReadPosition`] follows the frames that it is given.
//!
//! Replies are written from where they are, since the context would copy them to a new buffer.

use std::future::poll_fn;
use std::io::{self, Cursor, ErrorKind, Read, Write};
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::buf::Chain;
use bytes::{Buf, Bytes};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio_tungstenite::tungstenite::protocol::frame::FrameHeader;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{CloseCode, OpCode};
use tokio_tungstenite::tungstenite::protocol::{
    CloseFrame, Role, WebSocketConfig, WebSocketContext,
};
use tokio_tungstenite::tungstenite::{Error, Message, Result};

use crate::cluster::wire::limits::FRAME_BYTES_MAX;

/// Reads and writes the messages of an upgraded connection.
pub(super) struct MessageStream<S> {
    stream: S,
    /// `None` while the connection waits for the next message.
    protocol: Option<WebSocketContext>,
    position: ReadPosition,
    /// The rest of the header and the payload of the frame that is being sent.
    unsent: Option<Chain<Bytes, Cursor<Vec<u8>>>>,
    /// After an error nothing more is read, such as the payload of a frame that is too long.
    has_read_failed: bool,
}

impl<S: AsyncRead + AsyncWrite + Unpin> MessageStream<S> {
    pub(super) fn new(stream: S) -> Self {
        let position = ReadPosition::default();
        Self { stream, protocol: None, position, unsent: None, has_read_failed: false }
    }

    /// Returns the next message, and answers pings. After an error, only `close` may follow.
    pub(super) fn poll_message(&mut self, context: &mut Context<'_>) -> Poll<Result<Message>> {
        let message = self.poll_protocol(context, |protocol, io| protocol.read(io));
        self.has_read_failed = matches!(message, Poll::Ready(Err(_)));
        // A pending read has used up all whole frames, but a pong may still wait to be sent.
        let is_idle = message.is_pending()
            && self.position.is_between_messages()
            && self.protocol.as_ref().is_some_and(WebSocketContext::can_write);
        if is_idle && matches!(self.poll_flush_protocol(context), Poll::Ready(Ok(()))) {
            self.protocol = None;
        }
        message
    }

    /// Sends a message as one frame, and returns its buffer, emptied. If it fails or is cancelled,
    /// only `close` may follow.
    pub(super) async fn send(&mut self, opcode: OpCode, payload: Vec<u8>) -> Result<Vec<u8>> {
        poll_fn(|context| self.poll_flush_protocol(context)).await?;
        let header = FrameHeader { opcode, is_final: true, ..FrameHeader::default() };
        let mut head = Vec::with_capacity(header.len(payload.len() as u64));
        header.format(payload.len() as u64, &mut head)?;
        let unsent = self.unsent.insert(Bytes::from(head).chain(Cursor::new(payload)));
        self.stream.write_all_buf(unsent).await?;
        let mut buffer = std::mem::take(unsent.last_mut().get_mut());
        buffer.clear();
        self.unsent = None;
        self.stream.flush().await?;
        Ok(buffer)
    }

    /// Sends a close frame and waits for the peer's, or answers the one that the peer has sent.
    pub(super) async fn close(mut self, code: CloseCode) -> Result<()> {
        if let Some(unsent) = &mut self.unsent {
            self.stream.write_all_buf(unsent).await?;
        }
        poll_fn(|context| {
            let frame = CloseFrame { code, reason: "".into() };
            self.poll_protocol(context, |protocol, io| protocol.close(io, Some(frame)))
        })
        .await?;
        while !self.has_read_failed {
            poll_fn(|context| self.poll_message(context)).await?;
        }
        Ok(())
    }

    fn poll_flush_protocol(&mut self, context: &mut Context<'_>) -> Poll<Result<()>> {
        if self.protocol.is_none() {
            return Poll::Ready(Ok(()));
        }
        self.poll_protocol(context, |protocol, io| protocol.flush(io))
    }

    /// Calls tungstenite, with a new context if there is none.
    fn poll_protocol<T>(
        &mut self,
        context: &mut Context<'_>,
        call: impl FnOnce(&mut WebSocketContext, &mut PolledIo<'_, '_, S>) -> Result<T>,
    ) -> Poll<Result<T>> {
        let Self { stream, protocol, position, .. } = self;
        let mut io = PolledIo { stream, context, position };
        match call(protocol.get_or_insert_with(new_protocol), &mut io) {
            Err(Error::Io(error)) if error.kind() == ErrorKind::WouldBlock => Poll::Pending,
            result => Poll::Ready(result),
        }
    }
}

fn new_protocol() -> WebSocketContext {
    let config = WebSocketConfig::default()
        .max_message_size(Some(FRAME_BYTES_MAX))
        .max_frame_size(Some(FRAME_BYTES_MAX))
        .read_buffer_size(READ_BYTES)
        .write_buffer_size(0);
    WebSocketContext::new(Role::Server, Some(config))
}

/// An async stream as the non-blocking socket that tungstenite expects.
struct PolledIo<'a, 'task, S> {
    stream: &'a mut S,
    context: &'a mut Context<'task>,
    position: &'a mut ReadPosition,
}

impl<S: AsyncRead + Unpin> Read for PolledIo<'_, '_, S> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut buffer = ReadBuf::new(buffer);
        non_blocking(Pin::new(&mut *self.stream).poll_read(self.context, &mut buffer))?;
        self.position.advance(buffer.filled());
        Ok(buffer.filled().len())
    }
}

impl<S: AsyncWrite + Unpin> Write for PolledIo<'_, '_, S> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        non_blocking(Pin::new(&mut *self.stream).poll_write(self.context, bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        non_blocking(Pin::new(&mut *self.stream).poll_flush(self.context))
    }
}

fn non_blocking<T>(poll: Poll<io::Result<T>>) -> io::Result<T> {
    match poll {
        Poll::Ready(result) => result,
        Poll::Pending => Err(ErrorKind::WouldBlock.into()),
    }
}

/// Where the bytes that were read so far end, among the peer's frames.
#[derive(Default)]
struct ReadPosition {
    partial_header: Vec<u8>,
    payload_left: u64,
    /// Whether the last data frame has announced another fragment.
    expects_fragment: bool,
}

impl ReadPosition {
    fn is_between_messages(&self) -> bool {
        self.partial_header.is_empty() && self.payload_left == 0 && !self.expects_fragment
    }

    fn advance(&mut self, mut bytes: &[u8]) {
        while bytes.len() as u64 > self.payload_left {
            bytes = &bytes[self.payload_left as usize..];
            self.payload_left = 0;
            let known = self.partial_header.len();
            self.partial_header.extend(bytes.iter().take(HEADER_BYTES_MAX - known));
            let mut cursor = Cursor::new(&self.partial_header);
            // If the header is invalid, tungstenite ends the connection when it gets there.
            let Ok(Some((header, length))) = FrameHeader::parse(&mut cursor) else { return };
            bytes = &bytes[cursor.position() as usize - known..];
            self.partial_header.clear();
            self.payload_left = length;
            if matches!(header.opcode, OpCode::Data(_)) {
                self.expects_fragment = !header.is_final;
            }
        }
        self.payload_left -= bytes.len() as u64;
    }
}

/// The most that one read takes from the socket.
const READ_BYTES: usize = 64 << 10;
/// The longest header of a frame: RFC 6455, 5.2.
const HEADER_BYTES_MAX: usize = 14;

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use futures::FutureExt;
    use futures::executor::block_on;
    use futures::future::join;
    use tokio::io::{AsyncReadExt, DuplexStream, duplex};
    use tokio_tungstenite::tungstenite::protocol::frame::Frame;
    use tokio_tungstenite::tungstenite::protocol::frame::coding::Data;

    use super::*;

    const BINARY: OpCode = OpCode::Data(Data::Binary);
    const CONTINUE: OpCode = OpCode::Data(Data::Continue);

    type Server = MessageStream<DuplexStream>;

    /// Returns both ends of a connection whose socket buffers hold `room` bytes.
    fn connection(room: usize) -> (DuplexStream, Server) {
        let (client, server) = duplex(room);
        (client, MessageStream::new(server))
    }

    fn masked(mut frame: Frame) -> Vec<u8> {
        let mut bytes = Vec::new();
        frame.header_mut().mask = Some([1, 2, 3, 4]);
        frame.format(&mut bytes).unwrap();
        bytes
    }

    /// Sends bytes to the server, and returns the messages that they complete.
    fn deliver(client: &mut DuplexStream, server: &mut Server, bytes: &[u8]) -> Vec<Message> {
        client.write_all(bytes).now_or_never().unwrap().unwrap();
        let (mut messages, mut context) = (Vec::new(), Context::from_waker(Waker::noop()));
        while let Poll::Ready(message) = server.poll_message(&mut context) {
            messages.push(message.unwrap());
        }
        messages
    }

    #[test]
    fn buffers_are_freed_exactly_between_messages_wherever_the_input_is_cut() {
        let whole = |length| masked(Frame::message(vec![7; length], BINARY, true));
        let fragments = [
            Frame::message(vec![7; 2], BINARY, false),
            Frame::ping("?"),
            Frame::message(Vec::new(), CONTINUE, false),
            Frame::message(vec![7; 3], CONTINUE, true),
        ];
        let parts = [whole(0), whole(126), fragments.map(masked).concat(), whole(70_000), whole(1)];
        let mut expected = [0, 126, 5, 70_000, 1].map(|it| Message::binary(vec![7; it])).to_vec();
        expected.insert(2, Message::Ping("?".into()));
        let ends: Vec<usize> = (0..=parts.len()).map(|it| parts[..it].concat().len()).collect();
        let input = parts.concat();
        for cut in (0..200).chain(input.len() - 20..input.len() - 2) {
            let (mut client, mut server) = connection(input.len());
            let mut messages = Vec::new();
            for range in [0..cut, cut..cut + 2, cut + 2..input.len()] {
                let is_between = ends.contains(&range.end);
                messages.extend(deliver(&mut client, &mut server, &input[range]));
                assert_eq!(server.protocol.is_none(), is_between, "cut at {cut}");
            }
            assert!(messages == expected, "cut at {cut}");
        }
    }

    #[test]
    fn a_pong_that_did_not_fit_the_socket_is_finished_before_the_next_reply() {
        let (mut client, mut server) = connection(10);
        assert_eq!(block_on(server.send(BINARY, b"first".into())).unwrap(), b"");
        deliver(&mut client, &mut server, &masked(Frame::ping("ping")));
        let mut received = Vec::new();
        let sending = async move { server.send(BINARY, b"next".into()).await.unwrap() };
        block_on(join(sending, client.read_to_end(&mut received))).1.unwrap();
        assert_eq!(received, b"\x82\x05first\x8a\x04ping\x82\x04next");
    }

    #[test]
    fn close_finishes_a_cancelled_reply_and_sends_one_close_frame() {
        let (mut client, mut server) = connection(8);
        assert!(server.send(BINARY, b"a reply".into()).now_or_never().is_none());
        let reading = async {
            let mut received = vec![0; 13];
            client.read_exact(&mut received).await.unwrap();
            client.write_all(&masked(Frame::close(None))).await.unwrap();
            client.read_to_end(&mut received).await.unwrap();
            received
        };
        let (_, received) = block_on(join(server.close(CloseCode::Policy), reading));
        assert_eq!(received, b"\x82\x07a reply\x88\x02\x03\xf0");
    }
}

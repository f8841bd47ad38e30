//! Malformed and malicious input to the decoder.

use std::assert_matches;

use proptest::collection::vec;
use proptest::prelude::any;
use tidecache::internals::wire::limits::{
    ARGUMENTS_MAX, DEPTH_MAX, ELEMENTS_MAX, FRAME_BYTES_MAX, LINE_BYTES_MAX, VALUE_BYTES_MAX,
};
use tidecache::internals::wire::{Command, Decoder, Encoder, Protocol, Push, Reply, WireError};

use super::encode;
use super::feed::{Heard, feed, paid};
use super::random::{
    break_bytes, breaks, check, commands, cuts, encoded, parts, push, reply, request, value,
};

#[test]
fn corrupt_values_decode_the_same_however_the_input_is_split() {
    check(3000, (vec(value(), 1..4), breaks(), cuts()), |(values, breaks, cuts)| {
        let mut bytes = encoded(&values);
        break_bytes(&mut bytes, &breaks);
        same(&Decoder::of_replies, &bytes, &parts(&bytes, &cuts));
    });
}

#[test]
fn corrupt_commands_decode_the_same_however_the_input_is_split() {
    check(3000, (commands(), breaks(), cuts()), |(mut bytes, breaks, cuts)| {
        break_bytes(&mut bytes, &breaks);
        same(&Decoder::of_commands, &bytes, &parts(&bytes, &cuts));
    });
}

#[test]
fn random_bytes_decode_the_same_however_the_input_is_split() {
    check(2000, (vec(any::<u8>(), 0..200), cuts()), |(bytes, cuts)| {
        same(&Decoder::of_replies, &bytes, &parts(&bytes, &cuts));
        same(&Decoder::of_commands, &bytes, &parts(&bytes, &cuts));
    });
}

/// A corrupted message may decode to a different message or to an error, but must never panic.
#[test]
fn broken_messages_are_messages_or_typed_errors() {
    let inputs = (request(), reply(), push(), breaks());
    check(3000, inputs, |(request, reply, push, breaks)| {
        let mut bytes = Vec::new();
        request.encode(&mut bytes).expect("its key and value are short");
        break_bytes(&mut bytes, &breaks);
        let (mut decoder, mut rest) = (Decoder::of_commands(), &bytes[..]);
        while let Ok(Some(frame)) = decoder.decode(&mut rest) {
            drop(Command::parse(frame));
        }
        let mut bytes = encode(&reply, Protocol::Resp3);
        push.encode(&mut Encoder::new(&mut bytes, Protocol::Resp3));
        break_bytes(&mut bytes, &breaks);
        let (mut decoder, mut rest) = (Decoder::of_replies(), &bytes[..]);
        while let Ok(Some(frame)) = decoder.decode(&mut rest) {
            drop((Reply::decode(frame), Push::decode(frame)));
        }
    });
}

#[test]
fn a_declared_length_allocates_no_memory() {
    let lengths =
        ["9223372036854775808", "18446744073709551615", "99999999999999999999", "4294967296"];
    for length in lengths {
        for kind in ["$", "!", "=", "*", "~", ">", "%", "|", "*1\r\n$", "*2\r\n*"] {
            let bytes = format!("{kind}{length}\r\n");
            let end = fails(Decoder::of_replies(), bytes.as_bytes());
            let is_limit =
                matches!(end, WireError::TooLong | WireError::TooMany | WireError::Length);
            assert!(is_limit, "{bytes:?}: {end:?}");
        }
    }
    for bytes in
        ["$-2\r\n", "$+1\r\n", "*-7\r\n", "%-1\r\n", "$?\r\n", "*?\r\n", "$\r\n", "$1x\r\n"]
    {
        assert_eq!(fails(Decoder::of_replies(), bytes.as_bytes()), WireError::Length, "{bytes:?}");
    }
    let long = format!("${}\r\n", VALUE_BYTES_MAX + 1);
    assert_eq!(fails(Decoder::of_commands(), b"*1\r\n$1048577\r\n"), WireError::TooLong);
    assert_eq!(fails(Decoder::of_replies(), long.as_bytes()), WireError::TooLong);
    // Even for lengths within the limits, memory is allocated only as the data arrives.
    let mut decoder = Decoder::of_replies();
    let bytes = format!("*{ARGUMENTS_MAX}\r\n%{}\r\n${VALUE_BYTES_MAX}\r\nx", ARGUMENTS_MAX / 2);
    assert_matches!(decoder.decode(&mut bytes.as_bytes()), Ok(None));
    paid(&decoder, bytes.len());
}

#[test]
fn the_memory_for_an_inline_command_of_short_words_is_proportional_to_its_length() {
    // With a power of two, the list of elements has just doubled.
    for words in [1, 16, 1024, ARGUMENTS_MAX] {
        let line = format!("{}a\n", "a ".repeat(words - 1));
        let mut decoder = Decoder::of_commands();
        assert_matches!(decoder.decode(&mut line.as_bytes()), Ok(Some(_)), "{words} words");
        paid(&decoder, line.len());
    }
}

#[test]
fn aggregates_nest_as_deep_as_the_limit_and_no_deeper() {
    let nested = |depth| [b"*1\r\n".repeat(depth), b":1\r\n".to_vec()].concat();
    assert_eq!(feed(Decoder::of_replies(), &[&nested(DEPTH_MAX)]).end, Ok(()));
    for kind in ["*1\r\n", "~1\r\n", "%1\r\n", "|1\r\n"] {
        let bomb = kind.as_bytes().repeat(100_000);
        assert_eq!(fails(Decoder::of_replies(), &bomb), WireError::TooDeep, "{kind:?}");
    }
}

#[test]
fn the_number_of_elements_in_a_message_is_limited() {
    let full =
        [format!("*{ARGUMENTS_MAX}\r\n").into_bytes(), b"_\r\n".repeat(ARGUMENTS_MAX)].concat();
    assert_eq!(feed(Decoder::of_replies(), &[&full]).end, Ok(()));
    let lists = ELEMENTS_MAX / ARGUMENTS_MAX;
    let many = [format!("*{}\r\n", lists + 1).into_bytes(), full.repeat(lists)].concat();
    assert_eq!(fails(Decoder::of_replies(), &many), WireError::TooMany);
    let attributes = [b"|1\r\n+a\r\n_\r\n".repeat(ELEMENTS_MAX), b"_\r\n".to_vec()].concat();
    assert_eq!(fails(Decoder::of_replies(), &attributes), WireError::TooMany);
    let words = format!("*{}\r\n", ARGUMENTS_MAX + 1);
    assert_eq!(fails(Decoder::of_commands(), words.as_bytes()), WireError::TooMany);
}

#[test]
fn the_sizes_of_lines_and_messages_are_limited() {
    for start in ["+", "-", ":", "*", ""] {
        let endless = [start.as_bytes(), &b"1".repeat(LINE_BYTES_MAX)].concat();
        let decoder = if start.is_empty() { Decoder::of_commands() } else { Decoder::of_replies() };
        assert_eq!(fails(decoder, &endless), WireError::Line, "{start:?}");
    }
    let value =
        [format!("${VALUE_BYTES_MAX}\r\n").as_bytes(), &vec![7; VALUE_BYTES_MAX], b"\r\n"].concat();
    let parts: Vec<&[u8]> = value.chunks(1000).collect();
    assert_eq!(feed(Decoder::of_replies(), &parts).end, Ok(()));
    let twice = [b"*2\r\n", &value[..], &value].concat();
    assert_eq!(fails(Decoder::of_replies(), &twice), WireError::TooLong);
    let line = [b"+".to_vec(), b"1".repeat(LINE_BYTES_MAX - 10), b"\r\n".to_vec()].concat();
    let lines = [b"*1000\r\n".to_vec(), line.repeat(FRAME_BYTES_MAX / line.len() + 1)].concat();
    assert_eq!(fails(Decoder::of_replies(), &lines), WireError::TooLong);
}

#[test]
fn malformed_numbers_lines_and_types_are_errors() {
    for bytes in
        [":\r\n", ":1.5\r\n", ":9223372036854775808\r\n", "_x\r\n", "#x\r\n", ",.5\r\n", "(1x\r\n"]
    {
        assert_eq!(fails(Decoder::of_replies(), bytes.as_bytes()), WireError::Number, "{bytes:?}");
    }
    for bytes in ["+a\n", "+a\rb\r\n", "+\n"] {
        assert_eq!(fails(Decoder::of_replies(), bytes.as_bytes()), WireError::Line, "{bytes:?}");
    }
    assert_eq!(fails(Decoder::of_replies(), b"$1\r\nabc"), WireError::Ending);
    assert_eq!(fails(Decoder::of_replies(), b"=3\r\ntxt\r\n"), WireError::Length);
    assert_eq!(fails(Decoder::of_replies(), b"*1\r\n>1\r\n_\r\n"), WireError::Type(b'>'));
    assert_eq!(fails(Decoder::of_replies(), b"x"), WireError::Type(b'x'));
}

#[test]
fn the_command_decoder_rejects_everything_but_commands() {
    for (bytes, byte) in [("*1\r\n:1\r\n", b':'), ("*1\r\n*0\r\n", b'*'), ("*1\r\n_", b'_')] {
        let end = fails(Decoder::of_commands(), bytes.as_bytes());
        assert_eq!(end, WireError::Type(byte), "{bytes:?}");
    }
    assert_eq!(fails(Decoder::of_commands(), b"*1\r\n$-1\r\n"), WireError::Length);
    assert_eq!(fails(Decoder::of_commands(), b"set a \"b\r\n"), WireError::Quotes);
    assert_eq!(fails(Decoder::of_commands(), b"POST / HTTP/1.1\r\n"), WireError::Http);
}

#[test]
fn a_decoder_gives_back_the_memory_of_a_large_message() {
    let value =
        [format!("${VALUE_BYTES_MAX}\r\n").as_bytes(), &vec![7; VALUE_BYTES_MAX], b"\r\n"].concat();
    let mut decoder = Decoder::of_replies();
    for part in value.chunks(5000) {
        assert!(decoder.decode(&mut &part[..]).is_ok());
    }
    assert!(decoder.bytes() > VALUE_BYTES_MAX);
    assert_matches!(decoder.decode(&mut &b"+OK\r\n"[..]), Ok(Some(_)));
    assert!(decoder.bytes() < 1024, "{}", decoder.bytes());
    let array =
        [format!("*{ARGUMENTS_MAX}\r\n").into_bytes(), b"_\r\n".repeat(ARGUMENTS_MAX)].concat();
    assert_matches!(decoder.decode(&mut &array[..]), Ok(Some(_)));
    assert!(decoder.bytes() > 16 * ARGUMENTS_MAX);
    assert_matches!(decoder.decode(&mut &b"+OK\r\n"[..]), Ok(Some(_)));
    assert!(decoder.bytes() < 1024, "{}", decoder.bytes());
}

/// Checks that `bytes` give the same values and the same error when fed whole, as `parts`, and byte
/// by byte.
fn same(decoder: &dyn Fn() -> Decoder, bytes: &[u8], parts: &[&[u8]]) {
    let whole = feed(decoder(), &[bytes]);
    assert_eq!(feed(decoder(), parts), whole);
    let bytewise: Vec<&[u8]> = bytes.chunks(1).collect();
    assert_eq!(feed(decoder(), &bytewise), whole);
}

/// Returns the error from decoding `bytes`, and checks that no value was decoded.
fn fails(decoder: Decoder, bytes: &[u8]) -> WireError {
    let Heard { end, values } = feed(decoder, &[bytes]);
    assert_eq!(values, [], "nothing is heard of a broken message");
    end.expect_err("it is broken")
}

/// A node that reported an impossible time or a limit of zero would make all clients fail.
#[test]
fn a_handshake_reply_with_a_zero_limit_or_an_impossible_time_is_an_error() {
    let hello = |wall_ms, max_ttl_ms, max_op_ms| {
        let (max_drift_ms, floor_ms) = (500, 0);
        let reply =
            Reply::Hello { epoch: 1, wall_ms, max_ttl_ms, max_op_ms, max_drift_ms, floor_ms };
        let bytes = encode(&reply, Protocol::Resp3);
        let mut decoder = Decoder::of_replies();
        let frame = decoder.decode(&mut &bytes[..]).expect("it is whole").expect("and one");
        Reply::decode(frame).map(|heard| heard == reply)
    };
    assert_eq!(hello(1_700_000_000_000, 1, 1), Ok(true));
    assert_eq!(hello((1 << 48) - 1, 1, 1), Ok(true));
    assert_eq!(hello(1 << 48, 1, 1), Err(WireError::Reply));
    assert_eq!(hello(1_700_000_000_000, 0, 1), Err(WireError::Reply));
    assert_eq!(hello(1_700_000_000_000, 1, 0), Err(WireError::Reply));
}

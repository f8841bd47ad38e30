//! Looks ahead at the keys of pipelined commands.
//!
//! The result may differ from what the decoder finds later, so use it only as a hint.

use super::number;

/// Fills `keys` with the first arguments of the complete commands at the start of `input` and
/// returns their number. Stops at anything that is not an array of strings.
pub fn keys_ahead<'a>(mut input: &'a [u8], keys: &mut [&'a [u8]]) -> usize {
    let mut count = 0;
    for key in keys {
        let Some((second, rest)) = second_word(input) else { break };
        (*key, input) = (second, rest);
        count += 1;
    }
    count
}

/// Returns the second word of a command and the input after the command.
fn second_word(input: &[u8]) -> Option<(&[u8], &[u8])> {
    let (words, rest) = length(b'*', input)?;
    let (_, rest) = word(rest)?;
    let (second, mut rest) = word(rest)?;
    for _ in 2..words {
        rest = word(rest)?.1;
    }
    Some((second, rest))
}

fn word(input: &[u8]) -> Option<(&[u8], &[u8])> {
    let (len, rest) = length(b'$', input)?;
    let (word, rest) = rest.split_at_checked(len)?;
    Some((word, rest.get(2..)?))
}

fn length(kind: u8, input: &[u8]) -> Option<(usize, &[u8])> {
    let rest = input.strip_prefix(&[kind])?;
    let end = rest.iter().take(DIGITS).position(|&byte| byte == b'\r')?;
    Some((number::unsigned(&rest[..end])? as usize, rest.get(end + 2..)?))
}

/// The maximum number of digits in a length.
const DIGITS: usize = 8;

#[cfg(test)]
mod tests {
    use super::*;

    fn keys_of(input: &[u8]) -> Vec<&[u8]> {
        let mut keys = [&b""[..]; 3];
        let count = keys_ahead(input, &mut keys);
        keys[..count].to_vec()
    }

    #[test]
    fn second_words_of_whole_commands() {
        let commands = b"*2\r\n$3\r\nGET\r\n$1\r\na\r\n*3\r\n$3\r\nSET\r\n$2\r\nbc\r\n$1\r\nv\r\n\
            *2\r\n$3\r\nGET\r\n$4\r\ncu";
        assert_eq!(keys_of(commands), [&b"a"[..], b"bc"]);
        assert_eq!(
            keys_of(&[&commands[..48], &commands[..20], commands].concat()).len(),
            3,
            "no more room"
        );
    }

    #[test]
    fn what_is_no_command_ends_it() {
        for input in [
            &b""[..],
            b"PING\r\n",
            b"*1\r\n$4\r\nPING\r\n",
            b"*2\r\n$99999999999\r\n",
            b"*2\r\n$3\r",
        ] {
            assert_eq!(keys_of(input).len(), 0, "{input:?}");
        }
    }
}

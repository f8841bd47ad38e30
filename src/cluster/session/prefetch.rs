//! Prefetches the entries of pipelined commands.
//!
//! A large node spends most of the time of a command waiting for memory: the index, the key, the
//! value, the record of the policy. When the entries of several commands are prefetched together,
//! these accesses overlap [1]. So the keys of a pipeline are looked up before its first command
//! runs. They are only a hint, so a quick look at the input replaces the decoder.
//!
//! [1] S. Chen, A. Ailamaki, P. B. Gibbons, T. C. Mowry, "Improving hash join performance through
//! prefetching", ICDE 2004: group prefetching.

use super::host::Host;
use crate::cluster::wire::number;

/// The number of following commands that were prefetched.
#[derive(Debug, Default)]
pub(super) struct Prefetcher(usize);

impl Prefetcher {
    /// Prefetches the next commands in `input` when the last group is done.
    pub(super) fn ahead(&mut self, host: &Host, input: &[u8]) {
        if self.0 > 0 {
            self.0 -= 1;
        } else if input.first() == Some(&b'*') {
            let place = host.shard.place;
            let (mut keys, mut count, mut own) = ([&[][..]; GROUP], 0_usize, 0);
            for key in keys_ahead(input).take(GROUP) {
                // If the key belongs to another host, the next key overwrites it.
                keys[own] = key;
                own += usize::from(place.hosts == 1 || place.of_key(key) == place.at);
                count += 1;
            }
            // There is no overlap with a single key.
            if own > 1 {
                host.replica.warm(&keys[..own]);
            }
            self.0 = count.saturating_sub(1);
        }
    }
}

/// The maximum number of commands to prefetch. More entries would not fit the cache of a core.
const GROUP: usize = 16;

/// Returns the first arguments of the complete commands at the start of `input`. Stops at anything
/// that is not an array of strings.
fn keys_ahead(mut input: &[u8]) -> impl Iterator<Item = &[u8]> {
    core::iter::from_fn(move || {
        let (words, rest) = length(b'*', input)?;
        let (_, rest) = word(rest)?;
        let (key, rest) = word(rest)?;
        input = (2..words).try_fold(rest, |rest, _| Some(word(rest)?.1))?;
        Some(key)
    })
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

    #[test]
    fn the_keys_are_the_second_words_of_whole_commands() {
        let commands = b"*2\r\n$3\r\nGET\r\n$1\r\na\r\n*3\r\n$3\r\nSET\r\n$2\r\nbc\r\n$1\r\nv\r\n\
            *2\r\n$3\r\nGET\r\n$4\r\ncu";
        assert!(keys_ahead(commands).eq([&b"a"[..], b"bc"]));
    }

    #[test]
    fn other_input_has_no_keys() {
        for input in [
            &b""[..],
            b"PING\r\n",
            b"*1\r\n$4\r\nPING\r\n",
            b"*2\r\n$99999999999\r\n",
            b"*2\r\n$3\r",
        ] {
            assert_eq!(keys_ahead(input).next(), None, "{input:?}");
        }
    }
}

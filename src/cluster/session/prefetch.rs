//! Prefetches the entries of pipelined commands.
//!
//! A large node spends most of the time of a command waiting for memory: the index, the key, the
//! value, the record of the policy. When the entries of several commands are prefetched together,
//! these accesses overlap [1]. So the keys of a pipeline are looked up before its first command
//! runs.
//!
//! [1] S. Chen, A. Ailamaki, P. B. Gibbons, T. C. Mowry, "Improving hash join performance through
//! prefetching", ICDE 2004: group prefetching.

use super::host::Host;

/// The number of following commands that were prefetched.
#[derive(Debug, Default)]
pub(super) struct Prefetcher(usize);

/// The maximum number of commands to prefetch. More entries would not fit the cache of a core.
#[cfg(feature = "node")]
const GROUP: usize = 16;

impl Prefetcher {
    /// Does nothing: nodes in JavaScript are small, and so should their code be.
    #[cfg(not(feature = "node"))]
    pub(super) fn ahead(&mut self, _: &Host, _: &[u8]) {
        self.0 = 0;
    }

    /// Prefetches the next commands in `input` when the last group is done.
    #[cfg(feature = "node")]
    pub(super) fn ahead(&mut self, host: &Host, input: &[u8]) {
        if self.0 > 0 {
            self.0 -= 1;
        } else if input.first() == Some(&b'*') {
            let mut keys = [&[][..]; GROUP];
            let count = crate::wire::keys_ahead(input, &mut keys);
            let own = host.own_first(&mut keys[..count]);
            // There is no overlap with a single key.
            if own > 1 {
                host.warm(&keys[..own]);
            }
            self.0 = count.saturating_sub(1);
        }
    }
}

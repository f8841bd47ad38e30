//! Overload: a client's links become slow, and it makes ten times the requests that they can carry.
//!
//! Its requests may fail meanwhile. G1 to G3 still hold, and the client has to recover afterwards.

use super::network::{Event, Link, MS};
use super::world::World;

impl World {
    /// Begins an overload that lasts two or three timeouts, which is long enough for the client's
    /// congestion windows to shrink.
    pub(crate) fn overload(&mut self, client: u32) {
        let end = (self.plan.life_ms * MS).saturating_sub(4 * self.plan.timeout_ms * MS);
        let until = end.min(self.now + self.dice.between(2, 3) * self.plan.timeout_ms * MS);
        if until > self.now && self.wire(client, 0).narrow_until < self.now {
            self.history.count_one("overloads");
            (0..self.plan.nodes).for_each(|node| self.wire(client, node).narrow_until = until);
            self.flood(client, until);
        }
    }

    /// Makes a request of an overloaded client, and schedules the next one.
    pub(crate) fn flood(&mut self, client: u32, until: u64) {
        if self.now < until {
            self.schedule(self.message_time() / 10, Event::Flood { client, until });
            if self.clients[client as usize].paused_until <= self.now {
                self.trouble.note_client(client, self.now);
                let action = self.draw_action();
                self.request(client, action);
            }
        }
    }

    /// Queues a message on a narrow link, and returns its wait. No wait outlasts the overload.
    pub(crate) fn wait_in_line(&mut self, link: Link) -> u64 {
        let (now, time) = (self.now, self.message_time());
        let wire = self.wire(link.client, link.node);
        if wire.narrow_until <= now {
            return 0;
        }
        wire.free_at = (wire.free_at.max(now) + time).min(wire.narrow_until);
        wire.free_at - now
    }

    /// Returns the time that a narrow link needs for one message.
    const fn message_time(&self) -> u64 {
        self.plan.timeout_ms * MS / 12
    }
}

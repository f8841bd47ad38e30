//! Replacements of entries without concurrent writes. `sim/replace.rs` tests their races.

use std::assert_matches;

use tidecache::internals::cluster::{Outcome, Quorum, Rules};

use super::sim::plan::Plan;
use super::sim::replace::KINDS;
use super::sim::world::World;
use super::{KEY, get, is_hit, put, three};

#[test]
fn an_entry_that_is_replaced_again_and_again_outlives_the_longest_ttl() {
    for kind in KINDS {
        let mut world = three();
        put(&mut world, 0);
        get(&mut world, 0);
        for _ in 0..5 {
            let write = world.replace(world.history.ops.len() - 1, kind);
            world.run_for(world.plan.max_ttl_ms * 7 / 8 - 500);
            assert_matches!(world.history.ops[write].outcome, Some(Outcome::Stored { .. }));
            assert!(is_hit(&get(&mut world, 0)), "{kind:?}");
        }
    }
}

#[test]
fn a_replacement_drops_the_near_copy_before_any_node_answers() {
    let quorum = Quorum { replicas: 3, read: 2, write: 2 };
    let has_copy = |world: &World| world.clients[0].coordinator.near_has(world.now_of(0), KEY);
    for kind in KINDS {
        let mut world = World::settled(Plan { near: 8, ..Plan::calm(1, 3, quorum, Rules::ALL) });
        put(&mut world, 1);
        get(&mut world, 0);
        assert!(has_copy(&world));
        world.replace(world.history.ops.len() - 1, kind);
        assert!(!has_copy(&world), "{kind:?}");
    }
}

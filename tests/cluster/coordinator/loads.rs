//! Races between a load and a change of its key by a client whose clock is behind the loader's.

use std::assert_matches;

use tidecache::internals::cluster::{Action, NodeState, Outcome, Quorum, Rules};

use super::sim::network::MS;
use super::sim::plan::Plan;
use super::sim::world::World;
use super::{A, B, C, KEY, get, holds, is_stored, put, three};

/// Returns three nodes whose clocks differ by about the maximum allowed drift. Each client takes
/// its time from the node that happened to reply fastest.
fn with_skewed_clocks(seed: u64) -> World {
    let quorum = Quorum { replicas: 3, read: 2, write: 2 };
    let mut world = World::new(Plan::calm(seed, 3, quorum, Rules::ALL));
    for (node, offset_ms) in world.nodes.iter_mut().zip([-45, 0, 45]) {
        node.wall.offset_ms = offset_ms;
    }
    world.run_for(1_000);
    world
}

/// Makes a request, and runs the simulation only until that request has ended.
fn until_done(world: &mut World, client: u32, action: Action) -> Outcome {
    let id = world.request(client, action);
    loop {
        world.run_for(1);
        if let Some(outcome) = world.history.ops[id].outcome.clone() {
            return outcome;
        }
    }
}

fn delete() -> Action {
    Action::Delete { key: KEY.to_vec() }
}

fn clear() -> Action {
    Action::Clear { namespace: Vec::new() }
}

/// Returns the world after client 0 has loaded the key. Client 2 runs `before` just before the
/// load, and client 1 runs `meanwhile` as soon as the load has begun.
fn after_a_load(seed: u64, before: Option<Action>, meanwhile: Option<Action>) -> World {
    let mut world = with_skewed_clocks(seed);
    if let Some(action) = before {
        put(&mut world, 2);
        until_done(&mut world, 2, action);
    }
    let lease = until_done(&mut world, 0, Action::Load { key: KEY.to_vec() });
    assert_matches!(lease, Outcome::Load(_), "seed {seed}: {lease:?}");
    if let Some(action) = meanwhile {
        assert!(is_stored(&until_done(&mut world, 1, action)), "seed {seed}");
    }
    world.run_for(200);
    world
}

#[test]
fn a_delete_just_after_a_load_begins_wins() {
    for seed in 1..=50 {
        let mut world = after_a_load(seed, None, Some(delete()));
        assert_eq!(get(&mut world, 2), Outcome::Miss, "seed {seed}");
    }
}

#[test]
fn a_delete_wins_also_if_the_load_follows_another_delete() {
    for seed in 1..=50 {
        let mut world = after_a_load(seed, Some(delete()), Some(delete()));
        assert_eq!(get(&mut world, 2), Outcome::Miss, "seed {seed}");
    }
}

#[test]
fn a_clear_just_after_a_load_begins_wins() {
    for seed in 1..=50 {
        let mut world = after_a_load(seed, None, Some(clear()));
        assert_eq!(get(&mut world, 2), Outcome::Miss, "seed {seed}");
    }
}

#[test]
fn a_value_that_is_loaded_just_after_a_delete_is_stored() {
    for seed in 1..=50 {
        let world = after_a_load(seed, Some(delete()), None);
        let fill = world.history.ops.iter().find(|op| matches!(op.action, Action::Fill { .. }));
        let outcome = fill.and_then(|op| op.outcome.as_ref());
        assert!(outcome.is_some_and(is_stored), "seed {seed}: {outcome:?}");
    }
}

#[test]
fn a_value_is_stored_if_its_load_follows_a_clear_by_more_than_the_clocks_differ() {
    for seed in 1..=50 {
        let mut world = with_skewed_clocks(seed);
        until_done(&mut world, 2, clear());
        world.run_for(2 * world.plan.max_drift_ms);
        until_done(&mut world, 0, Action::Load { key: KEY.to_vec() });
        world.run_for(200);
        assert!([A, B, C].into_iter().all(|node| holds(&mut world, node)), "seed {seed}");
    }
}

#[test]
fn a_delete_wins_also_while_a_node_that_has_just_started_refuses_writes() {
    for seed in 1..=50 {
        let mut world = with_skewed_clocks(seed);
        world.start(C);
        world.run_for(20);
        until_done(&mut world, 0, Action::Load { key: KEY.to_vec() });
        assert!(is_stored(&until_done(&mut world, 1, delete())), "seed {seed}");
        world.run_for(200);
        assert_eq!(get(&mut world, 2), Outcome::Miss, "seed {seed}");
    }
}

#[test]
fn a_node_takes_loaded_values_as_soon_as_it_takes_writes() {
    for started in [A, B, C] {
        let mut world = three();
        for node in &mut world.nodes {
            node.wall.offset_ms = 0;
        }
        world.run_for(40_000);
        get(&mut world, 0);
        world.start(started);
        world.run_for(world.plan.max_drift_ms + 20);
        until_done(&mut world, 0, Action::Load { key: KEY.to_vec() });
        world.run_for(110);
        assert!([A, B, C].into_iter().all(|node| holds(&mut world, node)), "{started}");
    }
}

/// Returns how many of thirty missing keys wait a quarter of the timeout for their leases.
fn slow_misses(world: &mut World) -> usize {
    let is_slow = |&at: &u64| {
        let began = world.now;
        let outcome = until_done(world, 0, Action::Load { key: Plan::key(at) });
        assert_matches!(outcome, Outcome::Load(_));
        world.now - began >= 250 * MS
    };
    (0..30).filter(is_slow).count()
}

/// Makes a node unresponsive, and waits until all clients have noticed.
fn silence(world: &mut World, node: u32) {
    world.cut(node, true);
    for client in 0..3 {
        until_done(world, client, delete());
    }
    world.run_for(4_000);
    assert_eq!(world.clients[0].coordinator.nodes()[node as usize].state, NodeState::Suspect);
}

#[test]
fn no_miss_waits_for_a_suspect_node() {
    let mut world = three();
    silence(&mut world, B);
    assert_eq!(slow_misses(&mut world), 0);
}

#[test]
fn no_miss_waits_for_a_node_whose_handshake_is_late() {
    let mut world = World::new(three().plan);
    world.cut(B, true);
    world.run_for(300);
    assert_eq!(slow_misses(&mut world), 0);
}

#[test]
fn clients_that_suspect_the_same_node_load_a_key_once() {
    for node in [A, B, C] {
        let mut world = three();
        silence(&mut world, node);
        for client in 0..3 {
            world.request(client, Action::Load { key: KEY.to_vec() });
        }
        world.run_for(1_000);
        assert_eq!([world.history.counts["loads"], world.history.counts["hits"]], [1, 2]);
    }
}

#[test]
fn new_clients_load_a_key_once_although_their_handshakes_end_in_any_order() {
    for slow in [A, B, C] {
        let mut world = World::new(three().plan);
        let wire = world.wire(0, slow);
        (wire.narrow_until, wire.free_at) = (200 * MS, 200 * MS);
        world.run_for(180);
        for client in 0..3 {
            world.request(client, Action::Load { key: KEY.to_vec() });
        }
        world.run_for(15);
        assert_eq!(world.history.counts["loads"], 1);
    }
}

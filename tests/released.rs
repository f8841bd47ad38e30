//! Backward compatibility: programs written for released versions of the crate still compile and
//! behave the same.
//!
//! `released/0.1.0/program.rs` has its own clock. It runs here with the `std` feature, and in
//! `tests/wasm.rs` without it. This file also tests the APIs that need `std`.
#![cfg(all(feature = "std", not(target_arch = "wasm32")))]

#[path = "released/0.1.0/program.rs"]
mod program;

use std::collections::hash_map::RandomState;
use std::error::Error;
use std::fmt::Debug;
use std::fs;
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use tidecache::{Cache, CacheBuilder, Clock, PolicyKind, SystemClock, TickingClock, future, sync};

#[test]
fn the_public_modules_of_0_1_0_keep_their_paths() {
    use tidecache::http::conditional::{Validation, validates};
    use tidecache::http::{age, delta, head, serve};

    let times = age::Times { requested_at_ms: 0, received_at_ms: 0 };
    assert_eq!(serve::headers_to_serve("a:1\nage:10\n", times, 2_500), "a:1\nage:12\n");
    let (request, stored) = (("GET", "if-none-match:\"a\"\n"), "etag:\"a\"\n");
    assert_eq!(validates(request, (200, stored), 0), Validation::NotModified);
    assert_eq!(head::head(stored, 200, stored), head::HeadVerdict::Update);
    assert_eq!(delta::DELTA_MAX, 1 << 31);
    assert_eq!(tidecache::wire::limits::KEY_BYTES_MAX, 1024);
}

#[test]
fn a_program_of_0_1_0_stores_reads_and_removes() {
    program::an_entry_comes_is_used_and_goes();
    program::an_entry_tells_its_times();
}

#[test]
fn the_builder_options_errors_and_policy_names_of_0_1_0_still_work() {
    program::a_builder_does_what_it_is_told();
    program::a_wrong_wish_has_an_error_of_its_own();
    program::policies_have_their_names();
}

#[test]
fn a_program_of_0_1_0_can_use_a_custom_clock_and_timer() {
    program::clocks_and_timers_are_what_a_program_brings();
    program::types_can_be_copied_compared_and_printed();
}

#[test]
fn a_program_of_0_1_0_has_the_clocks_of_std() -> Result<(), Box<dyn Error>> {
    struct Server {
        sessions: Mutex<Cache<String, u32>>,
    }
    let cache = Cache::builder().max_entries(10).policy(PolicyKind::Adaptive).build()?;
    let server = Server { sessions: Mutex::new(cache) };
    thread::scope(|scope| {
        scope.spawn(|| server.sessions.lock().map(|mut cache| cache.insert("a".into(), 1)).is_ok());
    });
    assert_eq!(server.sessions.lock().map(|mut cache| cache.take("a")).ok(), Some(Some(1)));

    let mut hashed: Cache<&str, u32, SystemClock, RandomState> =
        CacheBuilder::new().hasher(RandomState::new()).build()?;
    assert!(hashed.insert("a", 1) && hashed.contains("a"));

    let clock = TickingClock::start(Duration::from_millis(1))?;
    let mut ticking = Cache::builder().build_with_clock(clock.clone())?;
    assert!(ticking.insert("a", 1) && ticking.contains("a"));
    let (ticked, system) = (clock.now(), SystemClock::default());
    let started = system.now();
    assert!(clock.now() >= ticked && system.now() >= started);
    assert!(SystemClock::new().now() < started + Duration::from_secs(3600));
    Ok(())
}

#[test]
fn a_program_of_0_1_1_shares_caches_between_threads_and_tasks() {
    const fn is_handle<T: Clone + Debug + Send + Sync + 'static>() {}
    is_handle::<sync::Cache<String, u32>>();
    is_handle::<future::Cache<String, u32>>();

    let cache: sync::Cache<String, u32> = sync::Cache::new(10);
    let handle = cache.clone();
    let loaded = thread::spawn(move || handle.get_or_load("a", || 1)).join();
    assert_eq!((loaded.ok(), cache.get("a")), (Some(1), Some(1)));
}

#[test]
fn the_features_and_the_msrv_of_0_1_0_are_still_supported() {
    let manifest = fs::read_to_string("Cargo.toml").expect("the manifest is there");
    let (_, features) = manifest.split_once("[features]").expect("there are features");
    let features = features.split("\n[").next().unwrap_or_default();
    // The first three features exist since 0.1.0, and the others since 0.1.1.
    for name in ["default", "std", "node", "web", "tokio", "client", "redis", "nats"] {
        assert!(
            features.lines().any(|line| line.starts_with(&format!("{name} = "))),
            "programs that depend on tidecache with the feature `{name}` no longer build"
        );
    }
    let minor = env!("CARGO_PKG_RUST_VERSION").split('.').nth(1).and_then(|it| it.parse().ok());
    assert!(
        minor.is_some_and(|minor: u32| minor <= 89),
        "programs that are built with Rust 1.89, as both releases allow, no longer build"
    );
}

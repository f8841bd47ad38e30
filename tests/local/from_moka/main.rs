//! Checks docs/from-moka.md: a random program runs on moka (`original`), and translated as the page
//! says on Tidecache (`port`). Results, deadlines and listener calls must be equal.
//!
//! No cache has a size limit, since their policies choose different victims. A program runs on one
//! thread; `tests/local/sync_cache/surface.rs` shows the order of concurrent listener calls.
#![cfg(not(target_arch = "wasm32"))]

mod original;
mod port;
mod program;
#[path = "../../cluster/sim/random.rs"]
#[expect(dead_code, clippy::cast_possible_wrap, reason = "the simulator uses the rest")]
mod random;
#[path = "../../lib/search.rs"]
mod search;
mod timeline;

use original::Original;
use port::Port;
use program::{
    Answer, Call, Computed, Flavour, Load, LoadMethod, Program, Removal, Settings, Write,
};

/// A difference that the page lists. The port translates it, or else the comparison allows for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Difference {
    TouchIsNotCapped,
    OverwriteRestartsTtl,
    TakeSkipsListener,
    UpdateSkipsListener,
    RemovalMissesExpired,
    ExpiryIsReportedAtOtherTimes,
    InvalidatedLoadIsDropped,
    WriteBeatsError,
    WriteBeatsCompute,
}

/// Each difference, with the phrase that describes it in docs/from-moka.md.
const DIFFERENCES: [(Difference, &str); 9] = [
    (Difference::TouchIsNotCapped, "`touch` is not capped by `default_ttl`"),
    (Difference::OverwriteRestartsTtl, "An overwrite restarts `expire_after`"),
    (Difference::TakeSkipsListener, "`take` does not call the listener"),
    (Difference::UpdateSkipsListener, "`update` does not call the listener"),
    (Difference::RemovalMissesExpired, "`take` and `Op::Remove` return no expired value"),
    (Difference::ExpiryIsReportedAtOtherTimes, "Expired entries reach the listener at other times"),
    (Difference::InvalidatedLoadIsDropped, "is not stored, and never reaches the listener"),
    (Difference::WriteBeatsError, "a load that fails returns a value that was written meanwhile"),
    (Difference::WriteBeatsCompute, "A write during `and_compute_with` wins"),
];

const ONLY_IN_FUTURE: [Difference; 2] =
    [Difference::WriteBeatsError, Difference::WriteBeatsCompute];

/// The differences that the comparison allows for: all of the listed ones, apart from `except`.
#[derive(Clone, Copy)]
struct Known {
    except: Option<Difference>,
}

impl Known {
    fn has(self, difference: Difference) -> bool {
        self.except != Some(difference)
    }
}

#[test]
fn a_program_that_is_translated_by_the_page_behaves_as_on_moka() {
    for seed in search::seeds(0..search::amount(50, 1000)) {
        for flavour in [Flavour::Sync, Flavour::Future] {
            if let Err(mismatch) = compare(seed, flavour, Known { except: None }) {
                panic!("SEED={seed}, {flavour:?}: {mismatch}");
            }
        }
    }
}

#[test]
fn the_comparison_fails_without_any_one_of_the_listed_differences() {
    let page = include_str!("../../../docs/from-moka.md").replace("\n  ", " ");
    for (difference, words) in DIFFERENCES {
        assert!(page.contains(words), "the page does not say: {words}");
        for flavour in [Flavour::Sync, Flavour::Future] {
            if flavour == Flavour::Sync && ONLY_IN_FUTURE.contains(&difference) {
                continue;
            }
            let known = Known { except: Some(difference) };
            let seed = (0..200).find(|&seed| compare(seed, flavour, known).is_err());
            let seed = seed.unwrap_or_else(|| panic!("{flavour:?} passes without {difference:?}"));
            assert_eq!(compare(seed, flavour, Known { except: None }), Ok(()), "SEED={seed}");
        }
    }
}

/// Runs the program of a seed on both caches, and describes the first mismatch.
fn compare(seed: u64, flavour: Flavour, known: Known) -> Result<(), String> {
    let Program { settings, calls } = Program::new(seed);
    let (moka, port) = (Original::new(flavour, settings), Port::new(flavour, settings, known));
    let is_late = |removal: &mut Removal| {
        known.has(Difference::ExpiryIsReportedAtOtherTimes) && settings.expires_at_once(removal.1)
    };
    let (mut expired_in_moka, mut expired_in_port) = (Vec::new(), Vec::new());
    for (step, &call) in calls.iter().enumerate() {
        let mut expected = moka.run(call);
        if known.has(Difference::RemovalMissesExpired) {
            expected = without_expired(expected, settings);
        }
        if let Some(write) = winning_write(call, expected, flavour, known) {
            moka.restore(call, write);
        }
        if flavour == Flavour::Future && known.has(Difference::WriteBeatsError) {
            expected = with_value_for_error(call, expected, settings);
        }
        let actual = port.run(call);
        let (mut in_moka, mut in_port) = (moka.take_removals(), port.take_removals());
        expired_in_moka.extend(in_moka.extract_if(.., is_late).map(|(key, value, _)| (key, value)));
        expired_in_port.extend(in_port.extract_if(.., is_late).map(|(key, value, _)| (key, value)));
        // A call that removes several keys reports them in any order.
        in_moka.sort_by_key(|removal| (removal.0, removal.1));
        in_port.sort_by_key(|removal| (removal.0, removal.1));
        if (&expected, &in_moka) != (&actual, &in_port) {
            return Err(format!(
                "{settings:?}, step {step}, {call:?}\n moka: {expected:?}, {in_moka:?}\n \
                 port: {actual:?}, {in_port:?}"
            ));
        }
    }
    expired_in_moka.sort_unstable();
    expired_in_port.sort_unstable();
    if expired_in_moka != expired_in_port {
        return Err(format!("expired\n moka: {expired_in_moka:?}\n port: {expired_in_port:?}"));
    }
    Ok(())
}

/// Returns moka's answer as if an expired entry that it has removed had been freed before.
fn without_expired(answer: Answer, settings: Settings) -> Answer {
    match answer {
        Answer::Removed(Some(value)) if settings.expires_at_once(value) => Answer::Removed(None),
        Answer::Computed(Computed::Removed(value)) if settings.expires_at_once(value) => {
            Answer::Computed(Computed::StillNone)
        }
        _ => answer,
    }
}

/// Returns moka's answer as if a load that has failed had returned what was inserted meanwhile.
fn with_value_for_error(call: Call, answer: Answer, settings: Settings) -> Answer {
    let Call::Load(Load { method, meanwhile: Some(Write::Insert(_, value)), .. }) = call else {
        return answer;
    };
    let has_failed = matches!(answer, Answer::Loaded { value: None, .. });
    if !has_failed || settings.expires_at_once(value) {
        return answer;
    }
    let is_fresh = match method {
        LoadMethod::TryGetWith | LoadMethod::TryGetWithByRef => None,
        LoadMethod::OrTryInsertWith => Some(false),
        _ => return answer,
    };
    Answer::Loaded { value: Some(value), has_run: true, is_fresh }
}

/// Returns the write that happened during a call, if it wins in Tidecache and loses in moka.
fn winning_write(call: Call, answer: Answer, flavour: Flavour, known: Known) -> Option<Write> {
    match (call, answer) {
        (Call::Load(load), Answer::Loaded { value: Some(_), has_run: true, .. }) => {
            load.meanwhile.filter(|_| known.has(Difference::InvalidatedLoadIsDropped))
        }
        (Call::Compute(compute), _) if flavour == Flavour::Future => {
            compute.meanwhile.filter(|_| known.has(Difference::WriteBeatsCompute))
        }
        _ => None,
    }
}

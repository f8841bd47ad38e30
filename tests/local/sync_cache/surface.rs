//! Smaller parts of the API: getters for the limits, exported type names, and large values.

use std::sync::{Mutex, mpsc};
use std::thread;

use futures::executor::block_on;
use tidecache::future::EntrySelector;
use tidecache::sync::{Cache, Iter, Op};
use tidecache::{DefaultHashBuilder, future};

#[test]
fn max_entries_and_max_weight_return_the_current_limits() {
    let cache = Cache::<u32, u32>::builder().weigher(|_, _| 1).build().unwrap();
    assert_eq!((cache.max_entries(), cache.max_weight()), (None, None));
    cache.resize(0).unwrap();
    cache.resize_weight(50).unwrap();
    assert_eq!((cache.max_entries(), cache.max_weight()), (Some(0), Some(50)));
    assert_eq!(Cache::<u32, u32>::with_capacity(7).max_entries(), Some(7));
    assert_eq!(future::Cache::<u32, u32>::new(8).max_entries(), Some(8));

    let single = tidecache::Cache::<u32, u32>::with_capacity(9);
    assert_eq!((single.max_entries(), single.max_weight()), (Some(9), None));
    let weighed = tidecache::Cache::<u32, u32>::builder().weigher(|_, _| 1).max_weight(60);
    let weighed = weighed.build().unwrap();
    assert_eq!((weighed.max_entries(), weighed.max_weight()), (None, Some(60)));
}

#[test]
fn types_can_be_named_without_hashbrown() {
    let cache: future::Cache<u32, u32, DefaultHashBuilder> = future::Cache::new(10);
    let selector: EntrySelector<'_, u32, u32> = cache.entry(1);
    block_on(selector.or_insert_with(async { 10 }));
    let entries: Iter<'_, u32, u32> = (&cache).into_iter();
    assert_eq!(entries.collect::<Vec<_>>(), [(1, 10)]);
}

#[test]
fn values_of_8_kb_fit_the_stack_of_a_thread_in_a_debug_build() {
    const VALUE: [u8; 8192] = [7; 8192];
    type Write = fn(&future::Cache<u32, [u8; 8192]>, u32);
    let writes: [Write; 5] = [
        |cache, key| _ = cache.insert(key, VALUE),
        |cache, key| _ = cache.get_or_insert_with(key, || VALUE),
        |cache, key| _ = cache.compute(key, |_| Op::Put(VALUE)),
        |cache, key| _ = block_on(cache.get_with(key, async { VALUE })),
        |cache, key| _ = block_on(cache.entry(key).or_insert_with(async { VALUE })),
    ];
    for write in writes {
        // The table grows during these calls, which is when the stack is deepest.
        let fill = move || {
            let cache = future::Cache::builder().build().unwrap();
            (0..200).for_each(|key| write(&cache, key));
            cache.iter().filter(|(_, value)| *value == VALUE).count()
        };
        let worker = thread::Builder::new().stack_size(2 << 20).spawn(fill).unwrap();
        assert_eq!(worker.join().unwrap(), 200);
    }
}

#[test]
fn a_write_does_not_wait_for_the_listener_of_an_earlier_write() {
    let (log, calls) = mpsc::channel();
    let (resume, resumed) = mpsc::channel();
    let resumed = Mutex::new(resumed);
    let listener = move |_, value, _| {
        log.send(("begins", value)).unwrap();
        if value == 1 {
            resumed.lock().unwrap().recv().unwrap();
        }
        log.send(("ends", value)).unwrap();
    };
    let cache = Cache::builder().on_removal(listener).build().unwrap();
    cache.insert("key", 1);
    thread::scope(|scope| {
        scope.spawn(|| cache.insert("key", 2));
        assert_eq!(calls.recv(), Ok(("begins", 1)));
        cache.insert("key", 3);
        resume.send(()).unwrap();
    });
    assert_eq!(calls.try_iter().collect::<Vec<_>>(), [("begins", 2), ("ends", 2), ("ends", 1)]);
}

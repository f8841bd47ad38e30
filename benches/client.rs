//! Measures one case of `cluster::Client` or the `redis` crate, for
//! benches/js/rust-client/part.mjs.
//!
//! The arguments are: `nodes`, `engine` or `redis`; comma-separated URLs; `get` or `set`; the
//! number of concurrent calls; the number of runtime threads; the duration in milliseconds. It
//! prints a line of JSON. With `offer` as the third and last argument, it is the Rust counterpart
//! of tests/soak/links-caller.mjs.

use std::error::Error;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use redis::AsyncCommands;
use redis::aio::MultiplexedConnection;
use rustix::time::{ClockId, clock_gettime};
use tidecache::cluster::{Client, ClientBuilder};
use tokio::runtime::Builder;

type Failure = Box<dyn Error + Send + Sync>;

const KEYS: u64 = 1000;
const TTL_MS: u64 = 300_000;
const WARM_UP: Duration = Duration::from_millis(300);

#[derive(Clone)]
enum Contestant {
    Ours(Client),
    Redis(MultiplexedConnection),
}

impl Contestant {
    async fn connect(kind: &str, urls: &str) -> Result<Self, Failure> {
        if kind == "redis" {
            let client = redis::Client::open(urls)?;
            return Ok(Self::Redis(client.get_multiplexed_async_connection().await?));
        }
        let options = Client::builder().timeout(Duration::from_secs(5));
        Ok(Self::Ours(connect(options, kind, urls).await?))
    }

    async fn get(&mut self, key: &str) -> Result<(), Failure> {
        let value: Option<String> = match self {
            Self::Ours(client) => client.get(key).await?,
            Self::Redis(connection) => connection.get(key).await?,
        };
        value.map(drop).ok_or_else(|| "a stored key is missing".into())
    }

    async fn set(&mut self, key: &str, value: &str) -> Result<(), Failure> {
        match self {
            Self::Ours(client) => client.set(key, value).await?,
            Self::Redis(connection) => connection.pset_ex(key, value, TTL_MS).await?,
        }
        Ok(())
    }
}

async fn connect(options: ClientBuilder, kind: &str, urls: &str) -> Result<Client, Failure> {
    let options =
        if kind == "nodes" { options.nodes(urls.split(',')) } else { options.engine(urls) };
    let client = options.build()?;
    client.connect().await?;
    Ok(client)
}

/// Makes calls in `tasks` concurrent tasks for `span`, and returns the number of calls.
async fn load(who: &Contestant, is_get: bool, tasks: u64, span: Duration) -> Result<u64, Failure> {
    let end = Instant::now() + span;
    let tasks = (0..tasks).map(|task| {
        let (mut who, value) = (who.clone(), "x".repeat(100));
        tokio::spawn(async move {
            let mut calls = 0;
            while Instant::now() < end {
                let key = format!("key:{}", (task * 131 + calls * 617) % KEYS);
                if is_get { who.get(&key).await } else { who.set(&key, &value).await }?;
                calls += 1;
            }
            Ok::<u64, Failure>(calls)
        })
    });
    try_join_all(tasks).await?.into_iter().sum()
}

/// Starts calls at the rate that it reads from stdin, and prints how many succeeded and failed.
async fn offer(kind: &str, urls: &str) -> Result<(), Failure> {
    const KEYS: u64 = 100;
    static RATE: AtomicU64 = AtomicU64::new(0);
    static MOST: AtomicU64 = AtomicU64::new(0);
    static SUCCEEDED: AtomicU64 = AtomicU64::new(0);
    static FAILED: AtomicU64 = AtomicU64::new(0);
    let client = connect(Client::builder(), kind, urls).await?;
    for key in 0..KEYS {
        client.set(&format!("key:{key}"), &"x".repeat(1000)).await?;
    }
    std::thread::spawn(|| {
        for line in std::io::stdin().lines().map_while(Result::ok) {
            for (place, word) in [&RATE, &MOST].into_iter().zip(line.split(' ')) {
                place.store(word.parse().expect("a whole number"), Relaxed);
            }
        }
        std::process::exit(0);
    });
    let (mut ticks, mut due, mut begun) = (tokio::time::interval(Duration::from_millis(5)), 0, 0);
    for tick in 0..=u64::MAX {
        ticks.tick().await;
        let (succeeded, failed) = (SUCCEEDED.load(Relaxed), FAILED.load(Relaxed));
        if tick % 20 == 0 {
            println!("{succeeded} {failed}");
        }
        due += RATE.load(Relaxed);
        let room = MOST.load(Relaxed).saturating_sub(begun - succeeded - failed);
        for _ in 0..room.min(due / 200) {
            let (client, key) = (client.clone(), format!("key:{}", begun * 7 % (KEYS - 1)));
            tokio::spawn(async move {
                let ended = match begun % 5 {
                    0 => client.set(&key, &"x".repeat(1000)).await,
                    _ => client.get::<String>(&key).await.map(drop),
                };
                if ended.is_ok() { &SUCCEEDED } else { &FAILED }.fetch_add(1, Relaxed);
            });
            begun += 1;
        }
        due %= 200;
    }
    Ok(())
}

/// Returns the CPU time of all threads in nanoseconds.
fn cpu_ns() -> f64 {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    time.tv_sec as f64 * 1e9 + time.tv_nsec as f64
}

fn main() -> Result<(), Failure> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if let [kind, urls, _offer] = &arguments[..] {
        return Builder::new_current_thread().enable_all().build()?.block_on(offer(kind, urls));
    }
    let [kind, urls, op, tasks, threads, ms] = &arguments[..] else {
        println!("run by: cargo xtask bench --only rust-client");
        return Ok(());
    };
    let runtime = match threads.parse()? {
        1 => Builder::new_current_thread().enable_all().build()?,
        threads => Builder::new_multi_thread().worker_threads(threads).enable_all().build()?,
    };
    runtime.block_on(async {
        let (mut who, tasks) = (Contestant::connect(kind, urls).await?, tasks.parse()?);
        for key in 0..KEYS {
            who.set(&format!("key:{key}"), &"x".repeat(100)).await?;
        }
        load(&who, op == "get", tasks, WARM_UP).await?;
        let (cpu, begun) = (cpu_ns(), Instant::now());
        let calls =
            load(&who, op == "get", tasks, Duration::from_millis(ms.parse()?)).await? as f64;
        let (wall, cpu) = (begun.elapsed().as_secs_f64() * 1e9 / calls, (cpu_ns() - cpu) / calls);
        println!(r#"{{"wallNs":{wall},"cpuNs":{cpu}}}"#);
        Ok(())
    })
}

//! One cell of `cluster::Client` or of the crate `redis`, for benches/js/rust-client.mjs.
//!
//! Arguments: `nodes`, `engine` or `redis`; URLs with commas between them; `get` or `set`; calls
//! under way; threads of the runtime; milliseconds. It prints a line of JSON.

use std::error::Error;
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use redis::AsyncCommands;
use redis::aio::MultiplexedConnection;
use rustix::time::{ClockId, clock_gettime};
use tidecache::cluster::Client;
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
        let options = Client::builder().timeout(Duration::from_secs(5));
        let client = match kind {
            "nodes" => options.nodes(urls.split(',')).build()?,
            "engine" => options.engine(urls).build()?,
            _ => {
                let client = redis::Client::open(urls)?;
                return Ok(Self::Redis(client.get_multiplexed_async_connection().await?));
            }
        };
        client.connect().await?;
        Ok(Self::Ours(client))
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

/// Makes calls in `tasks` tasks for some time; returns how many.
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

/// Returns the CPU time of all threads in nanoseconds.
fn cpu_ns() -> f64 {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    time.tv_sec as f64 * 1e9 + time.tv_nsec as f64
}

fn main() -> Result<(), Failure> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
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

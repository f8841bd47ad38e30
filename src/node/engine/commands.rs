//! The commands of gateways: which keys they use, and how they run on any engine.

use futures::future::join_all;

use super::locks::KeyAccess;
use super::status::EngineStatus;
use crate::cluster::engine::gateway::decide;
use crate::cluster::engine::header::{HEADER_BYTES, LONG, PLAIN_BYTES_MAX, decode, has_header};
use crate::cluster::engine::{
    EngineError, EngineResult, EntryStore, StoredEntry, WriteCondition, wall_ms,
};
use crate::cluster::wire::limits::{FRAME_BYTES_MAX, VALUES_BYTES_MAX};
use crate::cluster::wire::{
    Command, Decoder, Encoder, EngineCommand, KeyScan, Protocol, Target, Update, UpdateReply, Words,
};

/// Returns the keys that a command reads or writes, and an estimate of the memory that it takes
/// beside its own bytes; `None` if the session answers the command, as it does for logins.
pub(crate) fn usage<'a>(command: &'a Command<'_>) -> Option<(KeyAccess<'a>, usize)> {
    let access = command.access();
    let keys = match access.target {
        Target::Connection | Target::Clients => return None,
        Target::Server => return Some((KeyAccess::None, KEY_BYTES)),
        // Earlier writes must be visible, and later ones must not be affected.
        Target::Prefix(_) | Target::Namespace(_) | Target::Pattern(_) => {
            return Some((KeyAccess::WritesAll, KEY_BYTES));
        }
        Target::Key(key) => vec![key],
        Target::Keys(words, step) => words.iter().step_by(step).collect(),
    };
    let gets_number =
        matches!(command, Command::Exists { .. } | Command::Ttl { .. } | Command::PTtl { .. });
    let gets_value = access.reads && !gets_number || matches!(command, Command::Update(_));
    let bytes = (keys.len() * KEY_BYTES).max(if gets_value { READ_BYTES } else { 0 });
    Some((if access.writes { KeyAccess::Writes(keys) } else { KeyAccess::Reads(keys) }, bytes))
}

/// Runs the command in `frame`, which the session has parsed before, and appends its reply.
#[deny(clippy::wildcard_enum_match_arm)]
pub(crate) async fn run(
    status: &EngineStatus,
    store: &EntryStore,
    mut frame: &[u8],
    protocol: Protocol,
    out: &mut Vec<u8>,
) -> EngineResult<()> {
    let mut decoder = Decoder::of_commands();
    let command = decoder.decode(&mut frame).ok().flatten().map(Command::parse);
    let Some(Ok(command)) = command else {
        return Err(EngineError::unsupported("ERR syntax error"));
    };
    let out = &mut Encoder::new(out, protocol);
    match command {
        Command::Engine(command) => return run_engine(status, store, command, protocol, out).await,
        Command::Get { key } => match store.find(key).await? {
            Some(found) => value(&found, out),
            None => out.null(),
        },
        Command::MGet { keys } => get_many(store, keys, out).await?,
        Command::Set { value, .. } if value.len() > PLAIN_BYTES_MAX => out.error(LONG.as_bytes()),
        Command::Set { key, value, ttl, condition } => {
            let ttl_ms = ttl.map(|ttl| ttl.as_millis() as u64);
            let is_set = store.put(key, &encoded(status, value), ttl_ms, condition.into()).await?;
            if is_set { out.ok() } else { out.null() }
        }
        Command::MSet { pairs } if pairs.iter().any(|word| word.len() > PLAIN_BYTES_MAX) => {
            out.error(LONG.as_bytes());
        }
        Command::MSet { pairs } => set_many(status, store, pairs, out).await?,
        Command::Del { keys } => out.integer(count(keys, |key| store.remove(key)).await?),
        Command::Exists { keys } => out.integer(count(keys, |key| store.has(key)).await?),
        Command::Expire { key, ttl } => {
            out.integer(i64::from(store.extend(key, Some(ttl.as_millis() as u64)).await?));
        }
        Command::Ttl { key } => {
            let left_ms = store.left(key).await?;
            out.integer(if left_ms < 0 { left_ms } else { (left_ms + 500) / 1000 });
        }
        Command::PTtl { key } => out.integer(store.left(key).await?),
        Command::Scan(request) => scan(store, request, out).await?,
        Command::Keys(request) => keys(store, request, out).await?,
        Command::Update(update) => run_update(status, store, &update).await?.encode(out),
        Command::FlushDb => {
            store.wipe(b"").await?;
            out.ok();
        }
        Command::Info { .. } => out.verbatim(*b"txt", status.info().as_bytes()),
        Command::DbSize => out.error(NO_COUNT),
        // The session answers all but the first.
        Command::Request(_)
        | Command::Nodes(_)
        | Command::Ping { .. }
        | Command::Hello { .. }
        | Command::Auth(_)
        | Command::Transaction(_)
        | Command::Time
        | Command::Catalog { .. }
        | Command::Client(_)
        | Command::Select
        | Command::Quit => out.error(NO_NODE),
    }
    Ok(())
}

async fn run_engine(
    status: &EngineStatus,
    store: &EntryStore,
    command: EngineCommand<'_>,
    protocol: Protocol,
    out: &mut Encoder<'_>,
) -> EngineResult<()> {
    match command {
        EngineCommand::Hello { protocol } => status.hello(store, protocol, out).await?,
        EngineCommand::Fetch { keys } => fetch(store, keys, out).await?,
        EngineCommand::Store { stored, .. } | EngineCommand::Fill { stored, .. }
            if !has_header(stored) =>
        {
            out.error(NO_HEADER);
        }
        EngineCommand::Store { key, stored, ttl_ms, condition } => {
            out.integer(i64::from(store.put(key, stored, ttl_ms, condition.into()).await?));
        }
        EngineCommand::Fill { key, stored, ttl_ms, ticket } => {
            out.integer(i64::from(
                store.put(key, stored, ttl_ms, WriteCondition::IfGuarded(ticket)).await?,
            ));
        }
        EngineCommand::Guard { key } => match store.guard(key).await? {
            Some(ticket) => out.bulk(&ticket),
            None => out.null(),
        },
        EngineCommand::Unguard { key, ticket } => {
            out.integer(i64::from(store.unguard(key, ticket).await?));
        }
        EngineCommand::Hold { key, token, ttl_ms } => {
            out.integer(i64::from(store.renew(key, token, ttl_ms).await?));
        }
        EngineCommand::Extend { key, ttl_ms } => {
            out.integer(i64::from(store.extend(key, ttl_ms).await?));
        }
        EngineCommand::Claim { key, token, ttl_ms } => {
            out.integer(i64::from(store.claim(key, token, ttl_ms).await?));
        }
        EngineCommand::Yield { key, token } => {
            out.integer(i64::from(store.release(key, token).await?));
        }
        EngineCommand::Wipe { prefix } => {
            store.wipe(prefix).await?;
            out.ok();
        }
        EngineCommand::Watch { .. } if protocol == Protocol::Resp2 => {
            out.error(b"NOPROTO pushes need HELLO 3");
        }
        EngineCommand::Watch { .. } => {
            status.subscribed.notify_one();
            status.changes.completed().await;
            out.ok();
        }
    }
    Ok(())
}

/// Runs a command such as `INCR`. One that only reads also works while the engine takes no writes.
async fn run_update(
    status: &EngineStatus,
    store: &EntryStore,
    update: &Update<'_>,
) -> EngineResult<UpdateReply> {
    if update.writes() {
        let header = status.versions.borrow_mut().header(0);
        return store.update(update, header).await;
    }
    let found = store.read(update.key).await?;
    Ok(decide(update, wall_ms(), found.as_deref().map(|stored| (stored, None)))?.1)
}

/// Adds a header to a plain value.
fn encoded(status: &EngineStatus, value: &[u8]) -> Vec<u8> {
    status.versions.borrow_mut().encode(value).0
}

/// Reads many keys, some at a time. Returns `None` if the entries, each with `overhead` bytes, are
/// longer than `max` together.
async fn find_all(
    store: &EntryStore,
    keys: Words<'_>,
    (overhead, max): (usize, usize),
) -> EngineResult<Option<Vec<Option<StoredEntry>>>> {
    let keys: Vec<_> = keys.iter().collect();
    let (mut all, mut bytes) = (Vec::with_capacity(keys.len()), 0);
    while all.len() < keys.len() {
        let are_small = !all.is_empty() && bytes / all.len() < SMALL_BYTES;
        let count = if are_small { PARALLEL_SMALL_READS } else { PARALLEL_READS };
        let some = keys[all.len()..].iter().take(count);
        for found in join_all(some.map(|key| store.find(key))).await {
            let found = found?;
            bytes += found.as_ref().map_or(NULL_BYTES, |found| found.stored.len() + overhead);
            all.push(found);
        }
        if bytes > max {
            return Ok(None);
        }
    }
    Ok(Some(all))
}

async fn fetch(store: &EntryStore, keys: Words<'_>, out: &mut Encoder<'_>) -> EngineResult<()> {
    let Some(all) = find_all(store, keys, (ENTRY_BYTES, FRAME_BYTES_MAX)).await? else {
        out.error(TOO_LONG);
        return Ok(());
    };
    out.array(keys.len());
    for found in all {
        match found {
            None => out.null(),
            Some(found) if !has_header(&found.stored) => {
                out.error(EngineError::of(&found.stored).text.as_bytes());
            }
            Some(found) => {
                out.array(2);
                out.bulk(&found.stored);
                out.integer(found.ttl_left_ms);
            }
        }
    }
    Ok(())
}

async fn get_many(store: &EntryStore, keys: Words<'_>, out: &mut Encoder<'_>) -> EngineResult<()> {
    // Values lose their header, which is longer than the framing that they gain.
    let Some(all) = find_all(store, keys, (0, VALUES_BYTES_MAX)).await? else {
        out.error(b"ERR the values are longer than a reply may be, get fewer of them");
        return Ok(());
    };
    out.array(keys.len());
    for found in all {
        match found.as_ref().map(|found| decode(&found.stored)) {
            // Redis replies the same for keys that are not strings.
            None | Some(None) => out.null(),
            Some(Some(stored)) => out.bulk(stored.value),
        }
    }
    Ok(())
}

async fn set_many(
    status: &EngineStatus,
    store: &EntryStore,
    pairs: Words<'_>,
    out: &mut Encoder<'_>,
) -> EngineResult<()> {
    let (keys, values) = (pairs.iter().step_by(2), pairs.iter().skip(1).step_by(2));
    let pairs: Vec<_> = keys.zip(values).collect();
    for some in pairs.chunks(PARALLEL_WRITES) {
        let sets = some.iter().map(async |(key, value)| {
            store.put(key, &encoded(status, value), None, WriteCondition::Always).await
        });
        join_all(sets).await.into_iter().collect::<Result<Vec<_>, _>>()?;
    }
    out.ok();
    Ok(())
}

async fn scan(
    store: &EntryStore,
    mut request: KeyScan<'_>,
    out: &mut Encoder<'_>,
) -> EngineResult<()> {
    request.count = request.count.min(SCANNED_MAX);
    let (next, keys) =
        if request.has_strings { store.scan(request).await? } else { (0, Vec::new()) };
    out.array(2);
    out.bulk(next.to_string().as_bytes());
    out.array(keys.len());
    for key in &keys {
        out.bulk(key);
    }
    Ok(())
}

/// Returns all keys that match.
async fn keys(
    store: &EntryStore,
    mut request: KeyScan<'_>,
    out: &mut Encoder<'_>,
) -> EngineResult<()> {
    let (mut all, mut bytes) = (Vec::new(), 0);
    loop {
        let (next, keys) = store.scan(request).await?;
        bytes += keys.iter().map(Vec::len).sum::<usize>();
        all.extend(keys);
        if bytes > VALUES_BYTES_MAX {
            out.error(b"ERR the keys are longer than 16 MiB together; use SCAN");
            return Ok(());
        }
        request.cursor = next;
        if next == 0 {
            break;
        }
    }
    // A scan of an engine may return a key twice.
    all.sort_unstable();
    all.dedup();
    out.array(all.len());
    for key in &all {
        out.bulk(key);
    }
    Ok(())
}

/// Returns for how many keys `of` is true, checking some at a time.
async fn count<'a, F>(keys: Words<'a>, of: impl Fn(&'a [u8]) -> F) -> EngineResult<i64>
where
    F: Future<Output = EngineResult<bool>>,
{
    let mut sum = 0;
    for some in keys.iter().collect::<Vec<_>>().chunks(PARALLEL_WRITES) {
        for holds in join_all(some.iter().map(|key| of(key))).await {
            sum += i64::from(holds?);
        }
    }
    Ok(sum)
}

/// Writes a value without its header.
fn value(found: &StoredEntry, out: &mut Encoder<'_>) {
    match decode(&found.stored) {
        Some(stored) => out.bulk(stored.value),
        None => out.error(EngineError::of(&found.stored).text.as_bytes()),
    }
}

/// Parallel reads of one call.
const PARALLEL_READS: usize = 16;
/// Parallel reads, if the entries so far had fewer than [`SMALL_BYTES`] on average.
const PARALLEL_SMALL_READS: usize = 64;
const SMALL_BYTES: usize = 1024;
/// Parallel calls that return no values.
const PARALLEL_WRITES: usize = 512;
/// The longest framing of an entry in a reply; an error in its place is not longer.
const ENTRY_BYTES: usize = 128;
const NULL_BYTES: usize = 5;
/// A reply can hold this many keys of any length.
const SCANNED_MAX: usize = 500;
/// The overhead of each key of a command.
const KEY_BYTES: usize = 64;
/// The estimate for a reply that has not arrived. A connection may have 64 reads under way, with at
/// most 64 MiB of replies.
const READ_BYTES: usize = 64 << 10;
const NO_NODE: &[u8] = b"UNSUPPORTED this is a gateway to an engine, not a node of a cluster; \
    use redisEngine({ url })";
const NO_COUNT: &[u8] = b"UNSUPPORTED engines cannot count the keys below a prefix";
const NO_HEADER: &[u8] =
    b"ERR a stored value must begin with a header of 20 bytes, see docs/redis.md";
const TOO_LONG: &[u8] = b"ERR the values are longer than 1 MiB together, get fewer of them";

const _: () = assert!(HEADER_BYTES == 20, "as the texts say");

//! Warm restarts: the file in which a node keeps its replicas from a stop to the next start.
//!
//! A node must never restore an outdated state, since it may have acknowledged newer writes. So:
//!
//! 1. [`StateFile::lock`]: one process at a time uses a path. Otherwise a process that is stopping
//!    could write the file after the next one has started without it.
//! 2. [`StateFile::take`] removes the file and syncs its folder before the node listens, also if
//!    the file was of no use. After a crash there is none.
//! 3. [`StateFile::save`] runs when no thread answers any more, and the file appears whole or not
//!    at all. It writes nothing if the lock file was removed, since step 1 then did not hold.
//!
//! There is no periodic snapshot, since it would bring back outdated values after a crash.

mod format;
#[cfg(all(any(test, fuzzing), feature = "node"))]
pub mod fuzz;

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, BufReader, ErrorKind, Read};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::process;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use crate::cluster::engine::wall_ms;
use crate::cluster::{Replica, ReplicaConfig, SavedVersions};
use crate::node::config::Config;
use crate::node::log::{Level, Log};
use format::{Header, MAGIC, Reader, VERSION};

/// The path of a state file, locked by this process.
pub(crate) struct StateFile {
    path: PathBuf,
    /// `PATH.lock`. It is empty while its holder serves, and has one byte while its holder stops.
    lock: File,
    epoch: u64,
    id: Vec<u8>,
    log: Log,
}

/// How long a start waits for a process that has the file and has not begun to stop.
const LOCK_TIMEOUT: Duration = Duration::from_secs(2);

const RETRY: Duration = Duration::from_millis(10);

/// Checks that a node could start with `path`, without changing the file or taking the lock.
pub(crate) fn check(path: &Path) -> io::Result<()> {
    let probe = beside(path, &format!("check{}", process::id()));
    open(path)?;
    create(&probe)?;
    remove(&probe)?;
    // Both may contain zeros: `.lock` while its holder stops, `.tmp` after a power failure.
    let is_zero = |head: &[u8]| head.iter().all(|byte| *byte == 0);
    check_beside(path, "lock", |head| head.len() <= 1 && is_zero(head))?;
    check_beside(path, "tmp", |head| MAGIC.starts_with(head) || is_zero(head))
}

/// Refuses a file beside the state file that the node would overwrite or remove, unless `is_own`
/// accepts its first bytes.
fn check_beside(path: &Path, ending: &str, is_own: impl Fn(&[u8]) -> bool) -> io::Result<()> {
    let path = beside(path, ending);
    let is_usable = fs::symlink_metadata(&path).and_then(|found| {
        let mut head = Vec::new();
        if found.is_file() {
            let file = OpenOptions::new().read(true).write(true).open(&path)?;
            file.take(MAGIC.len() as u64).read_to_end(&mut head)?;
        }
        Ok(found.is_file() && is_own(&head))
    });
    let why = match is_usable {
        Ok(false) => "was not written by tidecache-node; use another path, or remove it".into(),
        Err(error) if error.kind() != ErrorKind::NotFound => {
            format!("cannot be opened: {error}; check its permissions")
        }
        _ => return Ok(()),
    };
    Err(io::Error::other(format!("the .{ending} beside it {why}")))
}

impl StateFile {
    /// Takes the lock of `path`. Waits for a process that is stopping.
    pub(crate) async fn lock(path: &Path, config: &Config) -> io::Result<Self> {
        check(path)?;
        let lock = create(&beside(path, "lock"))?;
        let (log, mut since) = (Log::new(config.log), None);
        loop {
            match lock.try_lock() {
                Ok(()) => break,
                Err(TryLockError::Error(error)) => return Err(error),
                Err(TryLockError::WouldBlock) => sleep_until(Instant::now() + RETRY).await,
            }
            let since = since.get_or_insert_with(|| {
                log.line(Level::Info, "waiting", &[("why", IN_USE.into())]);
                Instant::now()
            });
            if since.elapsed() > LOCK_TIMEOUT && lock.metadata()?.len() == 0 {
                return Err(io::Error::other(format!(
                    "{IN_USE}; each node needs a path of its own"
                )));
            }
        }
        lock.set_len(0)?;
        let id = if config.has_id { config.id.clone().into_bytes() } else { Vec::new() };
        Ok(Self { path: path.into(), lock, epoch: config.epoch, id, log })
    }

    /// Returns a replica for each of `configs`, with the keys that `shard_of` assigns to it, and
    /// removes the file. Returns none if the node has to start empty; the log says why.
    pub(crate) fn take(
        &self,
        configs: Vec<ReplicaConfig>,
        shard_of: impl Fn(&[u8]) -> usize,
    ) -> io::Result<Vec<Replica>> {
        let started = Instant::now();
        let read = match open(&self.path)? {
            Some(reader) => self.read(reader, wall_ms(), configs, shard_of),
            None => Ok(Err((Level::Info, "there is no state file".into()))),
        };
        let read = read.or_else(|error| {
            let why = (Level::Warn, "the state file is damaged".into());
            if format::is_damage(&error) { Ok(Err(why)) } else { Err(error) }
        })?;
        remove(&beside(&self.path, "tmp"))?;
        remove(&self.path)?;
        self.sync_folder()?;
        match &read {
            Ok(replicas) => self.log_counts("restored", replicas, started),
            Err((level, why)) => self.log.line(*level, "empty", &[("why", why.as_str().into())]),
        }
        Ok(read.unwrap_or_default())
    }

    /// Makes the next process wait for this one, however long it takes to stop.
    pub(crate) fn announce_stop(&self) {
        // If this fails, the next process may give up early, and says so.
        let _ = self.lock.set_len(1);
    }

    /// Writes the replicas of all threads, which must not answer afterwards.
    pub(crate) fn save(&self, replicas: &[Replica]) -> io::Result<()> {
        self.announce_stop();
        let (started, saved_ms, partial) = (Instant::now(), wall_ms(), beside(&self.path, "tmp"));
        let versions = replicas.iter().map(Replica::saved_versions);
        let versions = versions.fold(SavedVersions::default(), SavedVersions::merge);
        let header = Header { epoch: self.epoch, saved_ms, versions, id: self.id.clone() };
        let keys = replicas.iter().flat_map(|replica| replica.saved_keys(saved_ms));
        let written = private().create_new(true).open(&partial).and_then(|mut file| {
            format::write(&mut file, &header, keys)?;
            file.sync_all()?;
            self.check_lock()?;
            fs::rename(&partial, &self.path)
        });
        if let Err(error) = written {
            let _ = fs::remove_file(partial);
            return Err(io::Error::other(format!("{error}; the next start will be empty")));
        }
        self.sync_folder()?;
        self.log_counts("saved", replicas, started);
        Ok(())
    }

    /// Fails if the lock file was removed or replaced: another process may have served meanwhile.
    fn check_lock(&self) -> io::Result<()> {
        let held = self.lock.metadata()?;
        match fs::symlink_metadata(beside(&self.path, "lock")) {
            Ok(found) if (found.dev(), found.ino()) == (held.dev(), held.ino()) => Ok(()),
            _ => Err(io::Error::other("the .lock beside it was removed while the node ran")),
        }
    }

    /// Returns the replicas, or why the file is unusable.
    fn read(
        &self,
        mut reader: Reader<impl Read>,
        now_ms: u64,
        configs: Vec<ReplicaConfig>,
        shard_of: impl Fn(&[u8]) -> usize,
    ) -> io::Result<Result<Vec<Replica>, (Level, String)>> {
        let header = reader.header()?;
        if let Some(why) = self.why_unusable(&header, &configs[0], now_ms) {
            return Ok(Err(why));
        }
        // A replica forgets keys older than `max_ttl` without raising a floor. If that setting is
        // lower than before, other nodes may still hold older values of the saved keys.
        let SavedVersions { floor, newest } = header.versions;
        let versions = SavedVersions { floor: floor.max(newest), newest };
        let resume = |config| Replica::resume(config, versions);
        let mut replicas: Vec<_> = configs.into_iter().map(resume).collect();
        while let Some(saved) = reader.key()? {
            replicas[shard_of(&saved.key)].restore(now_ms, &saved);
        }
        Ok(Ok(replicas))
    }

    /// Returns why this node must not continue from a file.
    fn why_unusable(
        &self,
        header: &Header,
        config: &ReplicaConfig,
        now_ms: u64,
    ) -> Option<(Level, String)> {
        let Header { epoch, saved_ms, versions, .. } = *header;
        let latest_ms = saved_ms.max(versions.floor.ms()).max(versions.newest.ms());
        let (level, what) = if epoch != self.epoch {
            (Level::Info, format!("belongs to epoch {epoch}"))
        } else if header.id != self.id && !header.id.is_empty() && !self.id.is_empty() {
            (Level::Warn, "belongs to a node with another id".into())
        } else if latest_ms > now_ms + config.max_drift_ms {
            // The node would refuse writes until its clock has caught up.
            (Level::Warn, "is from the future; the clock was set back".into())
        } else if latest_ms + config.max_ttl_ms < now_ms {
            (Level::Info, "is older than max_ttl".into())
        } else {
            return None;
        };
        Some((level, format!("the state file {what}")))
    }

    fn sync_folder(&self) -> io::Result<()> {
        let folder = self.path.parent().filter(|folder| *folder != Path::new(""));
        File::open(folder.unwrap_or(Path::new(".")))?.sync_all()
    }

    fn log_counts(&self, event: &str, replicas: &[Replica], started: Instant) {
        let sum = |count: fn(&Replica) -> usize| replicas.iter().map(count).sum::<usize>().into();
        let took_ms = started.elapsed().as_millis() as u64;
        let (entries, gone) = (sum(|it| it.counts().0), sum(|it| it.counts().1));
        let fields = [("entries", entries), ("gone", gone), ("took_ms", took_ms.into())];
        self.log.line(Level::Info, event, &fields);
    }
}

const IN_USE: &str = "another process uses the state file";

/// Returns a reader at the header; `None` if the file is missing or empty. Refuses any file that is
/// not a state file of this version, since the node would remove it.
fn open(path: &Path) -> io::Result<Option<Reader<BufReader<File>>>> {
    let refuse = |why: &str| Err(io::Error::other(why));
    match fs::symlink_metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
        Ok(found) if !found.is_file() => {
            return refuse("is a folder, link or device; name a file, such as FOLDER/state");
        }
        Ok(found) if found.len() == 0 => return Ok(None),
        Ok(_) => {}
    }
    let mut reader = Reader::new(BufReader::with_capacity(1 << 16, File::open(path)?));
    match reader.version() {
        Ok(Some(VERSION)) => Ok(Some(reader)),
        Ok(Some(version)) => refuse(&format!(
            "has format {version}, and this server reads format {VERSION}; start a newer server, \
             or remove the file"
        )),
        Err(error) if !format::is_damage(&error) => Err(error),
        _ => refuse("is not a tidecache-node state file; use another path, or remove it"),
    }
}

/// Returns the options to write a file that only this user can read.
fn private() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.write(true).create(true).mode(0o600);
    options
}

/// Opens or creates a file beside the state file.
fn create(path: &Path) -> io::Result<File> {
    let remedy = "its folder must exist, and this user must be able to write there";
    private().open(path).map_err(|error| io::Error::other(format!("{error}; {remedy}")))
}

fn beside(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(format!(".{ending}"));
    name.into()
}

fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(io::Error::other(format!("cannot be removed: {error}")))
        }
        _ => Ok(()),
    }
}

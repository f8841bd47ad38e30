//! What a gateway reports about its engine and itself.

use std::cell::{Cell, RefCell};

use tokio::sync::Notify;

use crate::cluster::engine::changes::{ChangeFeed, OnChange};
use crate::cluster::engine::header::VersionGenerator;
use crate::cluster::engine::{EngineResult, EntryStore, wall_ms};
use crate::cluster::wire::{ENGINE_PROTOCOL, Encoder};

/// The status of a gateway.
pub(crate) struct EngineStatus {
    pub(crate) name: &'static str,
    /// The prefix of all keys.
    pub(crate) prefix: Vec<u8>,
    pub(crate) versions: RefCell<VersionGenerator>,
    pub(crate) calls: Cell<u64>,
    pub(crate) failures: Cell<u64>,
    /// Whether the last health check succeeded.
    pub(crate) is_up: Cell<bool>,
    pub(crate) changes: ChangeFeed<Box<dyn OnChange>>,
    /// Notified when a client asks for changes.
    pub(crate) subscribed: Notify,
}

impl EngineStatus {
    pub(crate) fn new(name: &'static str, prefix: &str, publish: Box<dyn OnChange>) -> Self {
        Self {
            name,
            prefix: prefix.into(),
            versions: RefCell::default(),
            calls: Cell::new(0),
            failures: Cell::new(0),
            is_up: Cell::new(false),
            changes: ChangeFeed::new(publish),
            subscribed: Notify::new(),
        }
    }

    /// Describes the engine; fails if no server can be reached.
    pub(crate) async fn hello(
        &self,
        store: &EntryStore,
        protocol: u64,
        out: &mut Encoder<'_>,
    ) -> EngineResult<()> {
        if protocol != ENGINE_PROTOCOL {
            let error = format!(
                "UNSUPPORTED this gateway speaks version {ENGINE_PROTOCOL} of the engines' \
                 commands, the client {protocol}; upgrade the older"
            );
            out.error(error.as_bytes());
            return Ok(());
        }
        let info = store.info().await?;
        out.map(11);
        let texts: [(&str, &[u8]); 3] = [
            ("engine", info.name.as_bytes()),
            ("version", info.version.as_bytes()),
            ("prefix", &self.prefix),
        ];
        for (name, text) in texts {
            out.bulk(name.as_bytes());
            out.bulk(text);
        }
        let numbers = [
            ("protocol", ENGINE_PROTOCOL),
            ("wall", wall_ms()),
            ("min_ttl", store.limits().ttl_ms_min),
            ("max_value", store.limits().stored_bytes_max as u64),
            ("watch", 1),
        ];
        for (name, number) in numbers {
            out.bulk(name.as_bytes());
            out.unsigned(number);
        }
        // Entries may live forever.
        out.bulk(b"max_ttl");
        out.integer(-1);
        out.bulk(b"servers");
        out.array(info.servers.len());
        for (name, is_up) in &info.servers {
            out.array(2);
            out.bulk(name.as_bytes());
            out.bulk(if *is_up { b"up" } else { b"down" });
        }
        // It has `TC.HOLD`, `TC.GUARD`, `TC.FILL` and `TC.UNGUARD`.
        out.bulk(b"guards");
        out.integer(1);
        Ok(())
    }

    /// Returns the text of `INFO`.
    pub(crate) fn info(&self) -> String {
        let (calls, failures) = (self.calls.get(), self.failures.get());
        format!(
            "# Server\r\ntidecache_version:{}\r\nredis_version:7.0.0\r\nloading:0\r\n\r\n\
             # Engine\r\nengine:{}\r\nengine_up:{}\r\nengine_calls:{calls}\r\n\
             engine_failures:{failures}\r\n",
            env!("CARGO_PKG_VERSION"),
            self.name,
            u8::from(self.is_up.get()),
        )
    }
}

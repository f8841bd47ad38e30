//! A stand-in for your database. Each call takes 100 ms.

use std::collections::HashMap;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::sleep;

pub(crate) struct Database {
    pub(crate) articles: Mutex<HashMap<u32, String>>,
    pub(crate) reads: AtomicUsize,
    pub(crate) is_down: AtomicBool,
}

impl Default for Database {
    fn default() -> Self {
        let articles = Mutex::new(HashMap::from([(1, "Low tide at noon\n".to_string())]));
        Self { articles, reads: AtomicUsize::new(0), is_down: AtomicBool::new(false) }
    }
}

impl Database {
    pub(crate) async fn read(&self, id: u32) -> io::Result<Option<String>> {
        self.reads.fetch_add(1, Relaxed);
        self.connect().await?;
        Ok(self.articles.lock().await.get(&id).cloned())
    }

    pub(crate) async fn write(&self, id: u32, text: String) -> io::Result<()> {
        self.connect().await?;
        self.articles.lock().await.insert(id, text);
        Ok(())
    }

    async fn connect(&self) -> io::Result<()> {
        sleep(Duration::from_millis(100)).await;
        if self.is_down.load(Relaxed) {
            return Err(io::Error::other("the database does not answer"));
        }
        Ok(())
    }
}

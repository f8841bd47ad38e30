//! Prints the hit ratio of the thread-safe cache on a trace: `cargo run --release --example
//! hit_ratio FILE SIZE...`
//!
//! The file contains the key of each request as a little-endian `u32`.

use std::env;
use std::error::Error;
use std::fs;

use tidecache::sync::Cache;

fn main() -> Result<(), Box<dyn Error>> {
    let mut words = env::args().skip(1);
    let Some(file) = words.next() else {
        println!("hit_ratio FILE SIZE...");
        return Ok(());
    };
    let bytes = fs::read(&file)?;
    let keys: Vec<u32> = bytes.as_chunks().0.iter().map(|&key| u32::from_le_bytes(key)).collect();
    for size in words {
        let cache = Cache::new(size.parse()?);
        for &key in &keys {
            cache.get_or_insert_with(key, || ());
        }
        println!("{file} {size} {:.4}", cache.stats().hit_rate());
    }
    Ok(())
}

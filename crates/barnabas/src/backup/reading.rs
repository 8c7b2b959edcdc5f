//! What the commands share: opening the backups for reading, and showing one of them and the progress.

use std::cell::RefCell;
use std::time::Instant;

use anyhow::{Context, Result};
use backup::{Repository, StoreBucket, Summary};
use client::Properties;
use serde_json::{Value, json};
use tools::ProgressLine;

use super::settings::{self, URL};

pub fn block_on<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work)
}

/// `url` replaces that of `properties`, which give the credentials and the key.
pub async fn open(properties: &Properties, url: Option<&str>) -> Result<Repository<StoreBucket>> {
    let mut properties = properties.clone();
    properties.extend(url.map(|url| (URL.to_owned(), url.to_owned())));
    let location = settings::location(&properties)?;
    let location = location
        .with_context(|| format!("name the backups with --from URL, or with a file that sets {URL}"))?;
    for warning in location.warnings() {
        server::node::warn(warning);
    }
    let key = settings::encryption_key(&properties)?;
    let has_key = key.is_some();
    let repository = Repository::open(StoreBucket::open(&location)?, key).await?;
    if has_key && !repository.is_encrypted() {
        server::node::warn(&format!(
            "the backups in {location} are not encrypted, so the key does not authenticate them"
        ));
    }
    Ok(repository)
}

pub fn time(summary: &Summary) -> String {
    tools::dates::format(summary.time_ms, "yyyy-MM-dd'T'HH:mm:ss'Z'")
}

pub fn size(bytes: u64) -> String {
    tools::live::size(i64::try_from(bytes).unwrap_or(i64::MAX))
}

pub fn summary_json(summary: &Summary) -> Value {
    json!({
        "backup": summary.number,
        "time": time(summary),
        "time_ms": summary.time_ms,
        "complete": summary.is_complete(),
        "partitions_behind": summary.partitions_behind,
        "topics": summary.topics,
        "bytes": summary.bytes,
    })
}

/// Shows on standard error how many of the bytes are done.
pub struct Progress {
    verb: &'static str,
    total: u64,
    started: Instant,
    state: RefCell<(u64, ProgressLine)>,
}

impl Progress {
    pub fn new(verb: &'static str, total: u64) -> Progress {
        Progress { verb, total, started: Instant::now(), state: RefCell::new((0, ProgressLine::new())) }
    }

    pub fn add(&self, bytes: u64) {
        let (done, line) = &mut *self.state.borrow_mut();
        *done += bytes;
        let percent = *done * 100 / self.total.max(1);
        let seconds = self.started.elapsed().as_secs();
        // A single line with the first few bytes would look like work that has stopped.
        if seconds == 0 {
            return;
        }
        line.show(
            &format!("{} {} of {} ({percent} %) in {seconds} s", self.verb, size(*done), size(self.total)),
            None,
        );
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.state.get_mut().1.clear();
    }
}

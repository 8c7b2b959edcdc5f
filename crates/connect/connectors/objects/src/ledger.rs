//! Puts the closed files of one topic partition into the store, so that each record is there once.
//!
//! ```text
//! stage the files -> replace the marker -> publish the files -> take the files off the marker
//!    (invisible)      (the commit point)      (repeatable)
//! ```
//! After a crash before the commit point nothing is visible, and the records are read again. After a later crash the
//! next task publishes the marker's files and skips their records. So neither names nor contents need to be
//! reproducible. Of two tasks that start from one marker, only one can replace it. The other drops its files.

use std::sync::Arc;

use connect_api::{Error, Health, Result, TopicPartition};

use crate::marker::{Marker, Progress};
use crate::store::{Finished, Staged, Store, Stored};

const NAME_BYTES_MAX: usize = 1024;

/// Where the files and the markers of a connector go.
#[derive(Clone)]
pub struct Target {
    pub store: Arc<dyn Store>,
    pub marker_folder: String,
    /// Without markers in the store, a crash can double records.
    pub keeps_markers: bool,
    pub health: Health,
}

impl Target {
    /// Whether the connector's Parquet files have real types. The first task to ask stores the answer for all later ones.
    pub fn has_real_types(&self, is_new: bool) -> Result<bool> {
        const REAL: &[u8] = br#"{"real_types":true}"#;
        // Without the checksum of the layout, so that the types outlast a change of it.
        let (connector, _) = self.marker_folder.rsplit_once('-').unwrap_or((&self.marker_folder, ""));
        let name = format!("{connector}.types");
        let own = if is_new { REAL } else { br#"{"real_types":false}"# };
        if self.store.read(&name)?.is_none() && self.store.replace(&name, None, own)? {
            return Ok(is_new);
        }
        let stored = self.store.read(&name)?;
        let stored =
            stored.ok_or_else(|| Error::retriable(format_args!("Another task is writing {name}.")))?;
        Ok(stored.bytes == REAL)
    }

    /// Refuses a name that cannot be published. Once it is in a marker, every restart of the task would fail on it.
    pub fn check_name(&self, name: &str) -> Result<()> {
        let is_too_long = |part: &str| part.len() > self.store.segment_bytes_max();
        if name.len() > NAME_BYTES_MAX || name.split('/').any(is_too_long) {
            return Err(Error::data("The record's file name is too long."));
        }
        let holds_markers = self.marker_folder.strip_prefix(name).is_some_and(|rest| rest.starts_with('/'));
        if holds_markers || name.split('/').any(|part| matches!(part, "" | "." | "..")) {
            return Err(Error::data("The record's file name is empty, or is the name of a directory."));
        }
        Ok(())
    }
}

pub struct Ledger {
    target: Target,
    name: String,
    /// The marker as this task last saw it.
    marker: Marker,
    is_loaded: bool,
    /// How many of the marker's files this task has published.
    published: usize,
    queue: Vec<Finished>,
    /// The progress once the queue is committed.
    queue_end: Progress,
    /// The first files of the queue.
    staged: Vec<Staged>,
    /// Files that were staged before the marker was read. Once this task has replaced it, they cannot be committed.
    leftovers: Vec<Staged>,
}

impl Ledger {
    pub fn new(target: Target, partition: &TopicPartition) -> Ledger {
        let name = format!("{}/_{}+{}", target.marker_folder, partition.topic, partition.partition);
        let (marker, queue, queue_end, staged, leftovers) = Default::default();
        Ledger { target, name, marker, is_loaded: false, published: 0, queue, queue_end, staged, leftovers }
    }

    pub fn enqueue(&mut self, files: Vec<Finished>, end: Progress) {
        self.queue.extend(files);
        self.queue_end = end;
    }

    /// Publishes the queue. After an error the next call goes on at the same step.
    ///
    /// The first call returns the progress in the store. So does a call that has dropped the queue because another task
    /// was faster: the caller must then read the queue's records again.
    pub fn commit(&mut self) -> Result<Option<Progress>> {
        if self.is_loaded && self.publish()? && self.commit_queue()? && self.publish()? {
            return Ok(None);
        }
        self.load().map(Some)
    }

    /// Makes the sink forget which records it has written, for a user who sets the offsets.
    pub fn forget(&mut self) -> Result<()> {
        self.load()?;
        let is_done =
            self.marker.serial == 0 || self.replace(self.marker.followed_by(Progress::default()))?;
        if is_done { Ok(()) } else { Err(self.contended()) }
    }

    fn load(&mut self) -> Result<Progress> {
        self.is_loaded = false;
        self.leftovers = self.target.store.leftovers(&self.name);
        for _ in 0..5 {
            if self.target.keeps_markers {
                (self.marker, self.published) = (self.read()?.1, 0);
            }
            if self.publish()? {
                // Only now: a replacement whose answer was lost may have committed these files.
                self.staged.drain(..).for_each(|file| self.target.store.discard(&file));
                self.queue.clear();
                self.is_loaded = true;
                return Ok(self.marker.progress.clone());
            }
        }
        Err(self.contended())
    }

    fn commit_queue(&mut self) -> Result<bool> {
        let Some(first_offset) = self.queue.iter().map(|file| file.first_offset).min() else {
            return Ok(true);
        };
        for file in self.queue.iter().skip(self.staged.len()) {
            if self.would_replace_old_file(file)? {
                // If the marker has changed, the file may be that of the task that has changed it.
                if self.target.keeps_markers && self.read()?.1 != self.marker {
                    return Ok(false);
                }
                let text = format!(
                    "The topic was created again, and its file {} would replace one of the old topic. Move the old files \
                     away or change the connector's directory, and restart the task.",
                    file.name
                );
                // Without markers, a restart would forget the old topic.
                return Err(Error::failed(text).permanent());
            }
            self.staged.push(self.target.store.stage(&self.name, file)?);
        }
        let next = self.marker.followed_by(self.queue_end.clone());
        let is_committed = self.replace(Marker { first_offset, files: self.staged.clone(), ..next })?;
        if is_committed {
            self.queue.clear();
            self.staged.clear();
            self.leftovers.drain(..).for_each(|file| self.target.store.discard(&file));
        }
        Ok(is_committed)
    }

    fn would_replace_old_file(&self, file: &Finished) -> Result<bool> {
        let is_reused = file.has_offset_in_name && file.first_offset < self.queue_end.reused_below;
        Ok(is_reused && self.target.store.has(&file.name)?)
    }

    /// Returns false if the marker must be read again.
    fn publish(&mut self) -> Result<bool> {
        let progress = self.marker.progress.clone();
        while let Some(file) = self.marker.files.get(self.published) {
            if !self.target.store.publish(file)? {
                let next_offset = self.marker.first_offset;
                let text = format_args!(
                    "{} is neither staged nor in place. The sink writes the records from offset {next_offset} again, so some may be duplicated.",
                    file.name
                );
                self.target.health.report_incident(&self.name, text);
                self.is_loaded = false;
                return self
                    .replace(self.marker.followed_by(Progress { next_offset, last_ms: None, ..progress }))
                    .map(|_| false);
            }
            self.published += 1;
        }
        // A later task could not tell a file that a reader has moved away from one that was never published.
        Ok(self.marker.files.is_empty() || self.replace(self.marker.followed_by(progress))?)
    }

    /// Returns false if another task has changed the marker.
    fn replace(&mut self, new: Marker) -> Result<bool> {
        if self.target.keeps_markers {
            // The first read also guards stores that ignore conditions. Both find a write whose answer was lost.
            let (stored, found) = self.read()?;
            let is_replaced = found == new
                || (found == self.marker
                    && (self.target.store.replace(&self.name, stored.as_ref(), &new.encode())?
                        || self.read()?.1 == new));
            if !is_replaced {
                return Ok(false);
            }
        }
        (self.marker, self.published) = (new, 0);
        Ok(true)
    }

    fn read(&self) -> Result<(Option<Stored>, Marker)> {
        let stored = self.target.store.read(&self.name)?;
        let marker = Marker::decode(stored.as_ref().map_or(&[], |stored| &stored.bytes)).ok_or_else(|| {
            Error::failed(format_args!(
                "The marker {} is damaged or from a later version. Delete it to continue from the committed offset.",
                self.name
            ))
        })?;
        Ok((stored, marker))
    }

    fn contended(&self) -> Error {
        Error::retriable(format_args!("Another task keeps changing the marker {}.", self.name))
    }
}

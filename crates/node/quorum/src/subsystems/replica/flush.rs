//! Makes the metadata log durable. One sync at a time runs on a disk worker. Records that are appended
//! meanwhile share the next sync.

use actor::event::{DirectoryIndex, DiskFailure, DiskToken, Effect, Level};
use actor::turn::Turn;
use platform::Time;
use raft::{Input, RaftLog};
use storage::FlushedTo;
use types::Offset;

use super::Replica;
use crate::clock::monotonic_ms;
use crate::log::disk_reserve::WriteError;

const APPEND_ERROR_INTERVAL_US: u64 = 60_000_000;

#[derive(Debug, Default)]
pub(super) struct Flushing {
    /// Set while a flush that raft has requested is waiting to start. The value is raft's log generation, which changes
    /// with every truncation.
    requested: Option<u64>,
    running: Option<RunningFlush>,
    last_token: u64,
    last_duration_ms: i64,
    next_append_error_us: u64,
}

#[derive(Debug)]
struct RunningFlush {
    token: DiskToken,
    to: FlushedTo,
    generation: u64,
    end: Offset,
    began_ms: i64,
}

impl Flushing {
    pub fn request(&mut self, generation: u64) {
        self.requested = Some(generation);
    }

    pub fn is_idle(&self) -> bool {
        self.requested.is_none() && self.running.is_none()
    }
}

impl Replica {
    /// Why the last fetched records were not appended.
    pub fn take_append_error(&mut self) -> Option<WriteError> {
        self.log.take_append_error()
    }

    /// How long the running sync has taken so far, and how long the last one took.
    pub fn flush_durations_ms(&self, now: Time) -> (i64, i64) {
        let running_ms =
            self.flushing.running.as_ref().map_or(0, |running| monotonic_ms(now) - running.began_ms);
        (running_ms, self.flushing.last_duration_ms)
    }

    /// Tells the operator that this follower's log does not take the leader's records.
    pub fn report_append_error(&mut self, error: &WriteError, turn: &mut Turn<'_>) {
        if turn.now.monotonic_us >= self.flushing.next_append_error_us {
            self.flushing.next_append_error_us = turn.now.monotonic_us + APPEND_ERROR_INTERVAL_US;
            let text = format!(
                "this node keeps its old metadata and fetches again, because it cannot append to its metadata log: {error}"
            );
            turn.log(Level::Error, text);
        }
    }

    pub fn start_flush(&mut self, turn: &mut Turn<'_>) -> Result<(), String> {
        if self.flushing.running.is_some() {
            return Ok(());
        }
        let Some(generation) = self.flushing.requested.take() else { return Ok(()) };
        let end = self.log.end_offset();
        let plan =
            self.log.flush_plan().map_err(|error| format!("cannot flush the metadata log: {error}"))?;
        self.flushing.last_token += 1;
        let token = DiskToken(self.flushing.last_token);
        let began_ms = monotonic_ms(turn.now);
        self.flushing.running = Some(RunningFlush { token, to: plan.to, generation, end, began_ms });
        turn.effects.push(Effect::Flush {
            token,
            directory: self.metadata_directory(),
            files: plan.files,
            directories: plan.directories,
        });
        Ok(())
    }

    fn metadata_directory(&self) -> DirectoryIndex {
        let path = &self.node.metadata_log_directory;
        let index = self.node.log_directories.iter().position(|directory| directory.path == *path);
        DirectoryIndex(index.and_then(|index| u16::try_from(index).ok()).unwrap_or(0))
    }

    pub fn on_disk_done(
        &mut self,
        token: DiskToken,
        result: Result<(), DiskFailure>,
        now: Time,
    ) -> Result<(), String> {
        let Some(done) = self.flushing.running.take_if(|running| running.token == token) else {
            return Ok(());
        };
        if let Err(failure) = result {
            let path = self.node.metadata_log_directory.display();
            return Err(format!("cannot flush the metadata log in {path}: {}", failure.reason));
        }
        self.flushing.last_duration_ms = monotonic_ms(now) - done.began_ms;
        self.log.flushed(done.to);
        self.step(Input::Flushed { generation: done.generation, end: done.end }, now)
    }
}

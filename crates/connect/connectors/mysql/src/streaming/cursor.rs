//! Tracks the position through the events, and tells which rows an earlier run has emitted.
//!
//! The server can only send whole transactions. So a position inside one names the transaction's start, and counts what
//! is done.

use crate::gtids::Gtid;
use crate::position::{FileId, Position, Progress};

pub struct Transaction {
    pub gtid: Option<Gtid>,
    /// Its name in the records: the GTID, or else the position.
    pub id: String,
    /// False for a lone statement, which has no `BEGIN` and no `COMMIT`.
    pub has_begun: bool,
    /// The captured rows so far.
    pub rows: u64,
    start: u64,
    /// The number of the present event. `BEGIN` is 0.
    event: u64,
    done: Done,
}

/// The part of a transaction that an earlier run has emitted.
#[derive(Clone, Copy)]
enum Done {
    Events {
        event: u64,
        row: u64,
    },
    /// The earlier run has read the transaction from another server.
    Rows(u64),
}

pub struct Cursor {
    /// The place after the last emitted record.
    pub position: Position,
    /// The file that the server sends.
    pub file: String,
    /// The id of the last file whose start was seen.
    pub file_id: Option<FileId>,
    pub transaction: Option<Transaction>,
}

impl Cursor {
    pub fn new(position: Position) -> Cursor {
        Cursor { file: position.file.clone(), file_id: None, position, transaction: None }
    }

    /// Returns whether the position has moved.
    pub fn rotate(&mut self, file: String, pos: u64) -> bool {
        let Progress { event, row, .. } = self.position.progress;
        // Debezium's offsets have `event` 1 between transactions.
        let moves = event <= 1 && row == 0 && file != self.position.file;
        if moves {
            (self.position.file, self.position.pos, self.position.progress) =
                (file.clone(), pos, Progress::default());
        }
        self.file = file;
        moves
    }

    /// Takes the time in the first event of the present file. Returns whether the position has changed.
    pub fn identify_file(&mut self, created_s: i64, server: &str) -> bool {
        if self.file_id.as_ref().is_none_or(|id| id.name != self.file) {
            self.file_id = Some(FileId { name: self.file.clone(), created_s, server: server.to_owned() });
        }
        // A position further into a file of this name may be another server's.
        let is_at_start = self.position.file == self.file && self.position.pos <= 4;
        if is_at_start {
            self.position.file_id.clone_from(&self.file_id);
        }
        is_at_start
    }

    /// Steps over an event between transactions, such as the header of a file.
    pub fn pass(&mut self, start: u64, end: u64) {
        if self.transaction.is_none() && self.position.pos == start && self.position.file == self.file {
            self.position.pos = end;
        }
    }

    /// A transaction's first event begins at `start`.
    pub fn open(&mut self, gtid: Option<Gtid>, start: u64) -> &mut Transaction {
        let id = gtid.as_ref().map_or_else(|| format!("file={},pos={start}", self.file), ToString::to_string);
        self.transaction.insert(Transaction {
            gtid,
            id,
            has_begun: false,
            rows: 0,
            start,
            event: 0,
            done: Done::Rows(0),
        })
    }

    /// The event `BEGIN` begins at `start`. Debezium's offsets name this event, and not the GTID before it.
    pub fn begin(&mut self, start: u64) {
        let Some(transaction) = &mut self.transaction else { return };
        let Position { file, pos, progress, .. } = &self.position;
        let is_same_place = *file == self.file && [transaction.start, start].contains(pos);
        transaction.done = match &progress.gtid {
            Some(gtid) if *gtid == transaction.id => {
                Done::Rows(progress.earlier_rows.saturating_add(progress.row))
            }
            _ => Done::Rows(0),
        };
        if is_same_place && progress.gtid.as_ref().is_none_or(|gtid| *gtid == transaction.id) {
            transaction.done = Done::Events { event: progress.event, row: progress.row };
        }
        (transaction.has_begun, transaction.event) = (true, 0);
    }

    /// Call it before each event of a transaction is handled.
    pub fn count_event(&mut self) {
        self.transaction.iter_mut().for_each(|transaction| transaction.event += 1);
    }

    /// The number of the present event's rows that an earlier run has emitted. It may be more than the event has.
    pub fn rows_done(&self) -> u64 {
        let Some(transaction) = &self.transaction else { return 0 };
        match transaction.done {
            Done::Events { event, .. } if transaction.event < event => u64::MAX,
            Done::Events { event, row } if transaction.event == event => row,
            Done::Events { .. } => 0,
            Done::Rows(rows) => rows.saturating_sub(transaction.rows),
        }
    }

    /// The file and the position of the open transaction's first event.
    pub fn transaction_start(&self) -> Option<(FileId, u64)> {
        let id = self.file_id.clone().filter(|id| id.name == self.file)?;
        Some((id, self.transaction.as_ref()?.start))
    }

    /// The position after `row` rows of the present event.
    pub fn inside(&self, row: u64) -> Position {
        let Some(Transaction { gtid, start, event, rows, .. }) = &self.transaction else {
            return self.position.clone();
        };
        let progress = Progress {
            event: *event,
            row,
            gtid: gtid.as_ref().map(ToString::to_string),
            earlier_rows: *rows,
        };
        Position {
            file: self.file.clone(),
            file_id: self.file_id.clone(),
            pos: *start,
            progress,
            ..self.position.clone()
        }
    }

    /// The position after the transaction, whose last event ends at `end`.
    pub fn after(&self, end: u64) -> Position {
        let mut position = Position { pos: end, progress: Progress::default(), ..self.position.clone() };
        position.file.clone_from(&self.file);
        position.file_id.clone_from(&self.file_id);
        match (
            self.transaction.as_ref().and_then(|transaction| transaction.gtid.as_ref()),
            &mut position.gtids,
        ) {
            (Some(gtid), Some(gtids)) => gtids.add(gtid),
            // A set that lacks a transaction no longer tells the place.
            _ => position.gtids = None,
        }
        position
    }
}

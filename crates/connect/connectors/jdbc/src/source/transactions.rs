//! Holds back the rows that an open transaction may still get in front of. Both ways need only the right to `SELECT`.
//!
//! A round first samples the last unread place. On PostgreSQL it then lists the open transactions: each has started
//! after the sample before the one that first saw it, so the rows up to that sample are safe. On MySQL it compares the
//! places that a dirty read and a normal read see. SQLite has one writer at a time, so no row commits late.

use std::collections::HashMap;
use std::time::Duration;

use connect_api::Result;
use tokio::time::{Instant, sleep};

use super::cursor::{Cursor, Place, Range};
use crate::database::{Connection, Dialect};

/// Most transactions end within these waits, so the round need not leave its rows to the next one.
const SHORT_WAITS_MS: [u64; 3] = [5, 25, 100];
/// A transaction that has not written the table may still do so, with the `now()` of its start. But it may also be a
/// backup or a forgotten session, which must not stall the source.
const BYSTANDER_WAIT_MAX: Duration = Duration::from_secs(30);
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// After this time without progress, the status names the transaction.
const STALL_AFTER: Duration = Duration::from_secs(5);
/// Without an index, each round on MySQL sorts the table. So the rounds of a backlog double, as far as memory allows.
const COMPARED_ROWS: usize = 100_000;
const DOUBLINGS_MAX: u32 = 4;

#[derive(Default)]
pub struct Transactions {
    /// The database has refused the probe.
    pub refusal: Option<connect_api::Error>,
    /// PostgreSQL's open transactions by their virtual id, as of `sample`.
    open: HashMap<String, Seen>,
    sample: Option<Place>,
    /// What has cut the last round short, and since when it has done so at that place.
    hold: Option<(Hold, Instant)>,
    doublings: u32,
}

struct Seen {
    /// The last sample before the transaction's start.
    safe: Option<Place>,
    since: Instant,
}

/// A row of PostgreSQL's probe.
struct Transaction {
    id: String,
    /// A prepared transaction has none.
    pid: String,
    writes_table: bool,
}

struct Hold {
    /// The last place that may be read.
    safe: Option<Place>,
    cause: Cause,
}

#[derive(PartialEq)]
enum Cause {
    /// With its description.
    Writer(String),
    Bystander,
    /// The rows after the place are not compared yet.
    ManyRows,
}

impl Transactions {
    /// The part of the range that no open transaction can add rows to. `None` if that is certainly empty.
    pub async fn settled(
        &mut self,
        cursor: &Cursor,
        connection: &mut Connection,
        range: Range,
    ) -> Result<Option<Range>> {
        if self.refusal.is_some() {
            return Ok(Some(range));
        }
        let earlier = self.hold.take();
        let has_backlog = earlier.as_ref().is_some_and(|(hold, _)| hold.cause == Cause::ManyRows);
        self.doublings = if has_backlog { DOUBLINGS_MAX.min(self.doublings + 1) } else { 0 };
        let Some(sample) = cursor.nth_back(connection, range, 0).await? else { return Ok(None) };
        let range = Range { until: sample, ..range };
        let mut hold = self.probe(cursor, connection, range).await?;
        for wait_ms in SHORT_WAITS_MS {
            // A transaction that has outlasted a round is not short.
            let is_new = |hold: &Hold| earlier.as_ref().is_none_or(|(earlier, _)| earlier.safe != hold.safe);
            if !hold.as_ref().is_some_and(|hold| hold.cause != Cause::ManyRows && is_new(hold)) {
                break;
            }
            sleep(Duration::from_millis(wait_ms)).await;
            hold = self.probe(cursor, connection, range).await?;
        }
        let Some(hold) = hold else { return Ok(Some(range)) };
        let safe = hold.safe;
        let since =
            earlier.filter(|(earlier, _)| earlier.safe == safe).map_or_else(Instant::now, |(_, since)| since);
        self.hold = Some((hold, since));
        Ok(safe.map(|until| Range { until, ..range }))
    }

    /// When the rows that the last round has left should be tried again.
    pub fn next_attempt(&self) -> Option<Instant> {
        let (hold, _) = self.hold.as_ref()?;
        Some(Instant::now() + if hold.cause == Cause::ManyRows { Duration::ZERO } else { RETRY_INTERVAL })
    }

    /// The transaction that has kept the reader waiting for long.
    pub fn stall(&self) -> Option<&str> {
        match &self.hold {
            Some((Hold { cause: Cause::Writer(writer), .. }, since)) if since.elapsed() > STALL_AFTER => {
                Some(writer)
            }
            _ => None,
        }
    }

    /// `None` if all rows of the range are safe.
    async fn probe(
        &mut self,
        cursor: &Cursor,
        connection: &mut Connection,
        range: Range,
    ) -> Result<Option<Hold>> {
        let is_postgres = connection.dialect() == Dialect::Postgres;
        let statement = if is_postgres {
            postgres_probe(cursor, range)
        } else {
            "SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED".to_owned()
        };
        let rows = match connection.texts(&statement).await {
            Ok(rows) => rows,
            Err(error) if error.is_retriable() => return Err(error),
            // Some compatible servers lack these features.
            Err(error) => {
                self.refusal = Some(error);
                return Ok(None);
            }
        };
        if is_postgres {
            let transaction = |row: Vec<String>| {
                let [id, pid, writes_table] = row.try_into().ok()?;
                Some(Transaction { id, pid, writes_table: writes_table == "t" })
            };
            let open: Vec<Transaction> = rows.into_iter().filter_map(transaction).collect();
            return Ok(self.observe(range.until, &open, Instant::now()));
        }
        let rows_max = COMPARED_ROWS << self.doublings;
        connection.execute("START TRANSACTION").await?;
        let dirty = cursor.places(connection, range, rows_max).await?;
        connection.execute("COMMIT").await?;
        let Some(&until) = dirty.last() else { return Ok(None) };
        let committed = cursor.places(connection, Range { until, ..range }, 2 * rows_max).await?;
        Ok(compare(&dirty, &committed, dirty.len() == rows_max))
    }

    /// `open` was listed after `sample` was taken.
    fn observe(&mut self, sample: Place, open: &[Transaction], now: Instant) -> Option<Hold> {
        let previous = self.sample.replace(sample);
        let mut known = std::mem::take(&mut self.open);
        let mut holds = Vec::new();
        for Transaction { id, pid, writes_table } in open {
            let seen = known.remove(id).unwrap_or(Seen { safe: previous, since: now });
            if seen.safe < Some(sample) && (*writes_table || now - seen.since < BYSTANDER_WAIT_MAX) {
                let cause = match (writes_table, pid.as_str()) {
                    (false, _) => Cause::Bystander,
                    (true, "") => Cause::Writer("a prepared transaction".to_owned()),
                    (true, pid) => Cause::Writer(format!("the open transaction of the process {pid}")),
                };
                holds.push(Hold { safe: seen.safe, cause });
            }
            self.open.insert(id.clone(), seen);
        }
        holds.into_iter().min_by_key(|hold| (hold.safe, hold.cause == Cause::Bystander))
    }
}

/// Lists the transactions of the database's other users. `pg_stat_activity` would hide their start.
///
/// The mention of the cursor's query locks its tables, also those behind views, and so tells which they are. Their
/// partitions and sequences depend on them. A transaction that has written nothing has not taken a number either.
fn postgres_probe(cursor: &Cursor, range: Range) -> String {
    let only_writers =
        if range.until.timestamp.is_none() { "HAVING bool_or(mode = 'RowExclusiveLock')" } else { "" };
    format!(
        "WITH barnabas_locks AS (SELECT * FROM pg_catalog.pg_locks), barnabas_tables AS \
           (SELECT relation FROM barnabas_locks WHERE pid = pg_backend_pid() AND relation >= 16384) \
         SELECT virtualtransaction, pid, bool_or(mode = 'RowExclusiveLock' AND relation IN \
           (SELECT relation FROM barnabas_tables UNION SELECT objid FROM pg_catalog.pg_depend \
            WHERE refclassid = 'pg_class'::regclass AND classid = refclassid \
            AND refobjid = ANY (ARRAY(SELECT relation FROM barnabas_tables)))) \
         FROM barnabas_locks WHERE (pid IN (SELECT pid FROM pg_catalog.pg_stat_activity WHERE pid <> pg_backend_pid() \
             AND datname = current_database() AND usesysid IS NOT NULL) \
           OR pid IS NULL AND mode = 'RowExclusiveLock' \
             AND database = (SELECT oid FROM pg_catalog.pg_database WHERE datname = current_database())) \
           AND mode <> 'SIReadLock' AND NOT EXISTS (SELECT FROM ({}\n) r WHERE false) \
         GROUP BY 1, 2 {only_writers}",
        cursor.base
    )
}

/// Ends before the first place that only the dirty read has. Both lists are sorted.
fn compare(dirty: &[Place], committed: &[Place], is_cut: bool) -> Option<Hold> {
    let before = |end: &Place| dirty.iter().rfind(|place| *place < end).copied();
    let mut committed = committed.iter();
    if let Some(open) = dirty.iter().find(|place| committed.find(|other| other >= place) != Some(place)) {
        return Some(Hold { safe: before(open), cause: Cause::Writer("an open transaction".to_owned()) });
    }
    let last = dirty.last()?;
    // Further rows may share the last place.
    is_cut.then(|| Hold { safe: before(last).or(Some(*last)), cause: Cause::ManyRows })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(number: i64) -> Place {
        Place { timestamp: None, incrementing: Some(number) }
    }

    fn safe(hold: Option<Hold>) -> Option<Option<i64>> {
        hold.map(|hold| hold.safe.and_then(|place| place.incrementing))
    }

    #[test]
    fn a_writer_holds_the_rows_after_its_start_and_a_bystander_does_so_for_a_while() {
        let start = Instant::now();
        let mut transactions = Transactions::default();
        let steps: [(u64, i64, &[&str], _); 7] = [
            (0, 1, &["writer 1"], Some(None)),
            (0, 1, &["writer 2"], None),
            (1, 5, &["writer 2", "reader"], Some(Some(1))),
            (99, 7, &["writer 2", "reader"], Some(Some(1))),
            (99, 8, &["reader", "writer 3"], Some(Some(7))),
            (100, 9, &["reader", "other reader"], Some(Some(8))),
            (131, 9, &["reader", "other reader"], None),
        ];
        for (second, sample, names, expected) in steps {
            let transaction = |name: &&str| Transaction {
                id: (*name).to_owned(),
                pid: "7".to_owned(),
                writes_table: name.starts_with("writer"),
            };
            let open: Vec<Transaction> = names.iter().map(transaction).collect();
            let hold = transactions.observe(place(sample), &open, start + Duration::from_secs(second));
            assert_eq!(safe(hold), expected, "{second} {names:?}");
        }
    }

    #[test]
    fn a_round_ends_before_the_first_uncommitted_place() {
        let cases: [(&[i64], &[i64], _, _); 5] = [
            (&[1, 3], &[1, 2, 3], false, None),
            (&[1, 2, 3], &[1, 3], false, Some(Some(1))),
            (&[1, 2, 2], &[1, 2], false, Some(Some(1))),
            (&[1, 2], &[2], false, Some(None)),
            (&[1, 2, 2], &[1, 2, 2], true, Some(Some(1))),
        ];
        let places = |numbers: &[i64]| Vec::from_iter(numbers.iter().copied().map(place));
        for (dirty, committed, is_cut, expected) in cases {
            assert_eq!(safe(compare(&places(dirty), &places(committed), is_cut)), expected, "{dirty:?}");
        }
    }
}

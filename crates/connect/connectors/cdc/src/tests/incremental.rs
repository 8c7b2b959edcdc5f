//! Incremental snapshots against a model: a table that changes at any moment, a log that lags, and a task that crashes.

use std::collections::BTreeMap;

use connect_api::Error;
use platform::Random;

use super::*;
use testkit::fuzzing::{each_seed, pick};

const ROWS: i32 = 40;
const UNAVAILABLE: &str = "__debezium_unavailable_value";

/// Each row has a text that updates change, and a long one that the log of an update lacks.
struct Database {
    rows: BTreeMap<i32, Row>,
    /// Each change, and whether it is in the signal table.
    log: Vec<(bool, Change)>,
    /// The length of the log after the last chunk.
    read_at: Option<usize>,
    /// `None`: no writes and no failures.
    random: Option<Random>,
}

impl Database {
    fn new(random: Option<Random>) -> Database {
        let rows = (0..ROWS).map(|id| (id, vec![id.into(), "old".into(), format!("long {id}").into()]));
        Database { rows: rows.collect(), log: Vec::new(), read_at: None, random }
    }

    fn signal(&mut self, row: [&str; 3]) {
        self.log.push((true, Change::Create(row.map(Value::from).into())));
    }

    /// Other sessions write, and the connection may fail.
    fn pass_time(&mut self) -> Result<()> {
        let Some(random) = &mut self.random else { return Ok(()) };
        for _ in 0..random.below(3) {
            let (id, text) = (random.below(ROWS as u64 + 5) as i32, Value::from(self.log.len().to_string()));
            let change = match self.rows.get_mut(&id) {
                None => {
                    Change::Create(self.rows.entry(id).or_insert(vec![id.into(), text.clone(), text]).clone())
                }
                Some(_) if random.below(4) == 0 => Change::Delete(self.rows.remove(&id).unwrap()),
                Some(row) => {
                    row[1] = text.clone();
                    let long = if random.below(2) == 0 { UNAVAILABLE.into() } else { row[2].clone() };
                    Change::Update { before: None, after: vec![id.into(), text, long] }
                }
            };
            self.log.push((false, change));
        }
        if random.below(30) == 0 { Err(Error::retriable("lost")) } else { Ok(()) }
    }
}

impl Chunks for Database {
    async fn tables(&mut self) -> Result<Vec<TableId>> {
        self.pass_time().map(|()| ["gone", "t", "signals"].map(|name| TableId::new("s", name)).into())
    }

    async fn describe(&mut self, table: &TableId) -> Result<Option<TableDefinition>> {
        Ok((table.name == "t").then(|| definition("t", Type::Int32, &["short", "long"])))
    }

    async fn greatest_key(&mut self, _: &ChunkQuery<'_>) -> Result<Option<KeyText>> {
        self.pass_time().map(|()| self.rows.keys().last().map(|id| vec![id.to_string()]))
    }

    async fn key_at_limit(&mut self, _: &ChunkQuery<'_>) -> Result<Option<KeyText>> {
        unreachable!("the table's key is unique")
    }

    async fn rows(&mut self, query: &ChunkQuery<'_>) -> Result<Chunk> {
        let [after, until] =
            [query.after, query.until].map(|key| key.map_or(-1, |key| key[0].parse().unwrap()));
        let rows = self.rows.iter().filter(|(id, _)| (after + 1..=until).contains(*id)).take(query.limit);
        let rows: Vec<Row> = rows.map(|(_, row)| row.clone()).collect();
        self.pass_time()?;
        self.read_at = query.is_read_only.then_some(self.log.len());
        Ok(Chunk { last_key: rows.last().map(|row| vec![row[0].to_string()]), rows })
    }

    async fn insert_signal(&mut self, _: &TableId, row: [&str; 3]) -> Result<()> {
        self.signal(row);
        self.pass_time()
    }

    async fn delete_signal(&mut self, _: &TableId, id: &str) -> Result<()> {
        self.log.push((true, Change::Delete(vec![id.into()])));
        self.pass_time()
    }
}

/// A source's task, and a consumer that keeps a copy of the table.
struct Task {
    settings: Rc<Settings>,
    emitter: Emitter,
    at: usize,
    stored: SourceOffset,
    copy: BTreeMap<i32, Row>,
    notifications: Vec<String>,
}

impl Task {
    fn new(more: &[(&str, &str)]) -> Task {
        let own = [
            ("signal.data.collection", "s.signals"),
            ("incremental.snapshot.chunk.size", "8"),
            ("notification.enabled.channels", "sink"),
            ("notification.sink.topic.name", "news"),
        ];
        let (settings, stored) = (settings(&[&own, more].concat()), place(0).offset);
        let emitter = emitter(&settings, Some(&stored));
        Task { settings, emitter, at: 0, stored, copy: BTreeMap::new(), notifications: Vec::new() }
    }

    /// Reads at most `changes` of the log.
    async fn poll(&mut self, database: &mut Database, changes: usize) -> Vec<SourceRecord> {
        let _ = self.emitter.read_chunk(database).await;
        let tables = [
            definition("t", Type::Int32, &["short", "long"]),
            definition("signals", Type::String, &["type", "data"]),
        ];
        let tables = tables.map(|definition| Table::new(&self.settings, definition).unwrap());
        for (is_signal, change) in database.log.iter().skip(self.at).take(changes) {
            self.at += 1;
            self.emitter
                .change(&tables[usize::from(*is_signal)], change.clone(), place(self.at as i64))
                .unwrap();
        }
        if database.read_at.is_some_and(|end| self.at >= end) {
            self.emitter.close_window(place(self.at as i64));
        }
        self.emitter.take()
    }

    fn deliver(&mut self, records: &[SourceRecord]) {
        self.stored = records.last().map_or(&self.stored, offset).clone();
        for record in records.iter().filter_map(|item| item.record.as_ref()) {
            let (id, value) =
                (field(&record.key.value, "id").as_i64().unwrap_or(0) as i32, &record.value.value);
            match (&*record.topic, field(value, "after").as_struct()) {
                ("news", _) => self.notifications.push(field(value, "type").to_string()),
                ("p.s.t", None) => drop(self.copy.remove(&id)),
                ("p.s.t", Some(after)) => {
                    let mut row = after.values().to_vec();
                    if let Some(old) = self.copy.get(&id).filter(|_| row[2] == UNAVAILABLE.into()) {
                        row[2] = old[2].clone();
                    }
                    self.copy.insert(id, row);
                }
                _ => {}
            }
        }
    }

    fn crash(&mut self) {
        self.emitter = emitter(&self.settings, Some(&self.stored));
        self.at = self.stored.get_i64("at").unwrap() as usize;
    }

    async fn run(&mut self, database: &mut Database, polls: usize) {
        for _ in 0..polls {
            let records = self.poll(database, usize::MAX).await;
            self.deliver(&records);
        }
    }
}

const EXECUTE: [&str; 3] = ["1", "execute-snapshot", r#"{"data-collections": ["s\\..*"]}"#];

#[test]
fn a_consumer_ends_with_the_table_whatever_happens() {
    each_seed(40, |random| {
        let modes = [
            ("read.only", "false"),
            ("read.only", "true"),
            ("incremental.snapshot.watermarking.strategy", "insert_delete"),
        ];
        let mut task = Task::new(&[*pick(&modes, random)]);
        let mut database = Database::new(Some(Random::new(random.below(u64::MAX))));
        database.signal(EXECUTE);
        connect_api::testing::run(async {
            for _ in 0..40 {
                let _ = database.pass_time();
                let records = task.poll(&mut database, random.below(10) as usize).await;
                let crashes = random.below(8) == 0;
                task.deliver(
                    &records[..if crashes {
                        random.below(records.len() as u64 + 1) as usize
                    } else {
                        records.len()
                    }],
                );
                if crashes {
                    task.crash();
                }
            }
            database.random = None;
            task.run(&mut database, 10).await;
        });
        assert_eq!(task.copy, database.rows);
        assert_eq!(without_tables(&task.stored), place(database.log.len() as i64).offset);
    });
}

#[test]
fn signals_pause_resume_and_stop_a_snapshot() {
    let (mut task, mut database) = (Task::new(&[]), Database::new(None));
    connect_api::testing::run(async {
        database.signal(["0", "execute-snapshot", "not JSON"]);
        database.signal(EXECUTE);
        task.run(&mut database, 3).await;
        database.signal(["2", "pause-snapshot", ""]);
        task.run(&mut database, 3).await;
        task.crash();
        task.run(&mut database, 3).await;
        assert_eq!(task.copy.len(), 16);
        database.signal(["3", "resume-snapshot", ""]);
        task.run(&mut database, 1).await;
        database.signal(["4", "stop-snapshot", r#"{"data-collections": ["\"s\".\"t\""]}"#]);
        task.run(&mut database, 5).await;
    });
    assert_eq!(task.copy.len(), 24);
    let expected = "STARTED TABLE_SCAN_COMPLETED IN_PROGRESS IN_PROGRESS PAUSED RESUMED IN_PROGRESS ABORTED";
    assert_eq!(task.notifications.join(" "), expected);
}

#[test]
fn each_ignored_signal_ends_an_acknowledgement() {
    let (mut task, mut database) = (Task::new(&[]), Database::new(None));
    database.signal(["0", "execute-snapshot", "not JSON"]);
    database.signal(["0", "execute-snapshot", "not JSON"]);
    connect_api::testing::run(task.run(&mut database, 1));
    assert_eq!(task.settings.health().warning_details()[0].count, 2);
}

#[test]
fn missing_rows_are_read_without_a_signal_or_a_write_across_crashes() {
    for (mode, rows, warnings) in [("initial", ROWS as usize, 0), ("no_data", 0, 1)] {
        let mut task = Task::new(&[("snapshot.mode", mode)]);
        let mut database = Database::new(None);
        task.emitter.coverage().report_missing(&TableId::new("s", "t"), "it is new");
        let records = task.emitter.take();
        task.deliver(&records);
        connect_api::testing::run(async {
            for _ in 0..10 {
                task.crash();
                task.run(&mut database, 1).await;
            }
        });
        assert_eq!((task.copy.len(), task.settings.health().warnings().len()), (rows, warnings));
        assert!(database.log.is_empty());
        assert_eq!(without_tables(&task.stored), place(0).offset);
    }
}

#[test]
fn missing_rows_that_cannot_be_read_stop_the_task() {
    for (table, accepted, stops) in
        [("gone", "", true), ("gone", "missing-rows", false), ("dropped", "", false)]
    {
        let mut task = Task::new(&[(connect_api::ACCEPT_LOSSES, accepted)]);
        task.emitter.coverage().report_missing(&TableId::new("s", table), "it is new");
        let result = connect_api::testing::run(task.emitter.read_chunk(&mut Database::new(None)));
        assert_eq!(result.is_err_and(|error| is_refusal(&error)), stops, "{table} {accepted}");
        assert_eq!(task.emitter.wants_chunk(), stops);
    }
}

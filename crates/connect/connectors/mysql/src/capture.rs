//! What the snapshot and the streaming share: the definitions of the tables, their history, and the way to Kafka.

use std::rc::Rc;

use connect_api::{Error, Result, Schema, SourceContext, SourceOffset, Type, Value};
use connect_cdc::{Emitter, Place, Snapshot, SourceLayout, TableId};

use crate::catalog::{Catalog, Table, TableChange};
use crate::ddl::{self, Session, Statement};
use crate::history::{Entry, HistoryTopic, Replay};
use crate::position::Position;
use crate::review::Review;
use crate::schema_changes::SchemaChanges;
use crate::server::{Facts, Server};
use crate::settings::SourceSettings;
use crate::values::{Captured, Charsets};

/// The fields of `source` that are MySQL's own.
#[derive(Clone, Default)]
pub struct Origin {
    pub time_us: i64,
    pub server_id: u32,
    pub gtid: Value,
    pub file: Value,
    pub pos: u64,
    pub thread: Option<i64>,
    pub query: Value,
}

impl Origin {
    /// The origin of rows that a query has read.
    pub fn of_query(position: &Position) -> Origin {
        let time_us = position.time_s.saturating_mul(1_000_000);
        Origin { time_us, file: position.file.as_str().into(), pos: position.pos, ..Origin::default() }
    }

    pub fn place(&self, row: usize, offset: SourceOffset) -> Place {
        let Origin { time_us, server_id, gtid, file, pos, thread, query } = self.clone();
        let fields = vec![
            i64::from(server_id).into(),
            gtid,
            file,
            (pos as i64).into(),
            (row as i32).into(),
            thread.into(),
            query,
        ];
        Place { time_us, sequence: Value::Null, fields, offset }
    }
}

pub struct Capture {
    pub settings: Rc<SourceSettings>,
    pub server: Server,
    pub catalog: Catalog,
    pub charsets: Charsets,
    pub history: HistoryTopic,
    pub emitter: Emitter,
    pub review: Review,
    /// The position of the first snapshot in the history after which no offset is known to be stored.
    pub unconfirmed: Option<Position>,
    schema_changes: Option<SchemaChanges>,
}

impl Capture {
    pub fn new(
        settings: SourceSettings,
        connector: &'static str,
        stored: Option<&SourceOffset>,
        context: &SourceContext,
    ) -> Result<Capture> {
        let fields = vec![
            ("server_id", Schema::of(Type::Int64)),
            ("gtid", Schema::optional(Type::String)),
            ("file", Schema::of(Type::String)),
            ("pos", Schema::of(Type::Int64)),
            ("row", Schema::of(Type::Int32)),
            ("thread", Schema::optional(Type::Int64)),
            ("query", Schema::optional(Type::String)),
        ];
        let layout = SourceLayout { connector, database: None, fields };
        let emitter = Emitter::new(settings.shared.clone(), layout, stored, &context.metrics);
        let announces = settings.config.boolean("include.schema.changes");
        Ok(Capture {
            server: Server::new(&settings),
            catalog: Catalog::new("", false),
            charsets: Charsets::default(),
            history: HistoryTopic::new(&settings.config)?,
            schema_changes: announces
                .then(|| SchemaChanges::new(&settings.shared, connector, emitter.source_schema())),
            emitter,
            review: Review::default(),
            unconfirmed: None,
            settings: Rc::new(settings),
        })
    }

    pub async fn captured(&mut self, id: &TableId, declared: Rc<Table>) -> Result<Rc<Captured>> {
        Captured::new(id, declared, &self.settings, &mut self.charsets, &mut self.server).await.map(Rc::new)
    }

    /// Builds the catalog from the history. Returns false if the history has nothing up to this position.
    pub async fn recover(&mut self, facts: &Facts, position: &Position) -> Result<bool> {
        let (mut catalog, mut replay) =
            (Catalog::new(&facts.charset, facts.ignores_case), Replay::until(position));
        let settings = self.settings.clone();
        let take = |entry: &Entry| {
            if replay.chooses(entry) {
                // The errors were judged when the statement was first read.
                let _ = ddl::parse(&entry.ddl, &entry.session)
                    .and_then(|statement| apply(&mut catalog, &statement, &settings));
            }
        };
        self.read_history(facts, take).await?;
        self.catalog = catalog;
        Ok(replay.has_chosen())
    }

    /// Visits this connector's entries, and finds `unconfirmed`.
    pub async fn read_history(&mut self, facts: &Facts, mut visit: impl FnMut(&Entry)) -> Result<()> {
        let topic = self.history.name();
        let mut unconfirmed = None;
        let mut take = |offset: i64, bytes: &[u8]| {
            let entry = Entry::parse(bytes, facts.is_mariadb).map_err(|error| {
                Error::failed(format!("record {offset} of the topic {topic} is not schema history: {error}"))
            })?;
            if self.settings.shared.prefix == entry.server {
                visit(&entry);
                match entry.has_offset {
                    Some(true) => unconfirmed = None,
                    Some(false) if unconfirmed.is_none() => unconfirmed = Some(entry.position),
                    _ => {}
                }
            }
            Ok(())
        };
        self.history.read(&mut take).await?;
        self.unconfirmed = unconfirmed;
        Ok(())
    }

    /// Notes in the history that an offset is stored. If it is missing later, the user has deleted it to start anew.
    pub async fn confirm_offset(&mut self) -> Result<()> {
        let Some(position) = &self.unconfirmed else { return Ok(()) };
        let entry = Entry {
            server: self.settings.shared.prefix.to_string(),
            // No replay chooses a statement that ends where a snapshot begins.
            position: Position { is_in_snapshot: false, ..position.clone() },
            is_before_position: true,
            session: Session::default(),
            ddl: "SET autocommit=1".to_owned(),
            has_offset: Some(true),
        };
        self.history.write([entry.to_json(&[])]).await?;
        self.unconfirmed = None;
        Ok(())
    }

    pub async fn review_if_due(&mut self, facts: &Facts) -> Result<()> {
        self.review.run_if_due(&mut self.server, &self.settings, facts, &self.catalog).await
    }

    /// Applies DDL to the catalog. Returns the changed tables, or `None` if the history does not keep the statement.
    pub fn apply(&mut self, statement: &Statement, at: &Position) -> Result<Option<Vec<TableChange>>> {
        let subjects = statement.subjects();
        if !subjects.iter().any(|id| self.settings.keeps_ddl_of(id)) {
            return Ok(None);
        }
        match apply(&mut self.catalog, statement, &self.settings) {
            Ok(changes) => Ok(Some(changes)),
            Err(error) => {
                let tables = subjects.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
                self.on_bad_ddl(error.context(tables), at).map(|()| None)
            }
        }
    }

    pub fn on_bad_ddl(&self, error: Error, at: &Position) -> Result<()> {
        const KEY: &str = "schema.history.internal.skip.unparseable.ddl";
        if !self.settings.config.boolean(KEY) {
            let message =
                format!("cannot follow the DDL at {at}: {error}. Take a new snapshot, or set {KEY}=true");
            return Err(Error::failed(message).permanent());
        }
        self.settings.shared.health().count_loss(
            "skipped DDL",
            1,
            format_args!("The DDL at {at} is skipped: {error}."),
        );
        Ok(())
    }

    /// Writes a statement to the topic of schema changes, once for each table that it has changed.
    pub fn announce(
        &mut self,
        ddl: &str,
        statement: &Statement,
        changes: &[TableChange],
        snapshot: Snapshot,
        place: &Place,
    ) {
        let Some(records) = &self.schema_changes else { return };
        let mut parts: Vec<_> =
            changes.chunks(1).zip(changes).map(|(one, change)| (change.table.id.clone(), one)).collect();
        if changes.is_empty() {
            parts.extend(statement.subjects().into_iter().take(1).map(|id| (id, changes)));
        }
        for (id, changes) in
            parts.into_iter().filter(|(id, _)| self.settings.shared.captures_namespace(&id.namespace))
        {
            let source = self.emitter.source(&id, snapshot, place);
            self.emitter.push(records.record(source, &id.namespace, ddl, changes), place.offset.clone());
        }
    }
}

/// DDL that cannot be followed is an error only for a captured table. Another table becomes unknown.
fn apply(
    catalog: &mut Catalog,
    statement: &Statement,
    settings: &SourceSettings,
) -> Result<Vec<TableChange>> {
    catalog.apply(statement).or_else(|error| {
        let subjects = statement.subjects();
        if subjects.iter().any(|id| settings.shared.captures(id)) {
            return Err(error);
        }
        subjects.iter().for_each(|id| drop(catalog.remove(id)));
        Ok(Vec::new())
    })
}

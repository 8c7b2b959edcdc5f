//! Writes one batch in one transaction.
//!
//! If the database refuses a row, the writer goes back to a savepoint and tries each half of the rows, until it has
//! found the row. The others are written in their order.

use std::rc::Rc;

use connect_api::{Error, ErrorKind, Result, SinkContext, SinkOffsets, SinkRecord, refusal};

use super::collisions::Collisions;
use super::event::{Action, Event};
use super::ledger::{Fate, Ledger};
use super::losses::Difference;
use super::plan::Plan;
use super::planner::Planner;
use super::settings::Settings;
use super::statements::Statements;
use super::{bad_times, key_guard, widening};
use crate::database::{Connection, Dialect, Purpose};

type Step<'a> = (Event<'a>, Rc<Plan>);

/// After an error the owner drops it. That rolls back, and forgets all that it knew of the tables.
pub struct Writer {
    settings: Rc<Settings>,
    connection: Connection,
    planner: Planner,
    statements: Statements,
    ledger: Option<Ledger>,
}

impl Writer {
    pub async fn open(settings: Rc<Settings>) -> Result<Writer> {
        let mut connection = Connection::open(&settings.address, Purpose::Write).await?;
        let ledger = Ledger::open(&settings, &mut connection).await?;
        let folds_case = connection.folds_table_names().await?;
        settings.routes.borrow_mut().note_listed(&settings, folds_case);
        let statements = Statements::new(settings.clone());
        Ok(Writer { settings, connection, planner: Planner::default(), statements, ledger })
    }

    pub async fn close(self) {
        self.connection.close().await;
    }

    pub async fn ping(&mut self) -> Result<()> {
        self.connection.texts("SELECT 1").await.map(drop)
    }

    pub async fn store_commits(&mut self, offsets: &SinkOffsets) -> Result<()> {
        let Some(ledger) = &self.ledger else { return Ok(()) };
        ledger.store_commits(&mut self.connection, offsets).await
    }

    pub async fn put(
        &mut self,
        records: &[SinkRecord],
        context: &SinkContext,
        collisions: &mut Collisions,
    ) -> Result<()> {
        let (mut steps, mut refused) = (Vec::with_capacity(records.len()), Vec::new());
        self.connection.set_zone(&self.settings.calendar, context.health()).await?;
        self.statements.script.offset_minutes = self.connection.offset_minutes();
        self.planner.begin_batch();
        for record in records {
            match self.plan(record, context).await {
                Ok(step) => steps.extend(step),
                Err(error) => refused.push((record, self.refusal(record, error)?)),
            }
        }
        self.connection.execute(self.settings.dialect.begin()).await?;
        if let Some(ledger) = &mut self.ledger {
            ledger.lock(&mut self.connection, records, context).await?;
            refused.retain(|(record, _)| ledger.fate(record) != Fate::Written);
            let earlier =
                steps.iter().map(|step| step.0.record).filter(|record| ledger.fate(record) == Fate::Refused);
            refused.extend(earlier.map(|record| {
                (record, Error::data("The database refused the record before the task restarted"))
            }));
            steps.retain(|step| ledger.fate(step.0.record) == Fate::New);
        }
        self.write(&steps, &mut refused, collisions).await?;
        if let Some(ledger) = &self.ledger {
            ledger.store(&mut self.connection, refused.iter().map(|(record, _)| *record)).await?;
        }
        if !refused.is_empty() {
            // A user may fix the table before the next batch.
            self.planner.forget();
        }
        refused.sort_by_key(|(record, _)| record.origin.offset);
        // A report fails if the connector has nowhere to report to, and then nothing may be committed.
        refused.into_iter().try_for_each(|(record, error)| context.report(record, error))?;
        self.connection.execute("COMMIT").await?;
        // Without the table that it wants, the sink can only keep the replay short.
        if self.ledger.is_none() && self.settings.has_default_ledger() {
            context.request_commit();
        }
        Ok(())
    }

    async fn plan<'a>(&mut self, record: &'a SinkRecord, context: &SinkContext) -> Result<Option<Step<'a>>> {
        let Some(event) = Event::new(record, &self.settings)? else { return Ok(None) };
        // This also holds while there is no table, since earlier rows may still wait in another partition.
        if event.action == Action::Truncate {
            context.require_single_partition(record, "truncate").await?;
        }
        let Some(plan) = self.planner.plan(&self.settings, &mut self.connection, &event).await? else {
            return Ok(None);
        };
        if event.action == Action::Truncate {
            let checked = self.settings.routes.borrow().check_truncate(&self.settings, &plan.table);
            checked.map_err(|error| self.settings.without_restart(error))?;
        }
        if event.action == Action::Delete {
            self.settings.routes.borrow().check_delete(&self.settings, &plan.table);
        }
        Ok(Some((event, plan)))
    }

    async fn write<'a>(
        &mut self,
        steps: &[Step<'a>],
        refused: &mut Vec<(&'a SinkRecord, Error)>,
        collisions: &mut Collisions,
    ) -> Result<()> {
        let may_replay_deletes = self.ledger.is_none() && (self.settings.deletes || self.settings.truncates);
        let mut parts = vec![steps];
        while let Some(part) = parts.pop() {
            let error = match self.attempt(part).await {
                Ok(()) => {
                    for (event, plan) in part {
                        collisions.on_written(event, plan);
                    }
                    continue;
                }
                Err(error) if error.kind() == ErrorKind::Data => error,
                Err(error) => return Err(error),
            };
            if let [(event, plan)] = part {
                let is_collision = key_guard::has_refused(&error);
                let may_be_obsolete =
                    is_collision || self.statements.difference == Some(Difference::Unavailable);
                let error = if is_collision { key_guard::refusal(plan) } else { error };
                match self.refusal(event.record, self.explained(error, event, plan)) {
                    Err(error) if may_be_obsolete && may_replay_deletes => collisions.add(event, plan, error),
                    refusal => refused.push((event.record, refusal?)),
                }
            } else if part.is_empty() {
                return Err(Error::failed(error));
            } else {
                let (first, second) = part.split_at(part.len() / 2);
                parts.extend([second, first]);
            }
            self.connection.execute("ROLLBACK TO SAVEPOINT part").await?;
            self.connection.execute("RELEASE SAVEPOINT part").await?;
        }
        Ok(())
    }

    /// After an error of the kind `Data` the savepoint stands.
    async fn attempt(&mut self, steps: &[Step<'_>]) -> Result<()> {
        self.connection.execute("SAVEPOINT part").await?;
        self.statements.reset();
        for (event, plan) in steps {
            self.statements.add(event, plan)?;
            if self.statements.script.is_full() {
                self.statements.run(&mut self.connection).await?;
            }
        }
        self.statements.close();
        if self.statements.has_checks() {
            self.statements.run(&mut self.connection).await?;
        }
        if self.settings.dialect == Dialect::Postgres {
            // At the commit, a deferred constraint would fail the whole batch.
            self.statements.script.statement("SET CONSTRAINTS ALL IMMEDIATE");
        }
        self.statements.script.statement("RELEASE SAVEPOINT part");
        self.statements.run(&mut self.connection).await
    }

    /// Adds the likely cause to the reason for which a row is refused.
    fn explained(&self, mut error: Error, event: &Event<'_>, plan: &Plan) -> Error {
        error = bad_times::explained(error, &self.settings, event, plan);
        // PostgreSQL does not say which value is too long or too large.
        if let Some(target) = widening::too_narrow(&self.settings, plan, event, &mut String::new()) {
            error = error.context(format_args!("the column {} is too narrow", target.column.name));
        }
        let mut required = plan.targets.iter().filter(|target| !target.column.is_nullable);
        if let Some(target) = required.find(|target| target.field.keeps_null(event))
            && !self.settings.is_debezium
        {
            let keep = format_args!("allow null in the column {}", target.column.name);
            error = refusal(error, keep, "replace.null.with.default=true");
        }
        error.context(format_args!("table {}", plan.table))
    }

    /// The error to report for the record. It is returned as `Err` if it must fail the task.
    fn refusal(&self, record: &SinkRecord, error: Error) -> Result<Error> {
        if error.kind() != ErrorKind::Data {
            return Err(error);
        }
        let (partition, offset) = (&record.origin.partition, record.origin.offset);
        let error = error.context(format_args!(
            "Cannot write offset {offset} of {}-{}",
            partition.topic, partition.partition
        ));
        if self.settings.tolerates { Ok(error) } else { Err(error) }
    }
}

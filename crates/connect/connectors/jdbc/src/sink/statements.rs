//! Writes events as SQL, in their order. Neighbours with the same plan share a statement.

use std::collections::HashSet;
use std::hash::{BuildHasher, Hash, Hasher};
use std::rc::Rc;

use connect_api::{Error, ErrorKind, Result};
use foldhash::fast::RandomState;

use super::event::{Action, Event};
use super::fit::Fit;
use super::losses::Difference;
use super::plan::{Plan, Target};
use super::settings::{Mode, Settings};
use super::{key_guard, trimming};
use crate::database::{Connection, Dialect, Kind, Literal, Script};

/// A statement must not count more rows than `rows_max`.
struct Check {
    /// Its number in the script.
    statement: usize,
    rows_max: u64,
    difference: Difference,
}

pub struct Statements {
    settings: Rc<Settings>,
    pub script: Script,
    /// The statement that can take more rows. A plan serves one action.
    open: Option<(Rc<Plan>, Action)>,
    rows: usize,
    /// The hashes of its keys. PostgreSQL refuses to change a row twice in one statement.
    keys: HashSet<u64, RandomState>,
    checks: Vec<Check>,
    /// Why a check has failed since `reset`.
    pub difference: Option<Difference>,
    buffer: String,
}

impl Statements {
    pub fn new(settings: Rc<Settings>) -> Statements {
        let script = Script::new(settings.dialect);
        Statements {
            settings,
            script,
            open: None,
            rows: 0,
            keys: HashSet::default(),
            checks: Vec::new(),
            difference: None,
            buffer: String::new(),
        }
    }

    pub fn reset(&mut self) {
        self.close();
        self.script.clear();
        self.checks.clear();
        self.difference = None;
    }

    /// Whether `run` may refuse the script after the database has run all of it.
    pub fn has_checks(&self) -> bool {
        !self.checks.is_empty()
    }

    /// Runs the script, and empties it. After an error the caller must roll back.
    pub async fn run(&mut self, connection: &mut Connection) -> Result<()> {
        self.close();
        let counts = connection.run(&self.script).await.map_err(|error| self.trimmed(error))?;
        self.script.clear();
        for Check { statement, rows_max, difference } in self.checks.drain(..) {
            if counts.get(statement).is_some_and(|count| *count > rows_max) {
                difference
                    .check(&self.settings.health)
                    .inspect_err(|_| self.difference = Some(difference))?;
            }
        }
        Ok(())
    }

    fn trimmed(&self, error: Error) -> Error {
        let is_refusal = error.kind() == ErrorKind::Data && !key_guard::has_refused(&error);
        if is_refusal && self.settings.config.boolean("trim.sensitive.log") {
            return trimming::trimmed(self.settings.dialect, error);
        }
        error
    }

    /// After an error the script is unusable until it is reset.
    pub fn add(&mut self, event: &Event<'_>, plan: &Rc<Plan>) -> Result<()> {
        match (event.action, self.settings.mode) {
            (Action::Write, Mode::Update) => self.update(event, plan),
            (Action::Write, _) if plan.targets.iter().any(|target| self.is_unknown(target, event)) => {
                self.write_known(event, plan)
            }
            (Action::Write, _) => self.insert(event, plan),
            (Action::Delete, _) => self.delete(event, plan),
            // `TRUNCATE` would commit on MySQL, and fail on a table that a foreign key points to.
            (Action::Truncate, _) => {
                self.begin(&["DELETE FROM ", &plan.quoted]);
                self.script.end_statement();
                Ok(())
            }
        }
    }

    /// Ends the open statement.
    pub fn close(&mut self) {
        if let Some((plan, action)) = self.open.take() {
            self.script.statement(if action == Action::Delete { ")" } else { &plan.tail });
            if action == Action::Delete {
                self.expect_unique(self.keys.len());
            } else if let Some(counter) = plan.similar_keys {
                self.script.statement(counter.read);
                self.check(0, Difference::SimilarKey);
            }
            self.rows = 0;
            self.keys.clear();
        }
    }

    /// Adds a check of the statement that has just ended.
    fn check(&mut self, rows_max: u64, difference: Difference) {
        self.checks.push(Check { statement: self.script.statement_count() - 1, rows_max, difference });
    }

    fn expect_unique(&mut self, key_count: usize) {
        // Plain inserts may keep many rows for a key on purpose.
        if self.settings.mode != Mode::Insert {
            self.check(key_count as u64, Difference::SeveralRows);
        }
    }

    fn insert(&mut self, event: &Event<'_>, plan: &Rc<Plan>) -> Result<()> {
        let has_unique_keys =
            self.settings.mode == Mode::Upsert && self.settings.dialect == Dialect::Postgres;
        let key = has_unique_keys.then(|| self.hash_of_key(event, plan));
        if key.is_some_and(|key| self.keys.contains(&key)) {
            self.close();
        }
        self.next_row(plan, Action::Write, &[&plan.head]);
        self.keys.extend(key);
        for (place, target) in plan.inserted().enumerate() {
            self.script.sql(if place == 0 { "(" } else { "," });
            self.value(event, target)?;
        }
        self.script.sql(")");
        Ok(())
    }

    fn delete(&mut self, event: &Event<'_>, plan: &Rc<Plan>) -> Result<()> {
        if let [key] = plan.keys() {
            self.next_row(
                plan,
                Action::Delete,
                &["DELETE FROM ", &plan.quoted, " WHERE ", &key.quoted, " IN ("],
            );
            self.keys.insert(self.hash_of_key(event, plan));
            return self.value(event, key);
        }
        self.begin(&["DELETE FROM ", &plan.quoted]);
        self.condition(event, plan)?;
        self.script.end_statement();
        self.expect_unique(1);
        Ok(())
    }

    fn update(&mut self, event: &Event<'_>, plan: &Rc<Plan>) -> Result<()> {
        let mut is_first = true;
        for target in plan.updated() {
            if self.is_unknown(target, event) {
                continue;
            }
            match std::mem::take(&mut is_first) {
                true => self.begin(&["UPDATE ", &plan.quoted, " SET "]),
                false => self.script.sql(","),
            }
            self.pair(event, target)?;
        }
        if !is_first {
            self.reset_dropped(plan);
            self.condition(event, plan)?;
            self.script.end_statement();
            self.expect_unique(1);
        }
        Ok(())
    }

    fn reset_dropped(&mut self, plan: &Plan) {
        let dialect = self.settings.dialect;
        for column in &plan.dropped {
            let value = match (dialect, column.has_default) {
                // SQLite's `UPDATE` has no word for the default.
                (Dialect::Sqlite, true) => continue,
                (_, true) => "=DEFAULT",
                (_, false) => "=NULL",
            };
            self.script.text.extend([",", &dialect.name(&column.name), value]);
        }
    }

    /// Leaves out the columns that the event does not know. An upsert cannot do that: it fails on a required column
    /// before it finds the row.
    fn write_known(&mut self, event: &Event<'_>, plan: &Rc<Plan>) -> Result<()> {
        let (dialect, is_upsert) = (self.settings.dialect, self.settings.mode == Mode::Upsert);
        // MySQL refuses to leave out a required column even if no row is inserted. It refuses a null only in a row.
        let keeps_required = is_upsert && dialect == Dialect::MySql;
        let is_listed = |target: &&Target| {
            !self.is_unknown(target, event) || (keeps_required && !target.column.is_nullable)
        };
        let listed: Vec<&Target> = plan.inserted().filter(is_listed).collect();
        if is_upsert {
            self.update(event, plan)?;
        }
        self.begin(&[&plan.insert(dialect, listed.iter().copied())]);
        for (place, target) in listed.into_iter().enumerate() {
            self.script.sql(if place == 0 { "SELECT " } else { "," });
            match self.is_unknown(target, event) {
                true => self.script.sql("NULL"),
                false => self.value(event, target)?,
            }
        }
        if is_upsert {
            let from = if dialect == Dialect::MySql { " FROM DUAL" } else { "" };
            self.script.text.extend([from, " WHERE NOT EXISTS (SELECT 1 FROM ", &plan.quoted]);
            self.condition(event, plan)?;
            self.script.sql(")");
        }
        self.script.end_statement();
        self.check(0, Difference::Unavailable);
        Ok(())
    }

    fn begin(&mut self, head: &[&str]) {
        self.close();
        self.script.text.extend(head.iter().copied());
    }

    fn next_row(&mut self, plan: &Rc<Plan>, action: Action, head: &[&str]) {
        if self.open.as_ref().is_some_and(|open| Rc::ptr_eq(&open.0, plan))
            && self.rows < self.settings.rows_max
        {
            self.script.sql(",");
        } else {
            if let Some(counter) = plan.similar_keys {
                self.begin(&[counter.reset]);
                self.script.end_statement();
            }
            self.begin(head);
            self.open = Some((plan.clone(), action));
        }
        self.rows += 1;
    }

    fn condition(&mut self, event: &Event<'_>, plan: &Plan) -> Result<()> {
        for (place, key) in plan.keys().iter().enumerate() {
            self.script.sql(if place == 0 { " WHERE " } else { " AND " });
            self.pair(event, key)?;
        }
        Ok(())
    }

    fn pair(&mut self, event: &Event<'_>, target: &Target) -> Result<()> {
        self.script.text.extend([&target.quoted, "="]);
        self.value(event, target)
    }

    fn value(&mut self, event: &Event<'_>, target: &Target) -> Result<()> {
        self.checked_value(event, target)
            .map_err(|error| error.context(format_args!("column {}", target.column.name)))
    }

    /// Every value passes here: it arrives exactly, or is refused, or the user has accepted its loss.
    fn checked_value(&mut self, event: &Event<'_>, target: &Target) -> Result<()> {
        let Target { field, column, .. } = target;
        let value = field.value(event);
        let is_lookup = event.action == Action::Delete || self.settings.mode == Mode::Update;
        if value.is_null() && field.is_key && is_lookup {
            return Err(Error::data("the key is null"));
        }
        let renderer = self.settings.renderer();
        let literal = match renderer.literal(&value, &field.form, &column.kind, &mut self.buffer)? {
            // A late record must get the value that the widening to a double has given to the other rows.
            Literal::Float32(number)
                if column.is_managed && matches!(column.kind, Kind::Float32 | Kind::Float64) =>
            {
                Literal::Float64(number.into())
            }
            literal => literal,
        };
        if let Some(difference) = renderer.loss(&value, &field.form, &column.kind) {
            difference.check(&self.settings.health)?;
        }
        if target.fit(renderer, &value, &literal) == Fit::Changed {
            // The sink has no wider type for MySQL's JSON, which rounds long numbers.
            if column.is_managed && column.kind != Kind::Json {
                return Err(too_narrow(&self.settings, target));
            }
            let difference = if field.is_key { Difference::ChangedKey } else { Difference::ChangedValue };
            difference.check(&self.settings.health)?;
        }
        self.script.value(&literal, &target.spelling)
    }

    fn hash_of_key(&self, event: &Event<'_>, plan: &Plan) -> u64 {
        let mut hasher = self.keys.hasher().build_hasher();
        plan.keys().iter().for_each(|key| key.field.value(event).hash(&mut hasher));
        hasher.finish()
    }

    fn is_unknown(&self, target: &Target, event: &Event<'_>) -> bool {
        let placeholder = self.settings.placeholder.as_ref().filter(|_| !target.field.is_key);
        placeholder.is_some_and(|placeholder| placeholder.matches(&target.field.value(event)))
    }
}

fn too_narrow(settings: &Settings, target: &Target) -> Error {
    let remedy = match (settings.evolves, settings.widens) {
        (false, _) => format!("or set {}", settings.evolution_setting()),
        (true, false) => "or set auto.widen=true".to_owned(),
        (true, true) => "which the sink could not do".to_owned(),
    };
    Error::data(format_args!(
        "the type {} would change the value. Widen the column, {remedy}",
        target.column.type_name
    ))
}

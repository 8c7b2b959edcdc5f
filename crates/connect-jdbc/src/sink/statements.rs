//! Writes events as SQL, in their order. Neighbours with the same plan share a statement.

use std::collections::HashSet;
use std::hash::{BuildHasher, Hash, Hasher};
use std::rc::Rc;

use connect_api::{Error, Result};
use foldhash::fast::RandomState;

use super::event::{Action, Event};
use super::omissions::Omission;
use super::plan::{Plan, Target};
use super::render::Renderer;
use super::settings::{Mode, Settings};
use crate::database::{Dialect, Script};

pub struct Statements {
    settings: Rc<Settings>,
    pub script: Script,
    /// The statement that can take more rows. A plan serves one action.
    open: Option<(Rc<Plan>, Action)>,
    rows: usize,
    /// The hashes of its keys. PostgreSQL refuses to change a row twice in one statement.
    keys: HashSet<u64, RandomState>,
    buffer: String,
}

impl Statements {
    pub fn new(settings: Rc<Settings>) -> Statements {
        let script = Script::new(settings.dialect);
        Statements { settings, script, open: None, rows: 0, keys: HashSet::default(), buffer: String::new() }
    }

    pub fn clear(&mut self) {
        self.close();
        self.script.clear();
    }

    /// After an error the script is unusable until it is cleared.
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
            self.rows = 0;
            self.keys.clear();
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
            return self.value(event, key);
        }
        self.begin(&["DELETE FROM ", &plan.quoted]);
        self.condition(event, plan)?;
        self.script.end_statement();
        Ok(())
    }

    fn update(&mut self, event: &Event<'_>, plan: &Plan) -> Result<()> {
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
            self.condition(event, plan)?;
            self.script.end_statement();
        }
        Ok(())
    }

    /// Leaves out the columns that the event does not know. An upsert cannot do that: it fails on a required column
    /// before it finds the row.
    fn write_known(&mut self, event: &Event<'_>, plan: &Plan) -> Result<()> {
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
        let (value, kind) = (target.field.value(event), &target.column.kind);
        if target.field.loses_null(event) {
            self.settings.warnings.warn(Omission::Null, &target.column.name);
        }
        let is_lookup = event.action == Action::Delete || self.settings.mode == Mode::Update;
        let renderer = Renderer { dialect: self.settings.dialect, calendar: &self.settings.calendar };
        let written = match renderer.literal(&value, &target.field.form, kind, &mut self.buffer) {
            Ok(_) if value.is_null() && target.field.is_key && is_lookup => {
                Err(Error::data("the key is null"))
            }
            Ok(literal) => self.script.value(&literal, kind),
            Err(error) => Err(error),
        };
        written.map_err(|error| error.context(format_args!("column {}", target.column.name)))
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

//! Stops the task at a delete or a change of a key that a foreign key passes on to a captured table.
//!
//! The binlog has no events for the child rows, and they are gone when the task could look. So it knows that a parent
//! had none only while the child table has no rows. The parent need not be captured, and neither need the tables in between.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use connect_api::{ACCEPT_LOSSES, Loss, Result};
use connect_cdc::{Consent, Operation, Settings, TableId, listing};

use crate::catalog::{Catalog, Table};
use crate::ddl::{self, Action, ForeignKey, Session};
use crate::server::{Facts, Server};
use crate::values::Cell;

/// A captured table, and a text that names its foreign key.
type Reached = (TableId, String);

/// The changes of one table that reach captured ones.
#[derive(Default)]
pub struct Parent {
    on_delete: Vec<Reached>,
    /// With the place of a column that a foreign key refers to.
    on_update: Vec<(usize, Reached)>,
}

impl Parent {
    pub fn check_delete(
        &self,
        settings: &Settings,
        id: &TableId,
        has_rows: impl Fn(&TableId) -> bool,
    ) -> Result<()> {
        match self.on_delete.iter().find(|(child, _)| has_rows(child)) {
            Some((_, path)) => refuse(settings, &format!("A row of {id} was deleted"), path),
            None => Ok(()),
        }
    }

    pub fn watches_updates(&self) -> bool {
        !self.on_update.is_empty()
    }

    /// `images` has each row before and after its update.
    pub fn check_updates(
        &self,
        settings: &Settings,
        id: &TableId,
        images: &[Vec<Cell>],
        has_rows: impl Fn(&TableId) -> bool,
    ) -> Result<()> {
        for [before, after] in images.as_chunks().0 {
            for (index, (child, path)) in &self.on_update {
                if before.get(*index) != after.get(*index) && has_rows(child) {
                    return refuse(settings, &format!("A key of {id} was changed"), path);
                }
            }
        }
        Ok(())
    }
}

fn refuse(settings: &Settings, change: &str, path: &str) -> Result<()> {
    settings.check(
        Consent::Listed(Loss::Cascades),
        format_args!("{change}, and the binlog lacks what CASCADE or SET NULL of {path} has done to its child rows"),
        "give the target the same foreign key and then accept this, or let the application change the child rows \
         itself, remove the rule, and take a new snapshot into an empty target",
    )
}

#[derive(Default)]
pub struct Cascades {
    /// The foreign keys of each table, and the definition for which the server was asked.
    children: BTreeMap<TableId, (Rc<Table>, Vec<ForeignKey>)>,
    parents: BTreeMap<TableId, Rc<Parent>>,
    /// False after DDL.
    pub is_current: bool,
}

impl Cascades {
    pub fn parent(&self, id: &TableId) -> Option<&Rc<Parent>> {
        self.parents.get(id)
    }

    /// The catalog does not follow the names of foreign keys, so only the server knows whether one was dropped.
    pub async fn refresh(
        &mut self,
        server: &mut Server,
        settings: &Settings,
        facts: &Facts,
        catalog: &Catalog,
    ) -> Result<()> {
        let mut children = BTreeMap::new();
        if catalog.tables().any(|table| table.may_cascade) && are_lost(server, settings).await? {
            // A parent or its column may have got another name.
            let is_valid = |key: &ForeignKey| {
                let parent = catalog.table(&key.parent);
                parent
                    .is_some_and(|parent| key.parent_columns.iter().all(|name| parent.column(name).is_some()))
            };
            for table in catalog.tables().filter(|table| table.may_cascade) {
                let keys = match self.children.get(&table.id) {
                    Some((asked, keys)) if Rc::ptr_eq(asked, table) && keys.iter().all(is_valid) => {
                        keys.clone()
                    }
                    _ => ask(server, facts, &table.id).await?,
                };
                children.insert(table.id.clone(), (table.clone(), keys));
            }
        }
        self.children = children;
        self.find_parents(settings, catalog);
        self.is_current = true;
        Ok(())
    }

    fn find_parents(&mut self, settings: &Settings, catalog: &Catalog) {
        let mut parents: BTreeMap<TableId, Parent> = BTreeMap::new();
        for (child, key) in self.keys() {
            let declared = catalog.table(&key.parent);
            let id = declared.map_or(&key.parent, |table| &table.id);
            for path in self.paths(settings, child, key, true, &mut BTreeSet::new()) {
                parents.entry(id.clone()).or_default().on_delete.push(path);
            }
            for path in self.paths(settings, child, key, false, &mut BTreeSet::new()) {
                let columns = declared.iter().flat_map(|table| table.columns.iter().enumerate());
                let referred =
                    columns.filter(|(_, column)| key.parent_columns.iter().any(|name| column.is_named(name)));
                parents
                    .entry(id.clone())
                    .or_default()
                    .on_update
                    .extend(referred.map(|(index, _)| (index, path.clone())));
            }
        }
        self.parents = parents.into_iter().map(|(id, parent)| (id, Rc::new(parent))).collect();
    }

    fn keys(&self) -> impl Iterator<Item = (&TableId, &ForeignKey)> {
        self.children.iter().flat_map(|(child, (_, keys))| keys.iter().map(move |key| (child, key)))
    }

    /// The foreign keys through which a delete or an update of the parent of `key` first reaches captured tables.
    fn paths(
        &self,
        settings: &Settings,
        child: &TableId,
        key: &ForeignKey,
        is_delete: bool,
        visited: &mut BTreeSet<(String, bool)>,
    ) -> Vec<Reached> {
        let Some(action) = (if is_delete { key.on_delete } else { key.on_update }) else { return Vec::new() };
        let deletes = is_delete && action == Action::Cascade;
        if settings.captures(child)
            && !settings.skips(if deletes { Operation::Delete } else { Operation::Update })
        {
            return vec![(child.clone(), describe(child, key))];
        }
        let is_reached = |(_, next): &(&TableId, &ForeignKey)| {
            next.parent == *child
                && (deletes || next.parent_columns.iter().any(|name| key.columns.contains(name)))
        };
        // Foreign keys can form circles.
        if !visited.insert((describe(child, key), is_delete)) {
            return Vec::new();
        }
        self.keys()
            .filter(is_reached)
            .flat_map(|(child, key)| self.paths(settings, child, key, deletes, visited))
            .collect()
    }
}

/// For validation: names the foreign keys at which a task would stop.
pub async fn warning(
    server: &mut Server,
    settings: &Settings,
    facts: &Facts,
    tables: &[TableId],
) -> Result<Option<String>> {
    let mut names = Vec::new();
    if are_lost(server, settings).await? {
        for id in tables.iter().filter(|id| settings.captures(id)) {
            names.extend(ask(server, facts, id).await?.iter().map(|key| describe(id, key)));
        }
    }
    Ok((!names.is_empty()).then(|| {
        format!(
            "The binlog lacks the changes that CASCADE or SET NULL makes, so the task fails at the first delete or change \
             of a key in the parent of {}. Remove the rule, or set {ACCEPT_LOSSES}=cascades if the target applies it too",
            listing(&names)
        )
    }))
}

fn describe(child: &TableId, key: &ForeignKey) -> String {
    format!("the foreign key {} of {child}", key.name)
}

/// Since MySQL 9.6, the server itself follows foreign keys by default, and logs what it does.
async fn are_lost(server: &mut Server, settings: &Settings) -> Result<bool> {
    if settings.accepts(Loss::Cascades) {
        return Ok(false);
    }
    let variables = server.pairs("SHOW GLOBAL VARIABLES LIKE 'innodb_native_foreign_keys'").await?;
    Ok(variables.values().all(|value| value != "OFF"))
}

/// MariaDB's `information_schema` hides foreign keys from a user who may only read. A table that is gone has none.
async fn ask(server: &mut Server, facts: &Facts, id: &TableId) -> Result<Vec<ForeignKey>> {
    match server.definition(id).await {
        Ok(sql) => ddl::foreign_keys(&sql, &Session::of_server(&id.namespace, facts.is_mariadb)),
        Err(error) if error.is_retriable() => Err(error),
        Err(_) => Ok(Vec::new()),
    }
}

#[cfg(test)]
mod tests {
    use connect_api::testing::properties;
    use connect_cdc::{Family, config_def};

    use super::*;
    use crate::tests::catalog_after;

    const TABLES: [&str; 3] = [
        "create table a (n int, id int primary key)",
        "create table b (id int, a int, CONSTRAINT `c` CHECK (id > 0), CONSTRAINT `up` FOREIGN KEY (`a`) REFERENCES `a` \
         (`id`) ON DELETE CASCADE ON UPDATE CASCADE)",
        "create table c (b int, CONSTRAINT `low` FOREIGN KEY (`b`) REFERENCES `d`.`b` (`id`) ON DELETE SET NULL ON UPDATE \
         NO ACTION)",
    ];

    /// Whether a delete in `a`, a change of its key and a change of another column are refused.
    fn refused(captured: &str, has_rows: bool) -> [bool; 3] {
        let given = properties(&[("topic.prefix", "p"), ("table.include.list", captured)]);
        let settings =
            Settings::new(&config_def(Family::MySql).parse(&given).unwrap(), Family::MySql).unwrap();
        let catalog = catalog_after(&TABLES);
        let mut cascades = Cascades::default();
        for (table, sql) in catalog.tables().zip(TABLES) {
            let keys = ddl::foreign_keys(sql, &Session::of_server("d", true)).unwrap();
            cascades.children.insert(table.id.clone(), (table.clone(), keys));
        }
        cascades.find_parents(&settings, &catalog);
        let id = TableId::new("d", "a");
        let parent = cascades.parent(&id).cloned().unwrap_or_default();
        let update = |after: [i128; 2]| {
            parent.check_updates(
                &settings,
                &id,
                &[[0, 0], after].map(|row| row.map(Cell::Integer).to_vec()),
                |_| has_rows,
            )
        };
        [parent.check_delete(&settings, &id, |_| has_rows), update([0, 1]), update([1, 0])]
            .map(|checked| checked.is_err())
    }

    #[test]
    fn only_changes_that_reach_a_captured_table_are_refused() {
        assert_eq!(refused("d.a", true), [false; 3]);
        assert_eq!(refused("d.b", true), [true, true, false]);
        assert_eq!(refused("d.c", true), [true, false, false]);
        assert_eq!(refused("d.b", false), [false; 3]);
    }
}

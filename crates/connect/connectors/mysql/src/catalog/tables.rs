//! The databases and their tables, and what statements do to them.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use connect_api::Result;
use connect_cdc::TableId;

use super::Column;
use crate::ddl::{Alteration, Statement};

#[derive(Clone, Debug, PartialEq)]
pub struct Table {
    pub id: TableId,
    pub columns: Vec<Column>,
    pub primary_key: Vec<String>,
    /// The name and the columns of each.
    pub unique_keys: Vec<(String, Vec<String>)>,
    pub charset: String,
    pub comment: Option<String>,
    pub is_sequence: bool,
    pub is_versioned: bool,
    /// The table has or once had a foreign key that changes its rows.
    pub may_cascade: bool,
    /// The names that its columns once had.
    pub dropped_columns: BTreeSet<String>,
}

impl Table {
    fn empty(id: &TableId, charset: &str) -> Table {
        Table {
            id: id.clone(),
            columns: Vec::new(),
            primary_key: Vec::new(),
            unique_keys: Vec::new(),
            charset: charset.to_owned(),
            comment: None,
            is_sequence: false,
            is_versioned: false,
            may_cascade: false,
            dropped_columns: BTreeSet::new(),
        }
    }

    pub fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.is_named(name))
    }

    /// The primary key, or else the first unique key.
    pub fn key(&self) -> &[String] {
        match self.unique_keys.first() {
            Some((_, columns)) if self.primary_key.is_empty() => columns,
            _ => &self.primary_key,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum ChangeKind {
    Create,
    Alter,
    Drop,
}

/// The table after a statement, or before it was dropped.
#[derive(Clone, Debug, PartialEq)]
pub struct TableChange {
    pub kind: ChangeKind,
    pub table: Rc<Table>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Catalog {
    tables: BTreeMap<TableId, Rc<Table>>,
    /// The character set of each database.
    charsets: BTreeMap<String, String>,
    server_charset: String,
    /// The server's `lower_case_table_names` is not 0.
    ignores_case: bool,
}

impl Catalog {
    pub fn new(server_charset: &str, ignores_case: bool) -> Catalog {
        let server_charset = server_charset.to_owned();
        Catalog { tables: BTreeMap::new(), charsets: BTreeMap::new(), server_charset, ignores_case }
    }

    pub fn table(&self, id: &TableId) -> Option<&Rc<Table>> {
        self.tables.get(&self.key(id))
    }

    pub fn tables(&self) -> impl Iterator<Item = &Rc<Table>> {
        self.tables.values()
    }

    /// Statements on unknown tables do nothing. After an error the catalog is as it was.
    pub fn apply(&mut self, statement: &Statement) -> Result<Vec<TableChange>> {
        Ok(match statement {
            Statement::CreateTable { id, if_missing: true, .. } if self.table(id).is_some() => Vec::new(),
            Statement::CreateTable { id, like: Some(like), .. } => {
                let copy = self.table(like).map(|like| Table { id: id.clone(), ..Table::clone(like) });
                self.remove(id);
                copy.map(|copy| self.put(ChangeKind::Create, copy)).into_iter().collect()
            }
            Statement::CreateTable { id, body, .. } => {
                let charset = self.charset_of(&id.namespace);
                let table = Table::empty(id, charset).altered(body, charset)?;
                vec![self.put(ChangeKind::Create, table)]
            }
            Statement::AlterTable(id, clauses) => self.alter(id, clauses)?.into_iter().collect(),
            Statement::RenameTables(pairs) => {
                let mut changes = Vec::new();
                for (old, new) in pairs {
                    changes.extend(self.alter(old, &[Alteration::Rename(new.clone())])?);
                }
                changes
            }
            Statement::DropTables(ids) => ids.iter().filter_map(|id| self.remove(id)).collect(),
            Statement::Unreadable(_, error) => return Err(error.clone()),
            other => {
                self.apply_to_databases(other);
                Vec::new()
            }
        })
    }

    /// Makes a table unknown.
    pub fn remove(&mut self, id: &TableId) -> Option<TableChange> {
        self.tables.remove(&self.key(id)).map(|table| TableChange { kind: ChangeKind::Drop, table })
    }

    fn apply_to_databases(&mut self, statement: &Statement) {
        match statement {
            Statement::ServerCharset(charset) => self.server_charset.clone_from(charset),
            Statement::CreateDatabase { name, charset, if_missing } => {
                if !if_missing {
                    self.drop_database(name);
                }
                let charset = charset.as_ref().unwrap_or(&self.server_charset).clone();
                self.charsets.entry(self.fold(name)).or_insert(charset);
            }
            Statement::AlterDatabase { name, charset: Some(charset) } => {
                self.charsets.insert(self.fold(name), charset.clone());
            }
            Statement::DropDatabase(name) => self.drop_database(name),
            _ => {}
        }
    }

    fn drop_database(&mut self, name: &str) {
        let name = self.fold(name);
        self.charsets.remove(&name);
        self.tables.retain(|id, _| id.namespace != name);
    }

    fn alter(&mut self, id: &TableId, clauses: &[Alteration]) -> Result<Option<TableChange>> {
        let Some(old) = self.table(id) else { return Ok(None) };
        let new = old.altered(clauses, self.charset_of(&id.namespace))?;
        self.remove(id);
        Ok(Some(self.put(ChangeKind::Alter, new)))
    }

    fn put(&mut self, kind: ChangeKind, table: Table) -> TableChange {
        let table = Rc::new(table);
        self.tables.insert(self.key(&table.id), table.clone());
        TableChange { kind, table }
    }

    fn charset_of(&self, database: &str) -> &str {
        self.charsets.get(&self.fold(database)).unwrap_or(&self.server_charset)
    }

    /// The name in the case in which the server compares it.
    pub fn key(&self, id: &TableId) -> TableId {
        TableId { namespace: self.fold(&id.namespace), name: self.fold(&id.name) }
    }

    fn fold(&self, name: &str) -> String {
        if self.ignores_case { name.to_lowercase() } else { name.to_owned() }
    }
}

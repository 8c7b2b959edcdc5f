//! Applies the clauses of one statement to a table, in the server's order and not in the order of the text: all old
//! names refer to the table before the statement, so that two columns can swap their names.

use connect_api::{Error, Result};

use super::column::same_name;
use super::{Column, Table};
use crate::ddl::{Alteration, Placement};

impl Table {
    /// `database_charset` is the meaning of `CHARACTER SET DEFAULT`.
    pub(super) fn altered(&self, clauses: &[Alteration], database_charset: &str) -> Result<Table> {
        let mut table = Table { columns: Vec::new(), ..self.clone() };
        for clause in clauses {
            table.set_option(clause, database_charset);
        }
        table.columns = self.columns.iter().filter_map(|old| successor(old, clauses)).collect();
        table.follow_in_keys(self, clauses);
        for clause in clauses {
            table.place_column(self, clause)?;
        }
        let converts = clauses.iter().any(|clause| matches!(clause, Alteration::ConvertTo(_)));
        for column in &mut table.columns {
            let own = column.charset.clone().filter(|_| !converts);
            column.set_charset(own.as_ref().unwrap_or(&table.charset));
        }
        for clause in clauses {
            table.add_key(clause);
        }
        for column in table.columns.iter_mut().filter(|column| table.primary_key.contains(&column.name)) {
            column.is_optional = false;
        }
        for old in &self.columns {
            if table.column(&old.name).is_none() {
                table.dropped_columns.insert(old.name.clone());
            }
        }
        Ok(table)
    }

    fn set_option(&mut self, clause: &Alteration, database_charset: &str) {
        match clause {
            Alteration::DefaultCharset(name) | Alteration::ConvertTo(name) => {
                self.charset = if name == "default" { database_charset } else { name }.to_owned();
            }
            Alteration::Comment(comment) => self.comment = Some(comment.clone()),
            Alteration::Rename(id) => self.id = id.clone(),
            Alteration::Cascade => self.may_cascade = true,
            Alteration::Sequence => self.is_sequence = true,
            Alteration::Versioning(is_on) => self.is_versioned = *is_on,
            Alteration::DropKey(name) if same_name(name, "PRIMARY") => self.primary_key.clear(),
            Alteration::DropKey(name) => self.unique_keys.retain(|(own, _)| !same_name(own, name)),
            Alteration::RenameKey(old, new) => {
                for (name, _) in self.unique_keys.iter_mut().filter(|(name, _)| same_name(name, old)) {
                    name.clone_from(new);
                }
            }
            _ => {}
        }
    }

    /// Renames and drops the columns of the keys.
    fn follow_in_keys(&mut self, before: &Table, clauses: &[Alteration]) {
        let is_added = |name: &str| {
            clauses
                .iter()
                .any(|clause| matches!(clause, Alteration::AddColumn { column, .. } if column.is_named(name)))
        };
        let follow = |name: &String| match successor(before.column(name)?, clauses) {
            Some(column) => Some(column.name),
            None => is_added(name).then(|| name.clone()),
        };
        for key in self.unique_keys.iter_mut().map(|(_, key)| key).chain([&mut self.primary_key]) {
            *key = key.iter().filter_map(follow).collect();
        }
        self.unique_keys.retain(|(_, key)| !key.is_empty());
    }

    fn place_column(&mut self, before: &Table, clause: &Alteration) -> Result<()> {
        match clause {
            Alteration::AddColumn { column, placement, if_missing } => {
                let exists = self.column(&column.name).is_some();
                if *if_missing && (exists || before.column(&column.name).is_some()) {
                    return Ok(());
                }
                if exists {
                    return Err(Error::data(format!("the table has the column {} already", column.name)));
                }
                self.insert(column.clone(), placement, self.columns.len())
            }
            Alteration::ChangeColumn { old, column, placement, if_exists } => {
                let is_old = before.column(old).is_some();
                if !is_old && *if_exists {
                    return Ok(());
                }
                // MariaDB can change a column that the same statement adds.
                let index = self.index_of(if is_old { &column.name } else { old })?;
                self.columns.remove(index);
                self.insert(column.clone(), placement, index)
            }
            Alteration::SetDefault(name, default) => {
                for column in self.columns.iter_mut().filter(|column| column.is_named(name)) {
                    column.default.clone_from(default);
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn insert(&mut self, column: Column, placement: &Placement, unchanged: usize) -> Result<()> {
        let index = match placement {
            Placement::Unchanged => unchanged,
            Placement::First => 0,
            Placement::After(name) => self.index_of(name)? + 1,
        };
        self.columns.insert(index, column);
        Ok(())
    }

    fn index_of(&self, name: &str) -> Result<usize> {
        let index = self.columns.iter().position(|column| column.is_named(name));
        index.ok_or_else(|| Error::data(format!("the table has no column {name}")))
    }

    fn add_key(&mut self, clause: &Alteration) {
        let spelled = |names: &[String]| -> Vec<String> {
            names.iter().filter_map(|name| self.column(name)).map(|column| column.name.clone()).collect()
        };
        match clause {
            Alteration::AddPrimaryKey(names) if self.primary_key.is_empty() => {
                self.primary_key = spelled(names)
            }
            Alteration::AddUniqueKey(name, names) => {
                let key =
                    (name.clone().or_else(|| names.first().cloned()).unwrap_or_default(), spelled(names));
                self.unique_keys.push(key);
            }
            _ => {}
        }
    }
}

/// What becomes of a column. `None` if it is dropped.
pub(super) fn successor(old: &Column, clauses: &[Alteration]) -> Option<Column> {
    if clauses.iter().any(|clause| matches!(clause, Alteration::DropColumn(name) if old.is_named(name))) {
        return None;
    }
    let changed = clauses.iter().find_map(|clause| match clause {
        Alteration::ChangeColumn { old: name, column, .. } if old.is_named(name) => Some(column.clone()),
        Alteration::RenameColumn(name, new) if old.is_named(name) => {
            Some(Column { name: new.clone(), ..old.clone() })
        }
        _ => None,
    });
    Some(changed.unwrap_or_else(|| old.clone()))
}

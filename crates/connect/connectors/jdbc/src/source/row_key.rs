//! The columns that identify a row. The records have no key, so these choose the partition. Otherwise a sink could
//! write an older version of a row last.

use connect_api::{Record, Result, java};

use super::cursor::Cursor;
use super::settings::Settings;
use crate::database::{Column, Connection, TableName};

#[derive(Default)]
pub enum RowKey {
    #[default]
    Unknown,
    /// The order of the records does not matter.
    Unneeded,
    /// Without columns, all records share a partition.
    Columns(Vec<String>),
}

impl RowKey {
    /// Asks the database once.
    pub async fn find(
        &mut self,
        settings: &Settings,
        table: Option<&TableName>,
        cursor: Option<&Cursor>,
        columns: &[Column],
        connection: &mut Connection,
    ) -> Result<()> {
        // The mode `incrementing` reads each row once.
        if !matches!(self, RowKey::Unknown) || (settings.uses_incrementing && !settings.uses_timestamp) {
            return Ok(());
        }
        let mut names = Vec::new();
        if let Some(table) = table {
            let table = match connection.table(table).await {
                Err(error) if error.is_retriable() => return Err(error),
                // Some compatible servers lack a part of the catalog.
                found => found.unwrap_or_default(),
            };
            let all = table.into_iter().flat_map(|table| table.columns);
            names.extend(all.filter(|column| column.is_primary).map(|column| column.name));
        }
        if let Some(place) = cursor.and_then(|cursor| cursor.incrementing) {
            let counter = vec![columns[place].name.clone()];
            // A sink may use either as its key, and a row can keep one while the other changes.
            names = if names.is_empty() || names == counter { counter } else { Vec::new() };
        }
        // The next round of the mode `bulk` repeats the newest version anyway.
        *self =
            if names.is_empty() && settings.is_bulk() { RowKey::Unneeded } else { RowKey::Columns(names) };
        Ok(())
    }

    pub fn hash(&self, record: &Record) -> Option<u32> {
        let RowKey::Columns(names) = self else { return None };
        let row = record.value.value.as_struct()?;
        let mut hash = 0u32;
        for field in names.iter().filter_map(|name| row.schema().field(name)) {
            let value = row.values().get(field.index)?;
            // An integer keeps its partition when its column is widened.
            let part = match value.as_i64() {
                Some(number) => (number ^ (number >> 32)) as u32,
                None => java::string_hash(&value.to_string()) as u32,
            };
            hash = hash.wrapping_mul(31).wrapping_add(part);
        }
        Some(hash)
    }
}

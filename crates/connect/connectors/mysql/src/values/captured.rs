//! A captured table, with all that is needed to turn its cells into rows.

use std::rc::Rc;

use connect_api::{Error, Result, Value};
use connect_cdc::{Settings, TableDefinition, TableId};

use super::defaults::default_cell;
use super::{Cell, Charset, Charsets, Conversion};
use crate::catalog::{Column, Kind, Table};
use crate::labels;
use crate::server::Server;
use crate::settings::SourceSettings;

pub struct Captured {
    pub declared: Rc<Table>,
    /// The same columns, with the kinds that `converters` gives them.
    converted: Rc<Table>,
    /// Makes the keys and envelopes.
    pub table: connect_cdc::Table,
    charsets: Vec<Charset>,
    conversion: Conversion,
    settings: Rc<Settings>,
}

impl Captured {
    /// `id` is the name as the server spells it. `server` is asked for the character sets that `known` lacks.
    pub async fn new(
        id: &TableId,
        declared: Rc<Table>,
        settings: &SourceSettings,
        known: &mut Charsets,
        server: &mut Server,
    ) -> Result<Captured> {
        if declared.is_versioned {
            return Err(Error::data(format!(
                "{id} has system versioning, so the binlog mixes its rows with their history. \
                 Add it to table.exclude.list"
            )));
        }
        let declared = with_true_labels(declared, id, server).await?;
        let (conversion, mut charsets, mut columns) = (settings.conversion.clone(), Vec::new(), Vec::new());
        let converted = settings.booleans.apply(id, declared.clone());
        for column in &converted.columns {
            let name = column.charset.as_deref().filter(|_| column.kind == Kind::Text);
            let charset = known.get(name.unwrap_or("utf8"), server).await?;
            columns.push(describe(column, &conversion, &charset));
            charsets.push(charset);
        }
        let definition =
            TableDefinition { id: id.clone(), columns, primary_key: declared.key().to_vec(), origin: 0 };
        let table = connect_cdc::Table::new(&settings.shared, definition)?;
        for (index, column) in declared.columns.iter().enumerate().filter(|(index, _)| table.needs(*index)) {
            let warning = column.has_doubtful_members.then(|| {
                format!(
                    "The column {id}.{} has a label with a question mark, which may stand for an emoji that the server \
                     does not show. Repeat the column's definition with ALTER TABLE ... MODIFY, so that the binlog has \
                     its labels.",
                    column.name
                )
            });
            if matches!(column.kind, Kind::Enum | Kind::Set) {
                settings.shared.set_warning(&format!("labels of {id}.{index}"), warning);
            }
        }
        Ok(Captured { declared, converted, table, charsets, conversion, settings: settings.shared.clone() })
    }

    /// Refuses a new or changed row that its record would not hold exactly. A converter of booleans is the user's choice.
    pub fn check_values(&self, cells: &[Cell]) -> Result<()> {
        for (index, (column, cell)) in self.declared.columns.iter().zip(cells).enumerate() {
            if let Some(caveat) = self.conversion.loss(column, cell)
                && self.table.needs(index)
            {
                self.settings.check_value(self.table.id(), &column.name, caveat)?;
            }
        }
        Ok(())
    }

    /// Takes one cell for each column, and ignores any more.
    pub fn row(&self, cells: impl IntoIterator<Item = Cell>) -> Result<Vec<Value>> {
        let described = &self.table.definition().columns;
        let columns = self.converted.columns.iter().zip(described).zip(&self.charsets).enumerate();
        let mut row = Vec::with_capacity(described.len());
        for ((index, ((column, described), charset)), cell) in columns.zip(cells) {
            let cell = if self.table.needs(index) { cell } else { Cell::Null };
            let value = self.conversion.value(cell, column, &described.schema, charset);
            row.push(value.map_err(|error| error.context(self.table.id()))?);
        }
        Ok(row)
    }

    /// Takes the answer to a query, with one value for each column.
    pub fn row_of_answer(&self, values: impl IntoIterator<Item = mysql_async::Value>) -> Result<Vec<Value>> {
        let pairs = values.into_iter().zip(&self.declared.columns);
        let cells: Vec<Cell> = pairs.map(|(value, column)| Cell::of_answer(value, column.kind)).collect();
        self.check_values(&cells)?;
        self.row(cells)
    }
}

/// The history of an older release, or of Debezium, has the labels as the server showed them.
async fn with_true_labels(mut table: Rc<Table>, id: &TableId, server: &mut Server) -> Result<Rc<Table>> {
    for index in 0..table.columns.len() {
        if let Some(members) = labels::members(server, id, &table.columns[index]).await? {
            let column = &mut Rc::make_mut(&mut table).columns[index];
            column.members = members;
            column.has_doubtful_members = false;
        }
    }
    Ok(table)
}

fn describe(column: &Column, conversion: &Conversion, charset: &Charset) -> connect_cdc::Column {
    let plain = conversion.schema(column).build();
    let default = default_cell(column).and_then(|cell| conversion.value(cell, column, &plain, charset).ok());
    connect_cdc::Column {
        name: column.name.clone(),
        schema: plain.to_builder().default_value(default.unwrap_or_default()).build(),
        type_name: column.full_type_name(),
        length: column.length,
        scale: column.scale.map(|scale| scale as i32),
        comment: column.comment.clone(),
    }
}

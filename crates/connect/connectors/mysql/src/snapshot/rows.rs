//! Reads the rows of the captured tables in the snapshot's transaction.

use std::rc::Rc;
use std::time::Duration;

use connect_api::{Error, Result, SourceOffset};
use connect_cdc::{Change, Row, Snapshot, TableId};
use connect_db_connections::mysql::{quote_name, within};
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, Value};
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::{Overlap, View};
use crate::capture::{Capture, Origin};
use crate::position::Position;
use crate::server::{Facts, quote_table, values};
use crate::values::Captured;

const BATCH_BYTES_MAX: usize = 4 << 20;
const POLL_WAIT: Duration = Duration::from_millis(500);

/// Rows of one table. `None` follows the last table.
type Batch = Option<(Rc<Captured>, Vec<Row>)>;

pub struct RowReader {
    /// It has its end once the last row is read.
    pub overlap: Option<Overlap>,
    facts: Facts,
    view: View,
    batches: mpsc::Receiver<Result<Batch>>,
    origin: Origin,
    offset: SourceOffset,
    /// A row's record says whether it is the last, so each row waits for the next one.
    held: Option<(Rc<Captured>, Row)>,
    is_first: bool,
    is_first_in_table: bool,
}

impl RowReader {
    pub async fn start(
        capture: &mut Capture,
        mut view: View,
        facts: &Facts,
        tables: &[TableId],
    ) -> Result<RowReader> {
        let (settings, mut queries) = (capture.settings.clone(), Vec::new());
        for id in
            tables.iter().filter(|id| settings.shared.captures(id) && settings.shared.snapshot.includes(id))
        {
            let Some(declared) = capture.catalog.table(id).filter(|table| !table.is_sequence).cloned() else {
                continue;
            };
            let captured = capture.captured(id, declared).await?;
            let own = || format!("SELECT {} FROM {}", select_list(&captured), quote_table(id));
            queries.push((
                settings.shared.snapshot.select_override(id).map_or_else(own, str::to_owned),
                captured,
            ));
        }
        capture.emitter.coverage().on_snapshot(queries.iter().map(|(_, captured)| captured.table.id()));
        let keyless = queries
            .iter()
            .map(|(_, captured)| &captured.table)
            .filter(|table| table.key_columns().is_empty());
        let keyless = keyless.map(|table| table.id().clone()).collect();
        let overlap = Overlap::find(&mut view.server, &settings.shared, keyless).await?;
        let (sender, batches) = mpsc::channel(1);
        let limits = (settings.options.answer_timeout, settings.shared.batch_size);
        // The answer borrows the connection across polls. The local task ends when the receiver is dropped.
        tokio::task::spawn_local(query_all(view.server.connection().await?, queries, limits, sender));
        let (origin, offset) = (Origin::of_query(&view.position), view.position.offset());
        Ok(RowReader {
            overlap,
            facts: facts.clone(),
            view,
            batches,
            origin,
            offset,
            held: None,
            is_first: true,
            is_first_in_table: true,
        })
    }

    /// Emits the next rows. After the last one, returns the position from which to stream.
    pub async fn step(&mut self, capture: &mut Capture) -> Result<Option<Position>> {
        let Ok(received) = timeout(POLL_WAIT, self.batches.recv()).await else { return Ok(None) };
        let Some((table, rows)) =
            received.ok_or_else(|| Error::retriable("the snapshot's queries have ended early"))??
        else {
            self.view.unlock().await?;
            if let Some(overlap) = &mut self.overlap {
                overlap.end = self.view.server.end_position(&self.facts).await?;
            }
            let position = Position { is_in_snapshot: false, ..self.view.position.clone() };
            self.offset = position.offset();
            self.emit_held(capture, None)?;
            capture.emitter.advance(position.offset());
            return Ok(Some(position));
        };
        for row in rows {
            self.emit_held(capture, Some((table.clone(), row)))?;
        }
        Ok(None)
    }

    fn emit_held(&mut self, capture: &mut Capture, next: Option<(Rc<Captured>, Row)>) -> Result<()> {
        let Some((table, row)) = std::mem::replace(&mut self.held, next) else { return Ok(()) };
        let is_last_in_table = self.held.as_ref().is_none_or(|(next, _)| !Rc::ptr_eq(next, &table));
        let mark =
            Snapshot::of_row(self.is_first, self.is_first_in_table, is_last_in_table, self.held.is_none());
        (self.is_first, self.is_first_in_table) = (false, is_last_in_table);
        capture.emitter.change(
            &table.table,
            Change::Read(row, mark),
            self.origin.place(0, self.offset.clone()),
        )
    }
}

/// One item for each column. The user may lack the privilege to read a column that is not captured.
pub fn select_list(captured: &Captured) -> String {
    let columns = captured.declared.columns.iter().enumerate();
    let items =
        columns.map(
            |(index, column)| {
                if captured.table.needs(index) { quote_name(&column.name) } else { "NULL".into() }
            },
        );
    items.collect::<Vec<_>>().join(", ")
}

async fn query_all(
    mut connection: Conn,
    queries: Vec<(String, Rc<Captured>)>,
    limits: (Duration, usize),
    sender: mpsc::Sender<Result<Batch>>,
) {
    let all = async {
        for (sql, table) in &queries {
            let read = query(&mut connection, sql, table, limits, &sender).await;
            read.map_err(|error| error.context(format!("cannot read {}", table.table.id())))?;
        }
        Ok(None)
    };
    tokio::select! {
        end = all => drop(sender.send(end).await),
        () = sender.closed() => {}
    }
}

async fn query(
    connection: &mut Conn,
    sql: &str,
    table: &Rc<Captured>,
    (wait_max, rows_max): (Duration, usize),
    sender: &mpsc::Sender<Result<Batch>>,
) -> Result<()> {
    let mut answer = within(wait_max, connection.exec_iter(sql, ())).await?;
    // The user's own statement may select any columns in any order.
    let index_of = |column: &crate::catalog::Column| {
        answer.columns_ref().iter().position(|own| column.is_named(&own.name_str()))
    };
    let indexes: Vec<_> = table.declared.columns.iter().map(index_of).collect();
    loop {
        let (mut rows, mut bytes) = (Vec::new(), 0);
        let fill = async {
            while rows.len() < rows_max && bytes < BATCH_BYTES_MAX {
                let Some(row) = answer.next().await?.map(values) else { return Ok(true) };
                bytes += row.iter().map(|value| value.bin_len() as usize).sum::<usize>();
                rows.push(row);
            }
            Ok(false)
        };
        let is_done = within(wait_max, fill).await?;
        let convert = |mut row: Vec<Value>| {
            let mut take =
                |index: usize| row.get_mut(index).map(|value| std::mem::replace(value, Value::NULL));
            table.row_of_answer(indexes.iter().map(|index| index.and_then(&mut take).unwrap_or(Value::NULL)))
        };
        let rows = rows.into_iter().map(convert).collect::<Result<_>>()?;
        if sender.send(Ok(Some((table.clone(), rows)))).await.is_err() || is_done {
            return Ok(());
        }
    }
}

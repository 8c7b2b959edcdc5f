//! Finds the plan for each event, and remembers it. It runs before a batch's transaction, because MySQL commits when a
//! table changes.

use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use connect_api::{Error, ErrorKind, Result, Schema};

use super::ddl::Ddl;
use super::event::{Action, Event};
use super::fields::{self, Field};
use super::plan::{self, Plan};
use super::settings::{KeyMode, Mode, Settings};
use super::{key_guard, widening};
use crate::database::{Connection, Table};

const PLANS_MAX: usize = 2000;
/// A user may change a table's types and keys while the task runs.
const PLAN_LIFETIME: Duration = Duration::from_secs(60);

/// All that a plan depends on.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Shape {
    topic: Arc<str>,
    original_topic: Arc<str>,
    /// Only a sink that truncates needs it.
    source_table: Option<String>,
    action: Action,
    key: Option<Schema>,
    row: Option<Schema>,
    /// The table's name if it comes from the event, and the headers if the key does.
    more: String,
}

/// `None`: there is nothing to delete, since there is no table.
type Planned = Result<Option<Rc<Plan>>>;

#[derive(Default)]
pub struct Planner {
    plans: HashMap<Shape, Planned, foldhash::fast::RandomState>,
    /// The columns that the database has refused to widen in this batch, and why.
    refused: Vec<(String, Error)>,
    expiry: Option<Instant>,
    buffer: String,
}

impl Planner {
    /// Forgets what a user or another task may have mended since the last batch.
    pub fn begin_batch(&mut self) {
        self.refused.clear();
        self.plans.retain(|_, planned| matches!(planned, Ok(Some(_))));
        let now = Instant::now();
        if self.expiry.is_none_or(|expiry| expiry <= now) {
            self.forget();
            self.expiry = Some(now + PLAN_LIFETIME);
        }
    }

    /// Makes the next events look at their tables again.
    pub fn forget(&mut self) {
        self.plans.clear();
    }

    pub async fn plan(
        &mut self,
        settings: &Settings,
        connection: &mut Connection,
        event: &Event<'_>,
    ) -> Planned {
        let shape = shape(settings, event)?;
        // Each round widens one column, and a column needs at most two.
        for _ in 0..=2 * event.row_schema.map_or(0, |schema| schema.fields().len()) + 8 {
            let planned = match self.plans.get(&shape) {
                Some(planned) => planned.clone(),
                None => Box::pin(self.make(settings, connection, event, &shape)).await,
            };
            let Some(plan) = planned? else { return Ok(None) };
            let may_widen = settings.widens && event.action == Action::Write;
            let Some(target) =
                may_widen.then(|| widening::too_narrow(settings, &plan, event, &mut self.buffer)).flatten()
            else {
                return Ok(Some(plan));
            };
            Box::pin(Ddl { settings, connection, name: &plan.table }.widen(target, event, &mut self.refused))
                .await?;
            self.plans.clear();
        }
        Err(Error::data("a column is still too narrow after it was widened"))
    }

    async fn make(
        &mut self,
        settings: &Settings,
        connection: &mut Connection,
        event: &Event<'_>,
        shape: &Shape,
    ) -> Planned {
        let planned = match make(settings, connection, event).await {
            Ok((plan, has_changed)) => {
                if has_changed || self.plans.len() >= PLANS_MAX {
                    self.plans.clear();
                } else if plan.is_some() {
                    // Another task may have created the table since a delete found none.
                    self.plans.retain(|_, planned| !matches!(planned, Ok(None)));
                }
                Ok(plan.map(Rc::new))
            }
            Err(error) if error.kind() == ErrorKind::Data => Err(error),
            Err(error) => return Err(error),
        };
        self.plans.insert(shape.clone(), planned.clone());
        planned
    }
}

fn shape(settings: &Settings, event: &Event<'_>) -> Result<Shape> {
    let record = &event.record.record;
    let mut more = if settings.table_format.contains("${source.") {
        event.fill(&settings.table_format)?
    } else {
        String::new()
    };
    if settings.key_mode == KeyMode::RecordHeader {
        more.extend(
            record.headers.iter().map(|header| format!("\0{}{:?}", header.key, header.data.value.kind())),
        );
    }
    let key = record.key.schema.clone().filter(|_| settings.key_mode == KeyMode::RecordKey);
    Ok(Shape {
        topic: record.topic.clone(),
        original_topic: event.record.origin.partition.topic.clone(),
        source_table: if settings.truncates { event.source_table() } else { None },
        action: event.action,
        key,
        row: event.row_schema.cloned(),
        more,
    })
}

/// Also returns whether the table has changed.
async fn make(
    settings: &Settings,
    connection: &mut Connection,
    event: &Event<'_>,
) -> Result<(Option<Plan>, bool)> {
    let name = settings.table_name(&event.fill(&settings.table_of_topic(&event.record.record.topic))?);
    settings.routes.borrow_mut().note(settings, &name, event)?;
    let made = async {
        let fields = fields::choose(settings, event)?;
        if name
            .0
            .iter()
            .chain(fields.iter().map(|field| &field.name))
            .any(|name| name.is_empty() || name.contains('\0'))
        {
            return Err(Error::data(
                "the name of the table or of a field is empty, or has the character NUL",
            ));
        }
        let (is_write, mut table) = (event.action == Action::Write, connection.table(&name).await?);
        if is_write && fields.is_empty() {
            return Err(Error::data("the record has no field to write"));
        }
        let lacks_columns =
            |table: &Table| settings.evolves && !plan::missing(settings, table, &fields).is_empty();
        let changes = is_write && table.as_ref().map_or(settings.creates, lacks_columns);
        if changes {
            Ddl { settings, connection, name: &name }.provide(&fields).await?;
            table = connection.table(&name).await?;
        }
        match table {
            Some(table) => {
                check_type(settings, &table)?;
                settings.routes.borrow_mut().note_columns(settings, &name, &table);
                let ddl = Ddl { settings, connection, name: &name };
                let (plan, has_evolved) = for_table(ddl, &table, &fields, event).await?;
                Ok((Some(plan), changes || has_evolved))
            }
            None if settings.creates && !is_write => Ok((None, false)),
            None => {
                let key = if settings.is_debezium { "schema.evolution=basic" } else { "auto.create=true" };
                Err(Error::data(format_args!("the table is missing. Create it, or set {key}")))
            }
        }
    };
    made.await.map_err(|error| error.context(format_args!("table {name}")))
}

/// The plan for a table that has all columns, and whether one of them was widened.
async fn for_table(
    mut ddl: Ddl<'_>,
    table: &Table,
    fields: &[Field],
    event: &Event<'_>,
) -> Result<(Plan, bool)> {
    let is_write = event.action == Action::Write;
    let settings = ddl.settings;
    let mut plan = Plan::new(settings, ddl.name, table, fields, event)?;
    let has_evolved = settings.widens && ddl.evolve(table, &plan, is_write).await?;
    if has_evolved && let Some(table) = ddl.connection.table(ddl.name).await? {
        plan = Plan::new(settings, ddl.name, &table, fields, event)?;
    }
    if is_write && settings.mode == Mode::Upsert {
        key_guard::install(&mut plan, settings, ddl.connection).await?;
    }
    Ok((plan, has_evolved))
}

fn check_type(settings: &Settings, table: &Table) -> Result<()> {
    let is_listed = |listed: &String| table.table_type.ends_with(&listed.to_ascii_uppercase());
    if settings.is_debezium || settings.config.list("table.types").iter().any(is_listed) {
        return Ok(());
    }
    Err(Error::data(format_args!("it is a {}. Add that to table.types", table.table_type)))
}

#[cfg(test)]
mod tests {
    use connect_api::testing::{properties, run};
    use connect_api::{Data, Origin, Record, SinkConnector, SinkRecord, TimestampType, TopicPartition};

    use super::*;
    use crate::database::Purpose;
    use crate::sink::ConfluentSink;
    use crate::tests::File;

    #[test]
    fn a_delete_finds_the_table_that_another_task_has_just_created() -> Result<()> {
        let file = File::new("");
        let config = [
            ("auto.create", "true"),
            ("delete.enabled", "true"),
            ("pk.mode", "record_key"),
            ("pk.fields", "id"),
        ];
        let settings =
            Settings::new(&ConfluentSink::config_def().parse(&properties(&file.config(&config)))?, false)?;
        let [delete, write] = [Data::NULL, "text".into()].map(|value| {
            let partition = TopicPartition { topic: "t".into(), partition: 0 };
            let origin = Origin { partition, offset: 0, timestamp_type: TimestampType::CreateTime };
            SinkRecord { record: Record::new("t".into(), value).with_key(1i64), origin, raw: None }
        });
        let [delete, write] = [&delete, &write].map(|record| Event::new(record, &settings).unwrap().unwrap());
        run(async {
            let mut connection = Connection::open(&settings.address, Purpose::Write).await?;
            let mut planner = Planner::default();
            assert!(planner.plan(&settings, &mut connection, &delete).await?.is_none());
            file.connection.execute_batch("CREATE TABLE t (id, record_value)").unwrap();
            assert!(planner.plan(&settings, &mut connection, &write).await?.is_some());
            assert!(planner.plan(&settings, &mut connection, &delete).await?.is_some());
            Ok(())
        })
    }
}

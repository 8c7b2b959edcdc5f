//! A connection for queries, and what the connector asks the server about itself.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use connect_api::{Error, Result};
use connect_cdc::TableId;
use connect_db_connections::mysql::{Options, quote_name, quote_text, within};
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, Row, Value};

use crate::catalog::{Catalog, Table};
use crate::ddl::{self, Session};
use crate::gtids::Gtids;
use crate::position::Position;
use crate::settings::SourceSettings;

/// `sql_mode` changes the text of `SHOW CREATE TABLE`, and the padding of `CHAR`. The server's limits on statements would
/// end every attempt at a snapshot. A sort that compares only the start of long keys would make chunks skip rows.
/// Only MySQL runs the first comment, and only MariaDB the second.
const SESSION: &str = "SET sql_mode = '', sql_quote_show_create = 1, sql_select_limit = 18446744073709551615, \
                       max_sort_length = CAST(GREATEST(@@max_sort_length, 4096) AS UNSIGNED), \
                       sql_big_selects = 1, autocommit = 1 /*!50708 , max_execution_time = 0 */ \
                       /*M!100300 , max_statement_time = 0, idle_transaction_timeout = 0, \
                       idle_readonly_transaction_timeout = 0 */";

/// What does not change while a server runs.
#[derive(Clone)]
pub struct Facts {
    pub is_mariadb: bool,
    /// MySQL's `server_uuid`, or MariaDB's `server_id`.
    pub identity: String,
    /// `None` on a node of Galera, which may share its id with the other nodes.
    pub server_id: Option<u32>,
    pub has_gtids: bool,
    pub ignores_case: bool,
    pub charset: String,
    /// The offset of the time zone `SYSTEM`, such as `+02:00`.
    pub system_zone: String,
    /// The character set of each collation's number.
    pub collations: BTreeMap<u16, String>,
    /// MySQL 8.2 has renamed `SHOW MASTER STATUS`.
    pub status_query: &'static str,
}

/// Connects when it is first used, and again after it has lost its connection.
pub struct Server {
    options: Options,
    first_statements: Vec<String>,
    connection: Option<Conn>,
}

impl Server {
    pub fn new(settings: &SourceSettings) -> Server {
        let own = settings
            .config
            .optional_string("database.initial.statements")
            .unwrap_or_default()
            .replace(";;", "\0");
        let own = own.split(';').filter(|text| !text.trim().is_empty()).map(|text| text.replace('\0', ";"));
        let first_statements = [SESSION.to_owned()].into_iter().chain(own).collect();
        Server { options: settings.options.clone(), first_statements, connection: None }
    }

    /// Takes the connection out.
    pub async fn connection(&mut self) -> Result<Conn> {
        if let Some(connection) = self.connection.take() {
            return Ok(connection);
        }
        let mut connection = self.options.connect().await?;
        for statement in &self.first_statements {
            within(self.options.answer_timeout, connection.query_drop(statement)).await?;
        }
        Ok(connection)
    }

    async fn call(&mut self, sql: &str, is_prepared: bool) -> Result<Vec<Row>> {
        let mut connection = self.connection().await?;
        let call = if is_prepared { connection.exec(sql, ()) } else { connection.query(sql) };
        let rows = within(self.options.answer_timeout, call).await;
        if !rows.as_ref().is_err_and(Error::is_retriable) {
            self.connection = Some(connection);
        }
        rows
    }

    pub async fn run(&mut self, sql: &str) -> Result<()> {
        self.call(sql, false).await.map(drop)
    }

    /// The first columns of each row as text. A null or missing one is empty.
    pub async fn rows<const N: usize>(&mut self, sql: &str) -> Result<Vec<[String; N]>> {
        let rows = self.call(sql, false).await?;
        Ok(rows.iter().map(|row| std::array::from_fn(|index| text(row.as_ref(index)))).collect())
    }

    pub async fn row<const N: usize>(&mut self, sql: &str) -> Result<[String; N]> {
        self.rows(sql)
            .await?
            .pop()
            .ok_or_else(|| Error::failed(format!("the server returned no result for {sql}")))
    }

    /// The names and values that `SHOW VARIABLES` or `SHOW STATUS` gives.
    pub async fn pairs(&mut self, sql: &str) -> Result<BTreeMap<String, String>> {
        Ok(self.rows(sql).await?.into_iter().map(|[name, value]| (name, value)).collect())
    }

    /// Like `rows`, but `None` if the server refuses the statement, for its syntax or for a missing privilege.
    pub async fn rows_if_allowed<const N: usize>(&mut self, sql: &str) -> Result<Option<Vec<[String; N]>>> {
        match self.rows(sql).await {
            Err(error) if !error.is_retriable() => Ok(None),
            rows => rows.map(Some),
        }
    }

    /// The rows with their types. As text, a `FLOAT` would lose digits.
    pub async fn typed_rows(&mut self, sql: &str) -> Result<Vec<Vec<Value>>> {
        Ok(self.call(sql, true).await?.into_iter().map(values).collect())
    }

    /// Fails if the server's binlog does not hold whole rows.
    pub async fn facts(&mut self, settings: &SourceSettings) -> Result<Facts> {
        let sql = "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('version', 'log_bin', 'binlog_format', \
                   'binlog_row_image', 'gtid_mode', 'lower_case_table_names', 'character_set_server', \
                   'server_uuid', 'server_id', 'wsrep_on', 'read_only', 'innodb_read_only')";
        let variables = self.pairs(sql).await?;
        let get = |name: &str| variables.get(name).map_or("", String::as_str);
        for (name, needed) in [("log_bin", "ON"), ("binlog_format", "ROW"), ("binlog_row_image", "FULL")] {
            if get(name) != needed {
                let message = format!(
                    "the server has {name}={}, but the connector needs {needed}. Change the server's configuration \
                     and restart it. If captured tables have changed meanwhile, take a new snapshot",
                    get(name)
                );
                // During a failover, the address may lead to a replica for a moment.
                if get("read_only") == "ON" || get("innodb_read_only") == "ON" {
                    return Err(Error::config(message));
                }
                // A restart after the repair would go on as if the binlog had everything.
                return Err(Error::config(message).permanent());
            }
        }
        let is_mariadb = get("version").contains("MariaDB");
        if is_mariadb && settings.includes_query {
            return Err(Error::config("include.query works only with MySQL. Set it to false"));
        }
        let version: Vec<u32> = get("version").split('.').map_while(|part| part.parse().ok()).collect();
        let sql = "SELECT TIME_FORMAT(TIMEDIFF(CONVERT_TZ(NOW(), '+00:00', 'SYSTEM'), NOW()), '%H:%i')";
        let [offset] = self.row(sql).await?;
        // Only this table has the ids of MariaDB's uca1400 collations.
        let table = if is_mariadb && version >= vec![10, 10] {
            "COLLATION_CHARACTER_SET_APPLICABILITY"
        } else {
            "COLLATIONS"
        };
        let collations =
            self.rows(&format!("SELECT ID, CHARACTER_SET_NAME FROM information_schema.{table}")).await?;
        Ok(Facts {
            is_mariadb,
            identity: get(if is_mariadb { "server_id" } else { "server_uuid" }).to_owned(),
            server_id: (get("wsrep_on") != "ON").then(|| get("server_id").parse().unwrap_or(0)),
            has_gtids: is_mariadb || get("gtid_mode") == "ON",
            ignores_case: get("lower_case_table_names") != "0",
            charset: get("character_set_server").to_owned(),
            system_zone: if offset.starts_with('-') { offset } else { format!("+{offset}") },
            collations: collations
                .into_iter()
                .filter_map(|[id, name]| Some((id.parse().ok()?, name)))
                .collect(),
            status_query: if is_mariadb || version < vec![8, 2] {
                "SHOW MASTER STATUS"
            } else {
                "SHOW BINARY LOG STATUS"
            },
        })
    }

    /// The end of the binlog.
    pub async fn end_position(&mut self, facts: &Facts) -> Result<Position> {
        let [file, pos, _, _, gtids] = self.row(facts.status_query).await?;
        self.position(facts, file, &pos, &gtids).await
    }

    /// The place that the open transaction sees. Only MariaDB and Percona Server tell it.
    pub async fn snapshot_position(&mut self, facts: &Facts) -> Result<Option<Position>> {
        let status = self.rows::<2>("SHOW STATUS LIKE 'binlog_snapshot_%'").await?;
        let get =
            |end: &str| status.iter().find(|[name, _]| name.ends_with(end)).map(|[_, value]| value.as_str());
        let gtids = if facts.is_mariadb || !facts.has_gtids { Some("") } else { get("_gtid_executed") };
        let (Some(file), Some(pos), Some(gtids)) = (get("_file"), get("_position"), gtids) else {
            return Ok(None);
        };
        self.position(facts, file.to_owned(), pos, gtids).await.map(Some)
    }

    async fn position(&mut self, facts: &Facts, file: String, pos: &str, gtids: &str) -> Result<Position> {
        let pos = pos
            .parse()
            .map_err(|_| Error::failed("the server has not reported its position in the binlog"))?;
        let gtids = (facts.has_gtids && !facts.is_mariadb).then(|| Gtids::parse(gtids)).transpose()?;
        let mut position =
            Position { file, pos, gtids, time_s: jiff::Timestamp::now().as_second(), ..Position::default() };
        self.find_gtids(facts, &mut position).await?;
        Ok(position)
    }

    /// Gives a position in MariaDB's binlog its GTIDs, and takes them from one of a server that has none.
    pub async fn find_gtids(&mut self, facts: &Facts, position: &mut Position) -> Result<()> {
        if !facts.has_gtids {
            position.gtids = None;
        } else if facts.is_mariadb && position.gtids.is_none() {
            let file = quote_text(&position.file);
            let sql = format!("SELECT IFNULL(BINLOG_GTID_POS({file}, {}), 'unknown')", position.pos);
            let [gtids] = self.row(&sql).await?;
            position.gtids = Gtids::parse(&gtids).ok();
        }
        Ok(())
    }

    /// Whether the server is set up to replicate from another one.
    pub async fn is_replica(&mut self, facts: &Facts) -> Result<bool> {
        let first = if facts.is_mariadb { "SHOW ALL SLAVES STATUS" } else { "SHOW REPLICA STATUS" };
        for sql in [first, "SHOW SLAVE STATUS"] {
            if let Some(channels) = self.rows_if_allowed::<1>(sql).await? {
                return Ok(!channels.is_empty());
            }
        }
        // MariaDB asks for the privilege SLAVE MONITOR, but tells every user how many channels run.
        let status = self.pairs("SHOW GLOBAL STATUS LIKE 'Slave%_running'").await?;
        Ok(status.values().any(|value| !matches!(value.as_str(), "OFF" | "0")))
    }

    /// All tables that the user can see, without views.
    pub async fn tables(&mut self) -> Result<Vec<TableId>> {
        let sql = "SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.TABLES \
                   WHERE TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED', 'SEQUENCE') \
                   AND TABLE_SCHEMA <> 'performance_schema'";
        let mut tables: Vec<_> =
            self.rows(sql).await?.into_iter().map(|[namespace, name]| TableId { namespace, name }).collect();
        tables.sort();
        Ok(tables)
    }

    /// The names of the columns that the user can see in these tables.
    pub async fn columns(&mut self, tables: &[TableId]) -> Result<BTreeMap<TableId, Vec<String>>> {
        let mut columns: BTreeMap<_, _> = tables.iter().map(|id| (id.clone(), Vec::new())).collect();
        for database in tables.iter().map(|id| &id.namespace).collect::<BTreeSet<_>>() {
            let sql = format!(
                "SELECT TABLE_NAME, COLUMN_NAME FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = {}",
                quote_text(database)
            );
            for [table, column] in self.rows(&sql).await? {
                if let Some(names) = columns.get_mut(&TableId::new(database, &table)) {
                    names.push(column);
                }
            }
        }
        Ok(columns)
    }

    /// The table's `CREATE TABLE`.
    pub async fn definition(&mut self, id: &TableId) -> Result<String> {
        let [_, sql] = self.row(&format!("SHOW CREATE TABLE {}", quote_table(id))).await?;
        Ok(sql)
    }

    /// The table as it is now. `None` for a view.
    pub async fn table(&mut self, facts: &Facts, id: &TableId) -> Result<Option<Rc<Table>>> {
        let session = Session::of_server(&id.namespace, facts.is_mariadb);
        let statement = ddl::parse(&self.definition(id).await?, &session)?;
        let created = Catalog::new(&facts.charset, facts.ignores_case).apply(&statement)?.pop();
        Ok(created.map(|change| change.table))
    }
}

pub fn quote_table(id: &TableId) -> String {
    format!("{}.{}", quote_name(&id.namespace), quote_name(&id.name))
}

pub fn values(row: Row) -> Vec<Value> {
    row.unwrap_raw().into_iter().map(|value| value.unwrap_or(Value::NULL)).collect()
}

pub fn text(value: Option<&Value>) -> String {
    match value {
        Some(Value::Bytes(bytes)) => String::from_utf8_lossy(bytes).into_owned(),
        _ => String::new(),
    }
}

//! Asks a database for its tables, their columns, and its time.

use connect_api::{Error, Result};
use connect_db_connections::postgres::HIDES_ROWS;

use super::kind::feeder_of;
use super::{Column, Connection, Dialect, MANAGED, TableName};
use crate::calendar::Calendar;

const POSTGRES_TYPE: &str = "CASE c.relkind WHEN 'r' THEN 'TABLE' WHEN 'p' THEN 'PARTITIONED TABLE' \
    WHEN 'v' THEN 'VIEW' WHEN 'm' THEN 'MATERIALIZED VIEW' WHEN 'f' THEN 'FOREIGN TABLE' END";
const MYSQL_TYPE: &str = "IF(table_type LIKE '%VIEW', 'VIEW', IF(table_type = 'SEQUENCE', '', 'TABLE'))";

/// A table in the list of all tables.
pub struct Listed {
    pub name: TableName,
    /// JDBC's word, such as `TABLE` or `VIEW`.
    pub table_type: String,
    /// False for a table in another database of MySQL than the URL's.
    pub is_near: bool,
}

pub struct Table {
    pub table_type: String,
    pub columns: Vec<Column>,
}

/// A primary key or a unique index.
pub struct UniqueKey {
    pub columns: Vec<String>,
    /// The index has only the start of a column.
    pub has_prefix: bool,
}

pub struct Abilities {
    pub has_postgis: bool,
    /// On MySQL, the collation that tells all texts apart, also those that differ only in blanks at their end.
    pub key_collation: String,
}

impl Connection {
    /// The tables outside the system's schemas. The patterns are those of `LIKE`.
    pub async fn tables(&mut self, catalog: Option<&str>, schema: Option<&str>) -> Result<Vec<Listed>> {
        let dialect = self.dialect();
        let [catalog, schema] = [catalog, schema].map(|pattern| dialect.text(pattern.unwrap_or("%")));
        let query = match dialect {
            Dialect::Postgres => format!(
                "SELECT {POSTGRES_TYPE}, 1, current_database(), n.nspname, c.relname \
                 FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
                 WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND n.nspname !~ '^(pg_|information_schema$)' \
                 AND n.nspname LIKE {schema} AND current_database() LIKE {catalog}"
            ),
            Dialect::MySql => format!(
                "SELECT {MYSQL_TYPE}, DATABASE() IS NULL OR table_schema = DATABASE(), table_schema, table_name \
                 FROM information_schema.tables WHERE table_schema LIKE {catalog} \
                 AND table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')"
            ),
            Dialect::Sqlite => "SELECT upper(type), 1, name FROM sqlite_schema \
                WHERE type IN ('table', 'view') AND name NOT GLOB 'sqlite_*'"
                .to_owned(),
        };
        let listed = |row: Vec<String>| {
            let mut row = row.into_iter();
            let (table_type, is_near) = (row.next()?, row.next()? == "1");
            Some(Listed { name: TableName(row.collect()), table_type, is_near })
        };
        Ok(self.texts(&query).await?.into_iter().filter_map(listed).collect())
    }

    /// `None` if there is no such table.
    pub async fn table(&mut self, name: &TableName) -> Result<Option<Table>> {
        let dialect = self.dialect();
        let rows = self.texts(&columns_query(dialect, name)).await?;
        let column = |row: &Vec<String>| {
            let [_, name, type_name, flags @ ..] = row.as_slice() else { return None };
            let is = |place: usize| flags.get(place).is_some_and(|flag| flag == "t" || flag == "1");
            let column = Column::new(dialect, name, type_name, is(0));
            // A domain keeps its own name, so that the sink does not take it for a type that it may widen.
            let type_name = flags.get(8).unwrap_or(type_name).clone();
            Some(Column {
                type_name,
                is_counter: is(1),
                is_always_identity: is(2),
                is_computed: is(3),
                has_default: is(4),
                is_primary: is(5),
                is_managed: is(6),
                feeder: if is(6) { flags.get(7).and_then(|comment| feeder_of(comment)) } else { None },
                ..column
            })
        };
        let columns = rows.iter().filter_map(column).collect();
        Ok(rows.first().and_then(|row| row.first()).map(|kind| Table { table_type: kind.clone(), columns }))
    }

    /// The unique keys of a table of MySQL.
    pub async fn unique_keys(&mut self, name: &TableName) -> Result<Vec<UniqueKey>> {
        let query = format!(
            "SELECT index_name, column_name, sub_part FROM information_schema.statistics \
             WHERE {} AND non_unique = 0 ORDER BY index_name",
            mysql_place(name)
        );
        let key = |parts: &[Vec<String>]| UniqueKey {
            columns: parts.iter().filter_map(|part| part.get(1).cloned()).collect(),
            has_prefix: parts.iter().filter_map(|part| part.get(2)).any(|length| !length.is_empty()),
        };
        Ok(self.texts(&query).await?.chunk_by(|one, other| one.first() == other.first()).map(key).collect())
    }

    /// Whether names that differ only in case mean one table.
    pub async fn folds_table_names(&mut self) -> Result<bool> {
        Ok(match self.dialect() {
            Dialect::Postgres => false,
            Dialect::MySql => self.texts("SELECT @@lower_case_table_names").await?.concat() != ["0"],
            Dialect::Sqlite => true,
        })
    }

    /// Whether row-level security may hide rows of the table from the user.
    pub async fn hides_rows(&mut self, name: &TableName) -> Result<bool> {
        let dialect = self.dialect();
        if dialect != Dialect::Postgres {
            return Ok(false);
        }
        let name = dialect.text(&name.quoted(dialect));
        let query = format!("SELECT 1 FROM pg_class c WHERE c.oid = to_regclass({name}) AND {HIDES_ROWS}");
        Ok(!self.texts(&query).await?.is_empty())
    }

    /// Whether PostgreSQL's statistics count clearly more rows than the user sees.
    pub async fn misses_rows(&mut self, name: &TableName) -> Result<bool> {
        let table = name.quoted(Dialect::Postgres);
        let rows = format!("pg_stat_get_live_tuples(to_regclass({}))", Dialect::Postgres.text(&table));
        let query = format!("SELECT count(*) < 0.9 * {rows} FROM (SELECT FROM {table} LIMIT {rows}) r");
        Ok(self.texts(&query).await?.concat() == ["t"])
    }

    /// What the types of new columns depend on.
    pub async fn abilities(&mut self) -> Result<Abilities> {
        let mut abilities = Abilities { has_postgis: false, key_collation: "utf8mb4_bin".to_owned() };
        match self.dialect() {
            Dialect::Postgres => {
                abilities.has_postgis =
                    !self.texts("SELECT 1 FROM pg_type WHERE typname = 'geometry'").await?.is_empty();
            }
            // MariaDB and MySQL have different names for the collation, and MySQL 5.7 has none.
            Dialect::MySql => {
                let query = "SELECT collation_name FROM information_schema.collations \
                    WHERE collation_name IN ('utf8mb4_nopad_bin', 'utf8mb4_0900_bin') ORDER BY 1";
                if let Some(name) = self.texts(query).await?.concat().pop() {
                    abilities.key_collation = name;
                }
            }
            Dialect::Sqlite => {}
        }
        Ok(abilities)
    }

    /// The instant on the database's clock.
    pub async fn now(&mut self) -> Result<i128> {
        let query = match self.dialect() {
            Dialect::Postgres => "SELECT now() AT TIME ZONE 'UTC'",
            Dialect::MySql => "SELECT UTC_TIMESTAMP(6)",
            Dialect::Sqlite => "SELECT strftime('%Y-%m-%d %H:%M:%f')",
        };
        let now = Calendar::default().parse(&self.texts(query).await?.concat().concat());
        now.map(|now| now.micros).ok_or_else(|| Error::failed("the database does not tell its time"))
    }
}

/// The condition for a table in `information_schema`.
fn mysql_place(name: &TableName) -> String {
    let database = name.namespace().map_or("DATABASE()".to_owned(), |name| Dialect::MySql.text(name));
    format!("table_schema = {database} AND table_name = {}", Dialect::MySql.text(name.table()))
}

/// For each column: the table's type, the name, the type, and whether it is nullable, a counter, always an identity,
/// computed, with a default, in the primary key, and managed. Then follows a text that has its comment first.
fn columns_query(dialect: Dialect, name: &TableName) -> String {
    let table = dialect.text(name.table());
    match dialect {
        Dialect::Postgres => format!(
            "SELECT {POSTGRES_TYPE}, a.attname, CASE t.typtype WHEN 'd' THEN format_type(t.typbasetype, t.typtypmod) \
               ELSE format_type(a.atttypid, a.atttypmod) END, NOT a.attnotnull, a.attidentity <> '', \
               a.attidentity = 'a', a.attgenerated <> '', a.atthasdef, \
               EXISTS (SELECT 1 FROM pg_index WHERE indrelid = c.oid AND indisprimary AND a.attnum = ANY (indkey)), \
               col_description(c.oid, a.attnum) LIKE '%{MANAGED}%', col_description(c.oid, a.attnum), \
               format_type(a.atttypid, a.atttypmod) \
             FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid JOIN pg_type t ON t.oid = a.atttypid \
             WHERE c.oid = to_regclass({}) AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum",
            dialect.text(&name.quoted(dialect))
        ),
        Dialect::MySql => {
            let place = mysql_place(name);
            format!(
                "SELECT (SELECT {MYSQL_TYPE} FROM information_schema.tables WHERE {place}), column_name, column_type, \
                   is_nullable = 'YES', extra LIKE '%auto_increment%', 0, COALESCE(generation_expression, '') <> '', \
                   column_default IS NOT NULL, column_key = 'PRI', column_comment LIKE '%{MANAGED}%', column_comment \
                 FROM information_schema.columns WHERE {place} ORDER BY ordinal_position"
            )
        }
        Dialect::Sqlite => format!(
            "SELECT (SELECT upper(type) FROM pragma_table_list({table})), name, type, NOT (\"notnull\" OR counts), \
               counts, 0, hidden > 1, dflt_value IS NOT NULL, pk > 0, \
               instr(definition, start) > 0, substr(definition, instr(definition, start), length(start) + 20) \
             FROM (SELECT *, pk = 1 AND max(pk) OVER () = 1 AND upper(type) = 'INTEGER' AS counts, \
               (SELECT sql FROM sqlite_schema s WHERE s.type = 'table' AND s.name = {table} COLLATE NOCASE) AS definition, \
               printf('\"%w\" /* {MANAGED}', name) AS start \
FROM pragma_table_xinfo({table})) ORDER BY cid"
        ),
    }
}

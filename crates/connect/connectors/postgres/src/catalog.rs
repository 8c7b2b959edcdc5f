//! Reads tables, columns and types from PostgreSQL's catalog. A connection for replication accepts these queries too.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use connect_api::Result;
use connect_cdc::TableId;
use connect_db_connections::postgres::array::{self, Element};
use connect_db_connections::postgres::{Connection, IS_NOT_NULL, Row, quote_literal, quote_name};

use crate::pgoutput::Relation;
use crate::types::{TypeInfo, Types};

/// PostGIS fills `spatial_ref_sys`, and Debezium leaves it out.
const TABLES: &str = "SELECT c.oid, n.nspname, c.relname, c.relkind = 'p', c.relpersistence = 'p', i.inhparent, c.reltuples \
    FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace \
    LEFT JOIN pg_catalog.pg_inherits i ON i.inhrelid = c.oid AND c.relispartition \
    WHERE c.relkind IN ('r', 'p') AND c.relpersistence <> 't' AND c.oid >= 16384 AND c.relname <> 'spatial_ref_sys'";

#[derive(Clone, Debug)]
pub struct Listed {
    pub oid: u32,
    pub id: TableId,
    pub is_partitioned: bool,
    /// The changes of an unlogged table are not in the log.
    pub is_logged: bool,
    /// The table of which this one is a partition.
    pub parent: Option<u32>,
    /// The planner's estimate.
    pub rows: f64,
}

#[derive(Clone, Debug, Default)]
pub struct Attribute {
    pub name: String,
    pub type_oid: u32,
    pub modifier: i32,
    pub is_required: bool,
    pub is_generated: bool,
    pub default: Option<String>,
    pub comment: Option<String>,
}

#[derive(Clone, Debug)]
pub struct Description {
    pub oid: u32,
    pub id: TableId,
    pub attributes: Vec<Attribute>,
    /// The columns of the primary key, or else of a unique index.
    pub key: Vec<String>,
    /// Whether two rows may have the same key inside a transaction.
    pub is_key_deferrable: bool,
    /// The columns that the log's replica identity has. `None` stands for all.
    pub identity: Option<Vec<String>>,
    /// The generated columns that the log lacks, and for each whether it belongs to the table's key.
    pub unlogged: Vec<(String, bool)>,
    /// Those of them that the filters include, and that no later change will have either.
    pub omitted: Vec<String>,
    /// The last attributes are generated columns that are read from the table. This has the places of their fields.
    pub read_back: Vec<usize>,
    pub types: Types,
}

impl Description {
    /// A table without a key.
    pub fn new(oid: u32, id: TableId, attributes: Vec<Attribute>, types: Types) -> Description {
        Description {
            oid,
            id,
            attributes,
            key: Vec::new(),
            is_key_deferrable: false,
            identity: None,
            unlogged: Vec::new(),
            omitted: Vec::new(),
            read_back: Vec::new(),
            types,
        }
    }

    /// The indexes of the attributes, in the order of their fields.
    pub fn order(&self) -> Vec<usize> {
        let generated = self.read_back_indexes();
        let mut order: Vec<usize> = (0..generated.start).collect();
        for (index, place) in generated.zip(&self.read_back) {
            order.insert(order.len().min(*place), index);
        }
        order
    }

    pub fn read_back_indexes(&self) -> Range<usize> {
        self.attributes.len() - self.read_back.len()..self.attributes.len()
    }

    /// Whether the log has a key by which a query finds the row.
    pub fn has_logged_key(&self) -> bool {
        let is_required =
            |name: &String| self.attributes.iter().any(|own| own.name == *name && own.is_required);
        !self.key.is_empty()
            && self.key.iter().all(is_required)
            && self.unlogged.iter().all(|(_, is_in_key)| !is_in_key)
    }
}

pub fn quote_table(id: &TableId) -> String {
    format!("{}.{}", quote_name(&id.namespace), quote_name(&id.name))
}

pub fn text(row: &Row, column: usize) -> String {
    row.text(column).unwrap_or_default().to_owned()
}

pub fn is_true(row: &Row, column: usize) -> bool {
    row.text(column) == Some("t")
}

/// A table, and then those of which it is a partition.
pub fn lineage<'a>(table: &'a Listed, by_oid: &BTreeMap<u32, &'a Listed>) -> Vec<&'a Listed> {
    std::iter::successors(Some(table), |child| by_oid.get(&child.parent?).copied()).collect()
}

pub fn by_oid(tables: &[Listed]) -> BTreeMap<u32, &Listed> {
    tables.iter().map(|table| (table.oid, table)).collect()
}

/// The users' tables, by name.
pub async fn tables(connection: &mut Connection) -> Result<Vec<Listed>> {
    list(connection, &format!("{TABLES} ORDER BY 2, 3")).await
}

pub async fn table(connection: &mut Connection, id: &TableId) -> Result<Option<Listed>> {
    let (namespace, name) = (quote_literal(&id.namespace), quote_literal(&id.name));
    Ok(list(connection, &format!("{TABLES} AND n.nspname = {namespace} AND c.relname = {name}")).await?.pop())
}

async fn list(connection: &mut Connection, sql: &str) -> Result<Vec<Listed>> {
    let listed = |row: &Row| {
        Ok(Listed {
            oid: row.parse(0)?,
            id: TableId { namespace: text(row, 1), name: text(row, 2) },
            is_partitioned: is_true(row, 3),
            is_logged: is_true(row, 4),
            parent: row.parse(5).ok(),
            rows: row.parse(6)?,
        })
    };
    connection.query(sql).await?.iter().map(listed).collect()
}

/// The table as the connection sees it.
pub async fn describe(connection: &mut Connection, table: &Listed) -> Result<Description> {
    let attributes = attributes(connection, table.oid).await?;
    let (key, is_key_deferrable) = key(connection, table.oid).await?;
    let types = types(connection, attributes.iter().map(|attribute| attribute.type_oid).collect()).await?;
    Ok(Description {
        key,
        is_key_deferrable,
        ..Description::new(table.oid, table.id.clone(), attributes, types)
    })
}

/// The table as the log describes it. The catalog adds what the log lacks, for the columns that are still the same.
/// `written_key` stands in for the key of a table that is dropped by now.
pub async fn describe_logged(
    connection: &mut Connection,
    relation: &Relation,
    written_key: &[String],
) -> Result<Description> {
    let current = attributes(connection, relation.oid).await?;
    let (mut key, is_key_deferrable) = key(connection, relation.oid).await?;
    let is_dropped = current.is_empty();
    if is_dropped {
        key = relation.columns.iter().map(|column| column.name.clone()).collect();
        key.retain(|name| written_key.contains(name));
    }
    let is_unlogged =
        |now: &&Attribute| now.is_generated && relation.columns.iter().all(|column| column.name != now.name);
    let unlogged =
        current.iter().filter(is_unlogged).map(|now| (now.name.clone(), key.contains(&now.name))).collect();
    let attributes = relation.columns.iter().map(|column| {
        let same = current.iter().find(|now| now.name == column.name && now.type_oid == column.type_oid);
        let mut attribute = same.cloned().unwrap_or_default();
        attribute.is_required |= column.identifies && relation.identity != b'f';
        attribute.is_required |= is_dropped && key.contains(&column.name);
        Attribute {
            name: column.name.clone(),
            type_oid: column.type_oid,
            modifier: column.modifier,
            ..attribute
        }
    });
    let attributes: Vec<Attribute> = attributes.collect();
    if !key.iter().all(|name| attributes.iter().any(|attribute| attribute.name == *name)) {
        key.clear();
    }
    let identity = relation.columns.iter().filter(|column| column.identifies).map(|column| &column.name);
    let is_logged_key = relation.identity == b'd' || relation.identity == b'i' && key.is_empty();
    let logged: BTreeSet<&String> = identity.clone().collect();
    if is_logged_key && !logged.is_empty() && logged != key.iter().collect() {
        key = identity.clone().cloned().collect();
    }
    let identity = (relation.identity != b'f').then(|| identity.cloned().collect());
    let types = types(connection, attributes.iter().map(|attribute| attribute.type_oid).collect()).await?;
    let id = relation.id.clone();
    Ok(Description {
        oid: relation.oid,
        id,
        attributes,
        key,
        is_key_deferrable,
        identity,
        unlogged,
        omitted: Vec::new(),
        read_back: Vec::new(),
        types,
    })
}

/// Gives the omitted columns attributes, whose values are then read from the table.
pub async fn read_back_omitted(connection: &mut Connection, description: &mut Description) -> Result<()> {
    let omitted = std::mem::take(&mut description.omitted);
    let mut current = attributes(connection, description.oid).await?;
    current.retain(|now| {
        omitted.contains(&now.name) || description.attributes.iter().any(|own| own.name == now.name)
    });
    for (place, attribute) in current.into_iter().enumerate().filter(|(_, now)| omitted.contains(&now.name)) {
        description.attributes.push(attribute);
        description.read_back.push(place);
    }
    let oids = description.attributes.iter().map(|attribute| attribute.type_oid).collect();
    description.types = types(connection, oids).await?;
    Ok(())
}

async fn attributes(connection: &mut Connection, table: u32) -> Result<Vec<Attribute>> {
    let is_generated = if connection.server_version() >= 120_000 { "a.attgenerated <> ''" } else { "false" };
    let sql = format!(
        "SELECT a.attname, a.atttypid, a.atttypmod, {IS_NOT_NULL} OR t.typnotnull, {is_generated}, \
         pg_catalog.pg_get_expr(d.adbin, d.adrelid), pg_catalog.col_description(a.attrelid, a.attnum) \
         FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_type t ON t.oid = a.atttypid \
         LEFT JOIN pg_catalog.pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum \
         WHERE a.attrelid = '{table}' AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum"
    );
    let attribute = |row: &Row| {
        Ok(Attribute {
            name: text(row, 0),
            type_oid: row.parse(1)?,
            modifier: row.parse(2)?,
            is_required: is_true(row, 3),
            is_generated: is_true(row, 4),
            default: row.parse(5).ok(),
            comment: row.parse(6).ok(),
        })
    };
    connection.query(&sql).await?.iter().map(attribute).collect()
}

/// SQL for the index that is the key of `table`. Its first `count` columns belong to the key.
pub fn key_index(version: u32, table: &str) -> String {
    let count = if version >= 110_000 { "indnkeyatts" } else { "indnatts" };
    format!(
        "SELECT indkey, indimmediate, {count} AS count FROM pg_catalog.pg_index \
         WHERE indrelid = {table} AND indisunique AND indisvalid AND indpred IS NULL AND indexprs IS NULL \
         ORDER BY indisprimary DESC, indisreplident DESC, indexrelid::regclass::text LIMIT 1"
    )
}

/// The key's columns, and whether it is deferrable.
async fn key(connection: &mut Connection, table: u32) -> Result<(Vec<String>, bool)> {
    let index = key_index(connection.server_version(), &format!("'{table}'"));
    let sql = format!(
        "SELECT a.attname, NOT i.indimmediate FROM ({index}) i, \
         unnest(i.indkey) WITH ORDINALITY k (attnum, place), pg_catalog.pg_attribute a \
         WHERE a.attrelid = '{table}' AND a.attnum = k.attnum AND k.place <= i.count ORDER BY k.place"
    );
    let rows = connection.query(&sql).await?;
    Ok((rows.iter().map(|row| text(row, 0)).collect(), rows.iter().any(|row| is_true(row, 1))))
}

/// These types, and all types under them.
pub async fn types(connection: &mut Connection, oids: BTreeSet<u32>) -> Result<Types> {
    let oids: Vec<String> = oids.iter().map(u32::to_string).collect();
    let sql = format!(
        "WITH RECURSIVE used (id) AS (SELECT unnest('{{{}}}'::oid[]) UNION \
           SELECT unnest(ARRAY[typbasetype, typelem]) FROM pg_catalog.pg_type JOIN used ON oid = id) \
         SELECT t.oid, typname, nullif(typbasetype, 0), typtypmod, \
           CASE WHEN typinput = 'pg_catalog.array_in'::regproc THEN typelem END, typdelim, CASE WHEN typtype = 'e' THEN \
           ARRAY(SELECT enumlabel FROM pg_catalog.pg_enum WHERE enumtypid = t.oid ORDER BY enumsortorder) END, \
           scale(0::money::numeric) \
         FROM pg_catalog.pg_type t JOIN used ON t.oid = id",
        oids.join(",")
    );
    let mut types = Types::default();
    for row in connection.query(&sql).await? {
        let label = |element| if let Element::Text(label) = element { Some(label) } else { None };
        let labels = row.text(6).map(|labels| array::parse(labels, b',')).transpose()?;
        let info = TypeInfo {
            name: text(&row, 1),
            base: row.parse(2).ok().zip(row.parse(3).ok()),
            element: row.parse(4).ok(),
            delimiter: text(&row, 5).bytes().next().unwrap_or(b','),
            labels: labels.map(|labels| labels.into_iter().filter_map(label).collect()),
        };
        types.by_oid.insert(row.parse(0)?, info);
        types.money_scale = row.parse::<u8>(7)?.into();
    }
    Ok(types)
}

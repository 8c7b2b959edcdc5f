//! One reading of the captured tables' definitions, and its form in the offset.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use connect_api::Result;
use connect_cdc::{ColumnShape, Shape, TableId};
use connect_db_connections::postgres::quote_literal;
use flate2::Compression;
use flate2::bufread::{DeflateDecoder, DeflateEncoder};
use serde::{Deserialize, Serialize};

use crate::audit::{self, oids, query};
use crate::catalog::{self, Listed, is_true, text};
use crate::database::Database;
use crate::publication::{self, IS_EXCEPTION};

/// Each stored offset repeats the text.
const TEXT_BYTES_MAX: usize = 16 << 10;

pub type States = BTreeMap<TableId, State>;

/// One table. Columns are known by their `attnum`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct State {
    pub oid: u32,
    /// `relfilenode`, which changes when the table is rewritten. It is 0 for a partitioned table.
    pub file: u32,
    pub is_published: bool,
    /// The partitions at all levels.
    pub partitions: BTreeSet<u32>,
    /// The partitions that hold rows, by oid.
    pub leaves: BTreeMap<u32, Leaf>,
    /// The oids of the catalog's rows that put the table into the publication. Adding it again makes a new row.
    pub memberships: BTreeSet<u32>,
    pub shape: Shape,
    /// The columns that were added with a constant default, which the catalog holds for the older rows.
    pub fast_defaults: BTreeSet<usize>,
    /// The columns that a rewrite would not leave null.
    #[serde(skip)]
    pub defaults: BTreeSet<usize>,
    /// The columns with a default that is not null.
    #[serde(skip)]
    pub value_defaults: BTreeSet<usize>,
    /// The columns that were last changed in the same transaction as the table.
    #[serde(skip)]
    pub altered: BTreeSet<usize>,
}

impl State {
    /// Whether the oid is that of the table or of one of its partitions.
    pub fn has(&self, oid: u32) -> bool {
        self.oid == oid || self.partitions.contains(&oid)
    }
}

/// A partition that is not partitioned itself.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Leaf {
    pub file: u32,
    /// The statistics know of rows.
    pub has_rows: bool,
    /// `TRUNCATE` resets the statistics, whereas `VACUUM FULL` updates them.
    pub has_statistics: bool,
}

/// `all` are the database's tables, captured or not.
pub async fn read(database: &mut Database, all: &[Listed]) -> Result<States> {
    let captured = all.iter().filter(|table| database.setup.shared.captures(&table.id)).cloned().collect();
    let via_root = publication::is_via_root(database).await?;
    let mut tables = publication::readable(captured, via_root);
    // Such a table has no partitions yet, and will never have a topic.
    tables.retain(|table| via_root || !table.is_partitioned);
    let published = audit::published(database).await?;
    let mut by_oid = read_columns(database, &tables).await?;
    let parents: BTreeMap<u32, u32> =
        all.iter().filter_map(|table| Some((table.oid, table.parent?))).collect();
    let leaves = if via_root { read_leaves(database).await? } else { BTreeMap::new() };
    let memberships = read_memberships(database).await?;
    for (oid, state) in &mut by_oid {
        let lineage = std::iter::successors(Some(oid), |oid| parents.get(*oid)).take(parents.len() + 1);
        state.memberships = lineage.filter_map(|oid| memberships.get(oid)).flatten().copied().collect();
    }
    for (partition, parent) in &parents {
        for ancestor in std::iter::successors(Some(parent), |oid| parents.get(*oid)).take(parents.len()) {
            if let Some(state) = by_oid.get_mut(ancestor) {
                state.partitions.insert(*partition);
                state.leaves.extend(leaves.get_key_value(partition));
            }
        }
    }
    let entry = |table: Listed| {
        let state = State {
            oid: table.oid,
            is_published: published.contains(&table.id),
            ..by_oid.remove(&table.oid)?
        };
        Some((table.id, state))
    };
    Ok(tables.into_iter().filter_map(entry).collect())
}

async fn read_leaves(database: &mut Database) -> Result<BTreeMap<u32, Leaf>> {
    let sql = "SELECT oid, relfilenode, relpages > 0 OR pg_catalog.pg_stat_get_live_tuples(oid) > 0, reltuples >= 0 \
               FROM pg_catalog.pg_class WHERE relispartition AND relkind = 'r'";
    let mut leaves = BTreeMap::new();
    for row in &query(database, sql).await? {
        leaves.insert(
            row.parse(0)?,
            Leaf { file: row.parse(1)?, has_rows: is_true(row, 2), has_statistics: is_true(row, 3) },
        );
    }
    Ok(leaves)
}

async fn read_memberships(database: &mut Database) -> Result<BTreeMap<u32, Vec<u32>>> {
    let name = quote_literal(&database.setup.publication);
    let publication = format!("(SELECT oid FROM pg_catalog.pg_publication WHERE pubname = {name})");
    let mut sql = format!(
        "SELECT prrelid, oid FROM pg_catalog.pg_publication_rel r WHERE prpubid = {publication} AND NOT {IS_EXCEPTION}"
    );
    if database.connection().await?.server_version() >= 150_000 {
        sql += &format!(
            " UNION ALL SELECT c.oid, n.oid FROM pg_catalog.pg_publication_namespace n \
             JOIN pg_catalog.pg_class c ON relnamespace = pnnspid AND relkind IN ('r', 'p') WHERE pnpubid = {publication}"
        );
    }
    let mut memberships: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for row in &query(database, &sql).await? {
        memberships.entry(row.parse(0)?).or_default().push(row.parse(1)?);
    }
    Ok(memberships)
}

async fn read_columns(database: &mut Database, tables: &[Listed]) -> Result<BTreeMap<u32, State>> {
    let version = database.connection().await?.server_version();
    let sql = format!(
        "SELECT c.oid, c.relfilenode, i.indkey, i.count, a.attnum, a.attname, a.atttypid, a.atttypmod, {}, \
           a.atthasdef OR a.attnotnull, a.xmin = c.xmin, \
           EXISTS (SELECT 1 FROM pg_catalog.pg_attrdef d WHERE d.adrelid = c.oid AND d.adnum = a.attnum \
             AND d.adbin::text NOT LIKE '%:constisnull true%') \
         FROM pg_catalog.pg_class c LEFT JOIN LATERAL ({}) i ON true \
         JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped \
         WHERE c.oid = ANY ({}) ORDER BY c.oid, a.attnum",
        if version >= 110_000 { "a.atthasmissing" } else { "false" },
        catalog::key_index(version, "c.oid"),
        oids(tables.iter())
    );
    let rows = query(database, &sql).await?;
    let used = rows.iter().filter_map(|row| row.parse(6).ok()).collect();
    let types = catalog::types(database.connection().await?, used).await?;
    let mut states: BTreeMap<u32, State> = BTreeMap::new();
    for row in &rows {
        let state = states.entry(row.parse(0)?).or_default();
        state.file = row.parse(1)?;
        let key = row.text(2).unwrap_or_default().split(' ').filter_map(|number| number.parse().ok());
        state.shape.key = key.take(row.parse(3).unwrap_or(0)).collect();
        let id = row.parse(4)?;
        let modifier = row.parse(7)?;
        let capacity = types.kind(row.parse(6)?, modifier).capacity(modifier);
        state.shape.columns.push(ColumnShape { id, name: text(row, 5), capacity, is_filled: false });
        state.fast_defaults.extend(is_true(row, 8).then_some(id));
        state.defaults.extend(is_true(row, 9).then_some(id));
        state.altered.extend(is_true(row, 10).then_some(id));
        state.value_defaults.extend(is_true(row, 11).then_some(id));
    }
    Ok(states)
}

/// Compressed JSON. `None` if it is too long for an offset.
pub fn encode(states: &States) -> Option<String> {
    let entries: Vec<_> = states.iter().map(|(id, state)| (&id.namespace, &id.name, state)).collect();
    let json = serde_json::to_vec(&entries).ok()?;
    let mut packed = Vec::new();
    DeflateEncoder::new(&json[..], Compression::default()).read_to_end(&mut packed).ok()?;
    Some(STANDARD.encode(packed)).filter(|text| text.len() <= TEXT_BYTES_MAX)
}

pub fn decode(text: &str) -> Option<States> {
    // Users can set offsets. This bounds the unpacked size too.
    if text.len() > TEXT_BYTES_MAX {
        return None;
    }
    let packed = STANDARD.decode(text).ok()?;
    let mut json = Vec::new();
    DeflateDecoder::new(&packed[..]).read_to_end(&mut json).ok()?;
    let entries: Vec<(String, String, State)> = serde_json::from_slice(&json).ok()?;
    Some(entries.into_iter().map(|(namespace, name, state)| (TableId { namespace, name }, state)).collect())
}

#[cfg(test)]
mod tests {
    use connect_cdc::Capacity;
    use testkit::fuzzing::{each_seed, mutate};

    use super::*;

    #[test]
    fn states_are_read_back_and_a_damaged_text_does_not_panic() {
        each_seed(50, |random| {
            let mut states = States::new();
            for oid in 0..random.below(5) as u32 {
                let capacity = Capacity::Number(random.next_u64() as u32, oid);
                let columns = vec![ColumnShape { id: 1, name: "é\"".into(), capacity, is_filled: false }];
                let shape = Shape { columns, key: vec![1], dropped: ["old".to_owned()].into() };
                states.insert(TableId::new("a.b", oid.to_string()), State { oid, shape, ..State::default() });
            }
            let text = encode(&states).unwrap();
            assert_eq!(decode(&text), Some(states));
            decode(&STANDARD.encode(mutate(&STANDARD.decode(text).unwrap(), random)));
        });
    }
}

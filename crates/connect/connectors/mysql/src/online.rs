//! Knows the tables of online schema changes by their names. gh-ost, pt-online-schema-change and Spirit copy `t` into
//! `_t_gho` or `_t_new`, keep the copy up to date, and then give it the table's name. So the table loses no row.

use connect_cdc::TableId;

use crate::catalog::{Catalog, Table};

const COPIES: [&str; 2] = ["_gho", "_new"];
/// gh-ost's log, and the old table after the swap.
const OTHERS: [&str; 3] = ["_ghc", "_del", "_old"];
/// The tools shorten the table's name to stay within this.
const NAME_LENGTH_MAX: usize = 64;

/// Whether `id` is the copy that will replace `table`.
pub fn is_copy_of(id: &TableId, table: &TableId) -> bool {
    COPIES.iter().any(|suffix| is_named_after(id, suffix, table))
}

/// The table for whose change a tool has made the table `id`.
pub fn changed_table<'a>(catalog: &'a Catalog, id: &TableId) -> Option<&'a Table> {
    let suffix = COPIES.iter().chain(&OTHERS).find(|suffix| id.name.ends_with(**suffix))?;
    catalog.tables().find(|table| is_named_after(id, suffix, &table.id)).map(|table| &**table)
}

fn is_named_after(id: &TableId, suffix: &str, table: &TableId) -> bool {
    let Some(stem) = id.name.strip_prefix('_').and_then(|rest| rest.strip_suffix(suffix)) else {
        return false;
    };
    // pt-online-schema-change adds underscores until the name is free.
    let stem = stem.trim_start_matches('_');
    let name = table.name.trim_start_matches('_');
    let is_shortened = id.name.len() == NAME_LENGTH_MAX && name.starts_with(stem) && id != table;
    id.namespace == table.namespace && (stem == name || is_shortened)
}

#[test]
fn only_the_names_of_the_tools_make_a_copy() {
    let is_copy = |name: &str, table: &str| is_copy_of(&TableId::new("d", name), &TableId::new("d", table));
    assert!(is_copy("_t_gho", "t") && is_copy("__t_new", "t") && is_copy("__t_new", "_t"));
    assert!(is_copy(&format!("_{}_gho", "x".repeat(59)), &"x".repeat(62)));
    assert!(!is_copy("t_new", "t") && !is_copy("_t_old", "t") && !is_copy("_t_new", "t2"));
}

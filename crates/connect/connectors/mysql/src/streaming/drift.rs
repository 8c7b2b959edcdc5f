//! Corrects a table's definition by its table map. They differ after DDL that the binlog lacks, as with `sql_log_bin=0`.

use connect_api::{Error, Result};
use connect_cdc::listing;

use crate::binlog::{Layout, LoggedColumn, Storage};
use crate::capture::Capture;
use crate::catalog::{Column, Kind, Table};
use crate::server::Facts;

/// The table as the binlog has it. The layout has at least the declared number of columns.
pub async fn corrected(
    declared: &Table,
    layout: &Layout,
    facts: &Facts,
    capture: &mut Capture,
) -> Result<Table> {
    let mut table = in_logged_order(declared, layout)?;
    let mut changed = Vec::new();
    for ((column, logged), old) in table.columns.iter_mut().zip(&layout.columns).zip(&declared.columns) {
        let charset = logged.collation.and_then(|collation| facts.collations.get(&collation));
        correct_type(column, logged, charset);
        if let Some(labels) = &logged.labels
            && let Some(name) = charset.or(column.charset.as_ref())
        {
            let charset = capture.charsets.get(name, &mut capture.server).await?;
            column.members = labels.iter().map(|label| charset.decode(label.clone()).to_string()).collect();
        }
        if column != old && !old.has_doubtful_members {
            changed.push(column.name.clone());
        }
        column.has_doubtful_members &= logged.labels.is_none();
        // The DDL alone does not always tell this. A null in a required field would become a zero.
        column.is_optional |= logged.is_nullable;
    }
    let id = &declared.id;
    let warning = (!changed.is_empty()).then(|| {
        format!(
            "The columns {} of {id} differ from the schema history, as after DDL with sql_log_bin=0. The records follow \
             the binlog, which has names and labels only with binlog_row_metadata=FULL. The DDL may also have changed \
             existing rows, so take a new snapshot",
            listing(&changed)
        )
    });
    let key = format!("unlogged DDL of {id}");
    match warning {
        Some(warning) => capture.settings.shared.health().report_incident(&key, warning),
        None => capture.settings.shared.health().clear_warning(&key),
    }
    Ok(table)
}

fn in_logged_order(declared: &Table, layout: &Layout) -> Result<Table> {
    let names: Vec<&String> = layout.columns.iter().filter_map(|column| column.name.as_ref()).collect();
    let mut table = declared.clone();
    for (column, name) in table.columns.iter_mut().zip(&names) {
        if let Some(moved) = declared.column(name) {
            column.clone_from(moved);
            continue;
        }
        if names.iter().any(|name| column.is_named(name)) {
            return Err(Error::data(format!(
                "the binlog has the column {name} of {}, which its definition lacks, as after DDL with sql_log_bin=0. \
                 Take a new snapshot",
                declared.id
            )));
        }
        // A new name in the place of one that is gone stands for the same column.
        let keys = table.unique_keys.iter_mut().flat_map(|(_, key)| key).chain(&mut table.primary_key);
        for part in keys.filter(|part| **part == column.name) {
            part.clone_from(name);
        }
        column.name.clone_from(name);
    }
    Ok(table)
}

/// Covers the changes after which a value would still fit its declared type, but mean something else.
fn correct_type(column: &mut Column, logged: &LoggedColumn, charset: Option<&String>) {
    match (column.kind, logged.storage) {
        (Kind::Integer(_), _) => column.is_unsigned = logged.is_unsigned.unwrap_or(column.is_unsigned),
        (Kind::Float, Storage::Double) => column.kind = Kind::Double,
        (Kind::Decimal, Storage::Decimal { precision, scale })
            if column.scale != Some(scale.into())
                || column.length.is_some_and(|length| (1..precision.into()).contains(&length)) =>
        {
            column.length = Some(precision.into());
            column.scale = Some(scale.into());
        }
        (_, Storage::Time(digits) | Storage::DateTime(digits) | Storage::Timestamp(digits))
            if digits > column.fraction_digits() =>
        {
            column.length = Some(digits.into());
        }
        (Kind::Bit, Storage::Bits(bytes))
            if u32::from(bytes) > column.length.unwrap_or(1).max(1).div_ceil(8) =>
        {
            column.length = Some(u32::from(bytes) * 8);
        }
        (Kind::Text, _) => {
            // UTF-8 has several names.
            let is_utf8 = column.charset.as_ref().is_some_and(|name| name.starts_with("utf8"));
            if let Some(charset) = charset.filter(|name| !(is_utf8 && name.starts_with("utf8"))) {
                column.set_charset(charset);
            }
        }
        _ => {}
    }
}

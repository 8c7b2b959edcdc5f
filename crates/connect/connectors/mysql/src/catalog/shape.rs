//! A table before and after `ALTER TABLE`, in the terms in which `connect-cdc` compares them.

use connect_cdc::{Capacity, ColumnShape, Shape};

use super::altering::successor;
use super::{Column, Kind, Table};
use crate::ddl::Alteration;

impl Table {
    /// The shapes of this table and of `new`, which the clauses have made of it. Unless the session `is_strict`, the
    /// server has replaced the values that did not fit.
    pub fn shapes(&self, new: &Table, clauses: &[Alteration], is_strict: bool) -> [Shape; 2] {
        let successors: Vec<Option<Column>> =
            self.columns.iter().map(|old| successor(old, clauses)).collect();
        let after = new.shape(|index, column| {
            let is_origin = |next: &Option<Column>| next.as_ref().is_some_and(|next| next.is_named(&column.name));
            let Some(origin) = successors.iter().position(is_origin) else {
                let has_default = column.default.is_some() || column.has_default_expression;
                let is_filled = has_default || column.is_generated || column.is_auto_incremented || !column.is_optional;
                return (self.columns.len() + index, is_filled);
            };
            let old = &self.columns[origin];
            let is_same_integer = old.kind == column.kind && matches!(old.kind, Kind::Integer(_));
            let loses_range = old.is_unsigned != column.is_unsigned && (column.is_unsigned || is_same_integer);
            let is_stricter = old.is_optional && !column.is_optional || loses_range;
            let redefines = |clause: &Alteration| matches!(clause, Alteration::ChangeColumn { old: name, .. } if old.is_named(name));
            (origin, is_stricter && !is_strict || column.is_generated && clauses.iter().any(redefines))
        });
        [self.shape(|index, _| (index, false)), after]
    }

    /// `describe` gives the id of a column, and whether it is filled.
    fn shape(&self, describe: impl Fn(usize, &Column) -> (usize, bool)) -> Shape {
        let mut columns = Vec::new();
        for (index, column) in self.columns.iter().enumerate() {
            let (id, is_filled) = describe(index, column);
            columns.push(ColumnShape {
                id,
                name: column.name.clone(),
                capacity: capacity(column),
                is_filled,
            });
        }
        let id_of = |name: &String| Some(columns.iter().find(|column| column.name == *name)?.id);
        Shape {
            key: self.key().iter().filter_map(id_of).collect(),
            columns,
            dropped: self.dropped_columns.clone(),
        }
    }
}

fn capacity(column: &Column) -> Capacity {
    let sized = |family: &str, size: u32| Capacity::Other(family.to_owned(), size);
    let digits = u32::from(column.fraction_digits());
    let length = match column.type_name.as_str() {
        "TINYTEXT" | "TINYBLOB" => 0xff,
        "TEXT" | "BLOB" => column.length.unwrap_or(0).max(0xffff),
        "MEDIUMTEXT" | "MEDIUMBLOB" => 0xff_ffff,
        "LONGTEXT" | "LONGBLOB" | "JSON" => u32::MAX,
        _ => column.length.unwrap_or(1),
    };
    match (column.kind, column.scale) {
        (Kind::Boolean, _) => Capacity::Number(3, 0),
        (Kind::Integer(bytes), _) => Capacity::Number((1u64 << (8 * bytes - 1)).ilog10() + 1, 0),
        (Kind::Decimal, Some(scale)) => Capacity::Number(length.saturating_sub(scale), scale),
        // `FLOAT(M,D)` rounds to D digits.
        (Kind::Float, scale) => Capacity::Float(scale.unwrap_or(7).min(7)),
        (Kind::Double, scale) => Capacity::Float(scale.unwrap_or(15).min(15)),
        (Kind::Text | Kind::Json, _) => Capacity::Text(length, charset_rank(column.charset.as_deref())),
        (Kind::Uuid, _) => Capacity::Text(36, 0),
        (Kind::Enum | Kind::Set, _) => Capacity::Labels(column.members.iter().cloned().collect()),
        // A longer `BINARY` appends zeros to each value.
        (Kind::Binary, _) if column.type_name == "BINARY" => Capacity::named(format!("binary({length})")),
        (Kind::Binary, _) => sized("bytes", length),
        (Kind::Bit, _) => sized("bits", length),
        (Kind::Date, _) => sized("datetime", 0),
        (Kind::DateTime, _) => sized("datetime", 1 + digits),
        (kind @ (Kind::Time | Kind::Timestamp), _) => sized(&format!("{kind:?}"), digits),
        (kind, _) => Capacity::named(format!("{kind:?}")),
    }
}

fn charset_rank(charset: Option<&str>) -> u8 {
    match charset {
        None | Some("utf8mb4" | "utf16" | "utf16le" | "utf32" | "gb18030") => 3,
        Some("utf8" | "utf8mb3" | "ucs2") => 2,
        Some("ascii") => 0,
        Some(_) => 1,
    }
}

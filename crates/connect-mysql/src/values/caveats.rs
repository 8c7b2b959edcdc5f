//! Warns of the values that Debezium's types and defaults change. Consumers rely on those types, so the records keep them.

use std::rc::Rc;

use connect_cdc::{READ_AGAIN, Settings, TableId, logical};

use super::{Cell, Civil};
use crate::catalog::{Column, Kind};
use crate::settings::SourceSettings;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Caveat {
    WrappedInteger,
    WideBoolean,
    MovedYear,
    ImpossibleDate,
    ZeroDate,
    NullKey,
    DoubtfulLabel,
}

impl Caveat {
    fn text(self) -> &'static str {
        match self {
            Caveat::WrappedInteger => {
                "has a number of 2^63 or more, which is negative in its record. Set \
                 bigint.unsigned.handling.mode=precise, or accept this with long"
            }
            Caveat::WideBoolean => {
                "is a BOOLEAN with another number than 0 or 1, which is true in its record. Declare it as TINYINT"
            }
            Caveat::MovedYear => {
                "has a year from 1 to 99, which is from 1970 to 2069 in its record. Set enable.time.adjuster=false, or \
                 accept this with true"
            }
            Caveat::ImpossibleDate => {
                "has a date that no calendar has. With a month or a day of 0 it becomes null or the start of 1970, and a \
                 day after the end of its month moves into the next month. Correct the row"
            }
            Caveat::ZeroDate => {
                "has the zero date and is NOT NULL, so its record has the start of 1970. Correct the row, or allow NULL \
                 in the column to get null"
            }
            Caveat::NullKey => {
                "is null in the unique key that stands in for a primary key, so different rows can have the same record \
                 key. Add a primary key, or set message.key.columns"
            }
            Caveat::DoubtfulLabel => {
                "has a label with a question mark, which may stand for an emoji that the server does not show. Repeat \
                 the column's definition with ALTER TABLE ... MODIFY, so that the binlog has its labels"
            }
        }
    }
}

/// The caveats of one table. Each is reported once.
pub struct Caveats {
    settings: Rc<Settings>,
    /// One bit for each caveat that is reported, or does not apply.
    done: std::cell::Cell<u8>,
}

impl Caveats {
    pub fn new(settings: &SourceSettings) -> Caveats {
        let mut done = 0;
        for (caveat, key) in [
            (Caveat::WrappedInteger, "bigint.unsigned.handling.mode"),
            (Caveat::MovedYear, "enable.time.adjuster"),
            (Caveat::NullKey, "message.key.columns"),
        ] {
            if settings.is_set(key) {
                done |= 1 << caveat as u8;
            }
        }
        Caveats { settings: settings.shared.clone(), done: done.into() }
    }

    pub fn check(&self, table: &TableId, column: &Column, cell: &Cell, key: &[String]) {
        let Some(caveat) = find(column, cell, key) else { return };
        let bit = 1 << caveat as u8;
        if self.done.replace(self.done.get() | bit) & bit == 0 {
            let mut message = format!("The column {table}.{} {}.", column.name, caveat.text());
            // The only remedy for such a date is an update, which has its own record.
            if caveat != Caveat::ImpossibleDate {
                message += &format!(" {READ_AGAIN}");
            }
            self.settings.warn(&format!("{caveat:?}"), message);
        }
    }
}

fn find(column: &Column, cell: &Cell, key: &[String]) -> Option<Caveat> {
    let is_wide = column.kind == Kind::Integer(8) && column.is_unsigned;
    match cell {
        Cell::Raw(bits, _) if is_wide && bits >> 63 != 0 => Some(Caveat::WrappedInteger),
        Cell::Integer(number) if *number > i64::MAX.into() => Some(Caveat::WrappedInteger),
        Cell::Raw(2.., _) | Cell::Integer(..0 | 2..) if column.kind == Kind::Boolean => {
            Some(Caveat::WideBoolean)
        }
        Cell::Civil(civil) if is_impossible(*civil) => Some(Caveat::ImpossibleDate),
        Cell::Civil(Civil { month: 0, .. }) if !column.is_optional => Some(Caveat::ZeroDate),
        Cell::Civil(Civil { year: 1..=99, .. }) => Some(Caveat::MovedYear),
        Cell::Null if key.contains(&column.name) => Some(Caveat::NullKey),
        Cell::Members(_) if column.has_doubtful_members => Some(Caveat::DoubtfulLabel),
        _ => None,
    }
}

/// The date of only zeros means that there is none, which null says too.
fn is_impossible(Civil { year, month, day, .. }: Civil) -> bool {
    match (month, day) {
        (0, 0) => year != 0,
        (0, _) | (_, 0) => true,
        (1..=11, 29..) => {
            logical::days(year.into(), month.into(), day.into())
                >= logical::days(year.into(), u32::from(month) + 1, 1)
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::catalog_after;

    #[test]
    fn only_changed_values_have_a_caveat() {
        let date = |parts| Cell::Civil(Civil::new(parts, 0));
        for (declaration, cell, expected) in [
            ("bigint unsigned", Cell::Raw(1 << 63, 8), Some(Caveat::WrappedInteger)),
            ("bigint unsigned", Cell::Integer(1 << 63), Some(Caveat::WrappedInteger)),
            ("bigint unsigned", Cell::Raw((1 << 63) - 1, 8), None),
            ("bigint", Cell::Raw(1 << 63, 8), None),
            ("boolean", Cell::Raw(2, 1), Some(Caveat::WideBoolean)),
            ("boolean", Cell::Raw(1, 1), None),
            ("date", date([1, 1, 1]), Some(Caveat::MovedYear)),
            ("date", date([0, 0, 0]), None),
            ("date not null", date([0, 0, 0]), Some(Caveat::ZeroDate)),
            ("timestamp not null", Cell::instant(0, 0), Some(Caveat::ZeroDate)),
            ("date not null", date([1970, 1, 1]), None),
            ("date", date([2020, 0, 0]), Some(Caveat::ImpossibleDate)),
            ("date", date([2020, 2, 29]), None),
            ("date", date([2021, 2, 29]), Some(Caveat::ImpossibleDate)),
            ("int unique", Cell::Null, Some(Caveat::NullKey)),
            ("int", Cell::Null, None),
        ] {
            let catalog = catalog_after(&[&format!("create table t (a {declaration})")]);
            let table = catalog.table(&TableId::new("d", "t")).unwrap();
            assert_eq!(find(&table.columns[0], &cell, table.key()), expected, "{declaration} {cell:?}");
        }
    }
}

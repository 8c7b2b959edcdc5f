//! Finds the values that Debezium's types would change. Consumers rely on those types, so the task refuses the values.

use connect_api::Loss;
use connect_cdc::{Caveat, Consent, logical};

use super::{Cell, Civil, Conversion};
use crate::catalog::{Column, Kind};

const WRAPPED_INTEGER: Caveat = Caveat {
    effect: "has a number of 2^63 or more, which would be negative in its record",
    remedy: "set bigint.unsigned.handling.mode=precise, which makes decimals of all unsigned BIGINT fields, also in keys",
    consent: Consent::Setting("bigint.unsigned.handling.mode=long"),
};
const WIDE_BOOLEAN: Caveat = Caveat {
    effect: "is a BOOLEAN with another number than 0 or 1, which would be true in its record",
    remedy: "take a new snapshot, which reads the column as TINYINT",
    consent: Consent::Listed(Loss::WrongType),
};
const IMPOSSIBLE_DATE: Caveat = Caveat {
    effect: "has a date that no calendar has, which would become null, the start of 1970 or a day of the next month",
    remedy: "correct the row and take a new snapshot",
    consent: Consent::Listed(Loss::InvalidDate),
};
const ZERO_DATE: Caveat = Caveat {
    effect: "has the zero date and is NOT NULL, so its record would have the start of 1970",
    remedy: "correct the row or allow NULL in the column, and take a new snapshot",
    consent: Consent::Listed(Loss::InvalidDate),
};

impl Conversion {
    /// What [`Conversion::value`] loses of the cell. The zero date means that there is no date, so a null loses nothing.
    pub fn loss(&self, column: &Column, cell: &Cell) -> Option<Caveat> {
        let wraps = column.kind == Kind::Integer(8) && column.is_unsigned && !self.has_precise_bigints;
        match cell {
            Cell::Raw(bits, _) if wraps && bits >> 63 != 0 => Some(WRAPPED_INTEGER),
            Cell::Integer(number) if wraps && *number > i64::MAX.into() => Some(WRAPPED_INTEGER),
            Cell::Raw(2.., _) | Cell::Integer(..0 | 2..) if column.kind == Kind::Boolean => {
                Some(WIDE_BOOLEAN)
            }
            Cell::Civil(civil) if is_impossible(*civil) => Some(IMPOSSIBLE_DATE),
            Cell::Civil(Civil { month: 0, .. }) if !column.is_optional => Some(ZERO_DATE),
            _ => None,
        }
    }
}

/// The date of only zeros is not impossible: it means that there is no date.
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
    use connect_api::testing::properties;
    use connect_cdc::{Family, Settings, TableId, config_def};

    use super::*;
    use crate::tests::catalog_after;

    #[test]
    fn only_changed_values_have_a_caveat() {
        let config = config_def(Family::MySql).parse(&properties(&[("topic.prefix", "p")])).unwrap();
        let modes = Settings::new(&config, Family::MySql).unwrap().modes;
        let conversion = Conversion { modes, has_precise_bigints: false, adjusts_years: true };
        let date = |parts| Cell::Civil(Civil::new(parts, 0));
        for (declaration, cell, expected) in [
            ("bigint unsigned", Cell::Raw(1 << 63, 8), Some(WRAPPED_INTEGER)),
            ("bigint unsigned", Cell::Integer(1 << 63), Some(WRAPPED_INTEGER)),
            ("bigint unsigned", Cell::Raw((1 << 63) - 1, 8), None),
            ("bigint", Cell::Raw(1 << 63, 8), None),
            ("boolean", Cell::Raw(2, 1), Some(WIDE_BOOLEAN)),
            ("boolean", Cell::Raw(1, 1), None),
            ("date", date([1, 1, 1]), None),
            ("date", date([0, 0, 0]), None),
            ("date not null", date([0, 0, 0]), Some(ZERO_DATE)),
            ("timestamp not null", Cell::instant(0, 0), Some(ZERO_DATE)),
            ("date not null", date([1970, 1, 1]), None),
            ("date", date([2020, 0, 0]), Some(IMPOSSIBLE_DATE)),
            ("date", date([2020, 2, 29]), None),
            ("date", date([2021, 2, 29]), Some(IMPOSSIBLE_DATE)),
            ("int", Cell::Null, None),
        ] {
            let catalog = catalog_after(&[&format!("create table t (a {declaration})")]);
            let table = catalog.table(&TableId::new("d", "t")).unwrap();
            assert_eq!(conversion.loss(&table.columns[0], &cell), expected, "{declaration} {cell:?}");
        }
    }
}

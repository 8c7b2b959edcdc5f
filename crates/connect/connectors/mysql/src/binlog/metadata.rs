//! The optional end of a table map. With `binlog_row_metadata=MINIMAL` it has signs and character sets, and with `FULL`
//! also names and labels. Each of its fields lists only the columns of some types.

use bytes::Bytes;
use connect_api::Result;

use super::cells::Storage;
use super::input::{Input, damaged, lossy};

const SIGNEDNESS: u8 = 1;
const DEFAULT_CHARSET: u8 = 2;
const COLUMN_CHARSETS: u8 = 3;
const NAMES: u8 = 4;
const SET_LABELS: u8 = 5;
const ENUM_LABELS: u8 = 6;
const DEFAULT_LABEL_CHARSET: u8 = 10;
const LABEL_CHARSETS: u8 = 11;

const VECTOR: u8 = 242;
const ENUM: u8 = 247;
const SET: u8 = 248;
const GEOMETRY: u8 = 255;

/// What a table map tells about a column.
#[derive(Clone, Debug, PartialEq)]
pub struct LoggedColumn {
    pub storage: Storage,
    pub is_nullable: bool,
    pub name: Option<String>,
    pub is_unsigned: Option<bool>,
    pub collation: Option<u16>,
    /// In the character set of `collation`.
    pub labels: Option<Vec<Bytes>>,
    code: u8,
}

impl LoggedColumn {
    /// Takes the column's part of the metadata that every table map has.
    pub(super) fn read(code: u8, is_nullable: bool, metadata: &mut Input) -> Result<LoggedColumn> {
        let first = metadata.0.first().copied();
        let storage = Storage::read(code, metadata)?;
        let code = match (storage, first) {
            (Storage::Members(_), Some(real)) => real,
            _ => code,
        };
        Ok(LoggedColumn {
            storage,
            is_nullable,
            name: None,
            is_unsigned: None,
            collation: None,
            labels: None,
            code,
        })
    }
}

pub(super) fn read_optional(mut input: Input, columns: &mut [LoggedColumn]) -> Result<()> {
    while let Ok(field) = input.byte() {
        let mut data = Input(input.packed_bytes()?);
        let all = columns.iter_mut();
        match field {
            SIGNEDNESS => read_signs(&data.0, columns)?,
            DEFAULT_CHARSET | COLUMN_CHARSETS => {
                // Servers differ in whether they list these types, so the places of later columns are uncertain.
                let certain = all.take_while(|column| !matches!(column.code, GEOMETRY | VECTOR));
                let texts = certain
                    .filter(|column| matches!(column.storage, Storage::Counted(_) | Storage::Compressed(_)));
                read_collations(data, field == DEFAULT_CHARSET, texts.collect())?;
            }
            DEFAULT_LABEL_CHARSET | LABEL_CHARSETS => {
                let labelled = all.filter(|column| matches!(column.code, ENUM | SET));
                read_collations(data, field == DEFAULT_LABEL_CHARSET, labelled.collect())?;
            }
            NAMES => {
                for column in all {
                    column.name = Some(lossy(&data.packed_bytes()?));
                }
            }
            SET_LABELS | ENUM_LABELS => {
                let code = if field == SET_LABELS { SET } else { ENUM };
                for column in all.filter(|column| column.code == code) {
                    column.labels =
                        Some((0..data.packed()?).map(|_| data.packed_bytes()).collect::<Result<_>>()?);
                }
            }
            _ => {}
        }
    }
    Ok(())
}

fn read_signs(bits: &[u8], columns: &mut [LoggedColumn]) -> Result<()> {
    // Servers differ in whether these types count as numbers.
    let certain =
        columns.iter_mut().take_while(|column| !matches!(column.storage, Storage::Year | Storage::Bits(_)));
    let numbers = certain.filter(|column| {
        matches!(
            column.storage,
            Storage::Integer(_) | Storage::Float | Storage::Double | Storage::Decimal { .. }
        )
    });
    for (index, column) in numbers.enumerate() {
        column.is_unsigned = Some(bits.get(index / 8).ok_or_else(damaged)? & (0x80 >> (index % 8)) != 0);
    }
    Ok(())
}

/// Either one collation for each column, or a default and then the places and collations of the exceptions.
fn read_collations(mut data: Input, has_default: bool, mut columns: Vec<&mut LoggedColumn>) -> Result<()> {
    let default = has_default.then(|| data.packed()).transpose()?;
    for column in &mut columns {
        column.collation = default.map_or_else(|| data.packed(), Ok)?.try_into().ok();
    }
    while has_default && !data.0.is_empty() {
        let index = data.packed()? as usize;
        let collation = data.packed()?;
        if let Some(column) = columns.get_mut(index) {
            column.collation = collation.try_into().ok();
        }
    }
    Ok(())
}

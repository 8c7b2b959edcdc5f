//! Cuts records into columns with definition and repetition levels. Values are copied, so that a column does not keep
//! the consumer's buffers alive.

use std::borrow::Cow;

use connect_api::java::DAY_MS;
use connect_api::{Bytes, Decimal, Error, Logical, Result, Value};
use connect_converters::avro::DecimalType;
use parquet::column::writer::ColumnWriter;
use parquet::data_type::ByteArray;
use parquet::errors::ParquetError;
use parquet::file::writer::SerializedRowGroupWriter;

use super::Spool;
use super::schema::Node;

#[derive(Default)]
struct Column {
    definitions: Vec<i16>,
    repetitions: Vec<i16>,
    /// For each value that is not null: the integer, the bits of the float, or the length in `bytes`.
    numbers: Vec<i64>,
    bytes: Vec<u8>,
    /// The lengths of the levels, the numbers and the bytes before the last row.
    mark: [usize; 3],
}

#[derive(Clone, Copy, Default)]
struct Levels {
    definition: i16,
    repetition: i16,
    /// The number of lists and maps around the value.
    depth: i16,
}

pub struct Columns {
    columns: Vec<Column>,
}

impl Columns {
    pub fn new(count: usize) -> Columns {
        Columns { columns: (0..count).map(|_| Column::default()).collect() }
    }

    pub fn bytes(&self) -> usize {
        self.columns
            .iter()
            .map(|one| one.definitions.len() * 4 + one.numbers.len() * 8 + one.bytes.len())
            .sum()
    }

    /// Notes where `undo` returns to, and returns `bytes`.
    pub fn mark(&mut self) -> usize {
        for column in &mut self.columns {
            column.mark = [column.definitions.len(), column.numbers.len(), column.bytes.len()];
        }
        self.bytes()
    }

    pub fn undo(&mut self) {
        for column in &mut self.columns {
            let [levels, numbers, bytes] = column.mark;
            column.definitions.truncate(levels);
            column.repetitions.truncate(levels);
            column.numbers.truncate(numbers);
            column.bytes.truncate(bytes);
        }
    }

    pub fn add_row(&mut self, fields: &[Node], values: &[Value]) -> Result<()> {
        self.add_all(fields, values.iter(), Levels::default())
    }

    fn add_all<'a>(
        &mut self,
        nodes: &[Node],
        values: impl ExactSizeIterator<Item = &'a Value>,
        levels: Levels,
    ) -> Result<()> {
        if nodes.len() != values.len() {
            return Err(Error::data("A struct does not have the fields of its schema."));
        }
        nodes.iter().zip(values).try_for_each(|(node, value)| self.add(node, value, levels))
    }

    fn add(&mut self, node: &Node, value: &Value, mut levels: Levels) -> Result<()> {
        if value.is_null() && node.is_optional {
            self.add_levels(node, levels);
            return Ok(());
        }
        let value = node.schema.or_default(value);
        if !node.schema.is_type_of(value) {
            let (name, class) = (&node.name, value.java_class());
            return Err(Error::data(format_args!(
                "The field {name} has a value that its schema forbids: {class}"
            )));
        }
        levels.definition += i16::from(node.is_optional);
        let entry = |index: usize| Levels {
            definition: levels.definition + 1,
            repetition: if index == 0 { levels.repetition } else { levels.depth + 1 },
            depth: levels.depth + 1,
        };
        let converted = node
            .real_type
            .map(|(kind, types)| types.convert(kind, &node.name, &node.schema, value))
            .transpose()?;
        let value = converted.as_ref().unwrap_or(value);
        match value {
            Value::Struct(value) => return self.add_all(&node.children, value.values().iter(), levels),
            Value::Array(items) if !items.is_empty() => {
                let mut items = items.iter().enumerate();
                return items
                    .try_for_each(|(at, item)| self.add_all(&node.children, [item].into_iter(), entry(at)));
            }
            Value::Map(map) if !map.is_empty() => {
                let mut pairs = map.iter().map(|(key, value)| [key, value].into_iter()).enumerate();
                return pairs.try_for_each(|(at, pair)| self.add_all(&node.children, pair, entry(at)));
            }
            Value::Array(_) | Value::Map(_) => {}
            _ => self.columns[node.columns.start].add(node, value)?,
        }
        self.add_levels(node, levels);
        Ok(())
    }

    fn add_levels(&mut self, node: &Node, levels: Levels) {
        for column in &mut self.columns[node.columns.clone()] {
            column.definitions.push(levels.definition);
            column.repetitions.push(levels.repetition);
        }
    }

    pub fn drain_into(
        &mut self,
        group: &mut SerializedRowGroupWriter<'_, Spool>,
    ) -> Result<(), ParquetError> {
        for column in &mut self.columns {
            let Some(mut writer) = group.next_column()? else { break };
            std::mem::take(column).write(writer.untyped())?;
            writer.close()?;
        }
        Ok(())
    }
}

impl Column {
    fn add(&mut self, node: &Node, value: &Value) -> Result<()> {
        let mut append = |bytes: &[u8]| {
            self.bytes.extend_from_slice(bytes);
            bytes.len() as i64
        };
        let number = match value {
            Value::Boolean(value) => i64::from(*value),
            Value::Float32(number) => number.to_bits().into(),
            Value::Float64(number) => number.to_bits().cast_signed(),
            Value::String(text) => append(text.as_bytes()),
            Value::Bytes(bytes) => append(bytes),
            Value::Decimal(decimal) => append(&decimal_bytes(node, decimal)?),
            _ if node.schema.logical() == Some(Logical::Date) => {
                value.as_millis().unwrap_or(0).div_euclid(DAY_MS)
            }
            _ => value.as_i64().or(value.as_millis()).unwrap_or(0),
        };
        self.numbers.push(number);
        Ok(())
    }

    fn write(self, writer: &mut ColumnWriter<'_>) -> Result<usize, ParquetError> {
        fn each<T>(numbers: &[i64], convert: impl FnMut(i64) -> T) -> Vec<T> {
            numbers.iter().copied().map(convert).collect()
        }
        let (numbers, defined, repeated) =
            (&self.numbers, Some(&self.definitions[..]), Some(&self.repetitions[..]));
        match writer {
            ColumnWriter::BoolColumnWriter(out) => {
                out.write_batch(&each(numbers, |n| n != 0), defined, repeated)
            }
            ColumnWriter::Int32ColumnWriter(out) => {
                out.write_batch(&each(numbers, |n| n as i32), defined, repeated)
            }
            ColumnWriter::Int64ColumnWriter(out) => out.write_batch(numbers, defined, repeated),
            ColumnWriter::FloatColumnWriter(out) => {
                out.write_batch(&each(numbers, |bits| f32::from_bits(bits as u32)), defined, repeated)
            }
            ColumnWriter::DoubleColumnWriter(out) => out.write_batch(
                &each(numbers, |bits| f64::from_bits(bits.cast_unsigned())),
                defined,
                repeated,
            ),
            ColumnWriter::ByteArrayColumnWriter(out) => {
                let mut rest = Bytes::from(self.bytes);
                let values = each(numbers, |length| ByteArray::from(rest.split_to(length as usize)));
                out.write_batch(&values, defined, repeated)
            }
            _ => Err(ParquetError::General("no Connect type has this column type".to_owned())),
        }
    }
}

fn decimal_bytes(node: &Node, decimal: &Decimal) -> Result<Vec<u8>> {
    let name = &node.name;
    let DecimalType { precision, scale } =
        node.decimal.ok_or_else(|| Error::data(format_args!("The field {name} is no decimal.")))?;
    let scaled = if decimal.scale() == scale {
        Cow::Borrowed(decimal)
    } else {
        Cow::Owned(decimal.with_scale(scale)?)
    };
    if scaled.to_big().digits() > precision.unsigned_abs().into() {
        return Err(Error::data(format_args!("The field {name} has more than {precision} digits.")));
    }
    Ok(scaled.to_bytes())
}

//! Decimals that Avro and Parquet cannot declare. Both demand `0 <= scale <= precision`, while Connect and PostgreSQL
//! also allow `numeric(5,-2)` and `numeric(3,5)`.

use connect_api::{Decimal, Error, Logical, Result, Schema};

use super::{PRECISION, PRECISION_DEFAULT};

/// The narrowest standard decimal type that holds every value of a Connect decimal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DecimalType {
    /// The number of all digits.
    pub precision: i32,
    /// The number of digits after the point.
    pub scale: i32,
}

impl DecimalType {
    /// The type for a schema of decimals.
    pub fn of(schema: &Schema) -> Result<DecimalType> {
        let scale = schema.scale()?;
        let declared = schema.parameter(PRECISION).and_then(|text| text.parse::<i32>().ok());
        let precision = declared.filter(|digits| *digits > 0).unwrap_or(PRECISION_DEFAULT as i32);
        Ok(match scale {
            // The zeros before the point become digits.
            ..0 => DecimalType { precision: precision.saturating_sub(scale), scale: 0 },
            _ => DecimalType { precision: precision.max(scale), scale },
        })
    }

    /// The schema with this type. Its parameters change too, because Connect's readers prefer them to Avro's attributes.
    pub(super) fn applied_to(self, schema: &Schema) -> Result<Schema> {
        let mut builder = schema.to_builder();
        if schema.scale()? != self.scale {
            builder = builder.parameter("scale", self.scale.to_string());
        }
        if schema.parameter(PRECISION).is_some() || i64::from(self.precision) != PRECISION_DEFAULT {
            builder = builder.parameter(PRECISION, self.precision.to_string());
        }
        Ok(builder.build())
    }
}

/// The unscaled bytes of a value. One with a negative scale also fits a schema without digits after the point.
pub(super) fn bytes_for(decimal: &Decimal, schema: &Schema) -> Result<Vec<u8>> {
    if decimal.scale() < 0 && schema.scale()? == 0 {
        return Ok(decimal.with_scale(0)?.to_bytes());
    }
    decimal.to_bytes_for(schema)
}

/// Refuses to write decimals under a schema with another scale. Avro takes the bytes as they are, so the point would move.
pub(super) fn check_scales(own: &Schema, target: &Schema, name: &str) -> Result<()> {
    let are_decimals = [own, target].iter().all(|schema| schema.logical() == Some(Logical::Decimal));
    if are_decimals && own.scale()? != target.scale()? {
        return Err(Error::data(format_args!(
            "The decimal {name} has the scale {}, and in the registry's schema {}. Register a schema with the record's scale",
            own.scale()?,
            target.scale()?
        )));
    }
    for field in own.fields() {
        if let Some(other) = target.field(&field.name) {
            check_scales(&field.schema, &other.schema, &field.name)?;
        }
    }
    match (own.value_schema(), target.value_schema()) {
        (Some(own), Some(target)) => check_scales(own, target, name),
        _ => Ok(()),
    }
}

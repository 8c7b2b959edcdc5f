//! Connect's data model: schemas, and the values that converters, transforms and connectors exchange.

mod decimal;
mod display;
mod map;
mod schema;
mod structure;
mod validation;
mod value;

pub use decimal::Decimal;
pub use map::Map;
pub use schema::{Field, Logical, Schema, SchemaBuilder, Type};
pub use structure::Struct;
pub use value::{Data, Value};

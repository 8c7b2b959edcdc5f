//! Records as people read them, for the console and `barnabas consume`.
//!
//! A `Decoder` turns keys and values into text, and asks `Schemas` about those with a schema id. A `Filter` selects
//! records by that text, a `Field` takes a part of it, and `Counts` groups by a field. Errors are texts for the user.

mod counts;
mod decode;
mod envelope;
mod expression;
mod field;
mod filter;
#[cfg(test)]
mod fuzz;
mod json_field;
mod lookalikes;
mod message_pack;
mod record;
mod with_schema;

pub use counts::Counts;
pub use decode::{Decoded, Decoder, Format, Formats, encoding, hex};
pub use field::{Field, Fields, unquoted};
pub use filter::{Conditions, Filter, Matching};
pub use record::{Place, Record};
pub use with_schema::{MessageSchema, NO_REGISTRY, Notice, Schemas};

//! Records as people read them, for the console and `barnabas consume`.
//!
//! A `Decoder` turns keys and values into text, and asks `Schemas` about those with a schema id. Those without one
//! can have a `ChosenSchema`. A `Filter` selects records by that text, a `Field` takes a part of it, and `Counts` groups by
//! fields and time. `Turns` decides which records are the newest. Errors are texts for the user.

mod chosen_schema;
mod counts;
mod decode;
mod descriptor_set;
mod dumped_keys;
mod edit;
mod envelope;
mod excerpt;
mod expression;
mod field;
mod filter;
#[cfg(test)]
mod fuzz;
mod json_field;
mod lookalikes;
mod message_pack;
mod newest;
mod outline;
mod record;
mod time_range;
mod with_schema;

pub use chosen_schema::{ChosenSchema, ChosenSchemas};
pub use counts::{Counts, Group};
pub use decode::{Decoded, Decoder, Format, Formats, encoding, from_hex, hex};
pub use dumped_keys::DumpedKeys;
pub use excerpt::Excerpt;
pub use field::{Field, Fields, unquoted};
pub use filter::{Conditions, Filter, Matching};
pub use newest::{MAX_TIMESTAMP, Peak, Timeline, Times, Turns};
pub use outline::Outline;
pub use record::{Place, Record};
pub use time_range::{Buckets, TimeRange};
pub use with_schema::{MessageSchema, NO_REGISTRY, Notice, Schemas};

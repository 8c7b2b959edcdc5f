//! Turns what the server gives into the values of records. The binlog, queries and the defaults in DDL all yield a
//! [`Cell`], so that a value is the same wherever it came from.

mod booleans;
mod captured;
mod caveats;
mod cell;
mod charsets;
mod conversion;
mod defaults;

pub use booleans::Booleans;
pub use captured::Captured;
pub use cell::{Cell, Civil, clock_micros, clock_text, uuid_text};
pub use charsets::{Charset, Charsets};
pub use conversion::Conversion;
#[cfg(test)]
pub use defaults::default_cell;

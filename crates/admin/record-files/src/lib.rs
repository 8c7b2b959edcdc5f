//! Records in files, for the command line and the console.
//!
//! An [`Import`] reads lines, JSON, CSV or a [`dump`], one record at a time. It encodes each with the [`Schemas`], and
//! checks it against the [`Target`] topic. [`Progress`] sends the records, and knows which of them are written.
//! [`Tombstones`] go to the partitions that have their keys, and an [`Edit`] keeps the bytes that it does not change.
//! Messages name options as `barnabas produce` does, and the console shows those names beside its fields.

mod csv;
pub mod dump;
mod edit;
mod encoder;
mod error;
mod existing;
#[cfg(test)]
mod fuzz;
mod import;
mod json_text;
mod json_values;
mod keys;
mod options;
mod progress;
mod rounding;
mod sniff;
mod target;
#[cfg(test)]
mod tests;
mod text_reader;
mod tombstones;
mod warnings;

pub use edit::Edit;
pub use encoder::{Encoder, Schemas};
pub use error::Error;
pub use existing::has_schema_ids;
pub use import::{Import, Input, Numbered, memory_of};
pub use json_text::compact;
pub use options::{Format, Options, Plan};
pub use progress::{Progress, Summary};
pub use sniff::begins_dump;
pub use target::Target;
pub use tombstones::Tombstones;
pub use warnings::Warnings;

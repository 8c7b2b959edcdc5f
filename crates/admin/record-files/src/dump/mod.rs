//! The format `dump`: one JSON object for each record, which an import turns into the same bytes again.
//! `docs/reference/file-formats.md` describes the fields.

mod fields;
mod reader;
mod schemas;
mod writer;

pub(crate) use reader::Reader;
pub use writer::{Record, Writer};

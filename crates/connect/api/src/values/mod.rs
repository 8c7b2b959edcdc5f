//! Java's `Values`: conversions between types, and the text form that headers have.

mod convert;
mod parse;
mod text;

pub use convert::{convert, infer_schema, to_bool, to_decimal, to_f64, to_i64};
pub use parse::{parse, parse_lossless};
pub use text::{has_milliseconds, iso_text, to_text};

//! Turns the rows of a table into JSON objects.
//!
//! `rows` splits the text into cells, `layout` finds the delimiter and the header, and `header` checks that. `table` makes
//! the objects, whose values `fields`, `locale` and `times` convert to the types of the schema.

mod fields;
mod header;
mod layout;
mod locale;
mod rows;
mod table;
mod times;

pub use fields::Fields;
pub use layout::splits;
pub use table::read;

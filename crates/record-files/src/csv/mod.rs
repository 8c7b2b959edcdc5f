//! Turns the rows of a table into JSON objects.
//!
//! `rows` splits the text into cells, and `layout` finds the delimiter and the header. `table` makes the objects, whose
//! values `fields` and `times` convert to the types of the schema.

mod fields;
mod layout;
mod rows;
mod table;
mod times;

pub use fields::Fields;
pub use layout::splits;
pub use table::read;

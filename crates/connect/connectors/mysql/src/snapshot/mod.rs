//! The first snapshot: the definitions and the rows of all tables at one position of the binlog.

mod definitions;
mod overlap;
mod rows;
mod view;

pub use definitions::{Definitions, read_definitions, record_definitions};
pub use overlap::Overlap;
pub use rows::{RowReader, select_list};
pub use view::View;

//! Whether the topics have the tables' existing rows. They do not after the filters have grown, or after DDL that changes
//! rows without events. `filters` and `shape` find such changes, and `gaps` keeps them until a snapshot has read the rows.
//! `written` finds the opposite: records whose rows are gone.

mod filters;
mod gaps;
mod shape;
mod written;

pub use gaps::Coverage;
pub use shape::{Capacity, ColumnShape, Shape};

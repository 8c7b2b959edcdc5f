//! The definitions of all tables at one position of the binlog. The binlog's rows have no names, signs or character
//! sets, so they can only be read with these.

mod altering;
mod column;
mod shape;
mod tables;

pub use column::{Column, Kind, Literal};
pub use tables::{Catalog, ChangeKind, Table, TableChange};

//! PostgreSQL's types as Debezium maps them. Snapshots and the log both give values as text, so one parser serves both.

mod defaults;
mod kind;
mod losses;
mod mapping;
mod shapes;
mod temporal;
#[cfg(test)]
mod tests;

pub use kind::{Kind, TypeInfo, Types};
pub use mapping::Mapping;

//! Tests of record batches against Kafka's bytes, random records and damaged input.

mod bounds;
mod codecs;
mod common;
mod fuzz;
mod golden;
mod legacy;
mod properties;
mod refusals;

//! Tests of the log against a model, crashes, Kafka's files and damaged input.

mod cleaner;
mod crash;
mod damaged_indexes;
mod damaged_tail;
mod epoch_checkpoint;
mod files;
mod fuzz;
mod gaps;
mod golden;
mod journal;
mod kept_records;
mod legacy_segments;
mod log;
mod manifest;
mod model;
mod power;
mod producers;
mod repair;
mod support;

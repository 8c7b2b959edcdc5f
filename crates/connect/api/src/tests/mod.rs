//! Tests of configs, the catalog, the data model and the test kit. The crates `connect-converters` and
//! `connect-transforms` compare values and regular expressions with Java's.

mod config;
mod data;
mod kit;

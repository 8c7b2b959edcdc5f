//! The test cluster and its log, shared by the tests.

pub mod cluster;
pub mod memory_log;

//! Requests that brokers and controllers answer in the same way.

pub mod acls;
pub mod alter_configs;
pub mod broker_loggers;
pub mod describe_cluster;
pub mod describe_configs;
pub mod scram;
pub mod tokens;

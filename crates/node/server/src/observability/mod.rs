//! What a node reports: its diagnostic log, audit log, events and metrics.

pub mod activity_limiter;
pub mod audit;
pub mod event_log;
pub mod log_limiter;
pub mod logging;
pub mod metrics;
pub mod output;

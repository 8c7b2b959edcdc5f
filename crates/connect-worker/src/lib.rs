//! Runs Connect's connectors and tasks.

//! The service that makes backups, and the commands `barnabas backup` and `barnabas restore`.

pub mod commands;
mod in_node;
mod passwords;
mod reading;
pub mod restore;
mod restore_topic;
mod settings;

pub use in_node::{check, on_status, prepare, serve_for_node};

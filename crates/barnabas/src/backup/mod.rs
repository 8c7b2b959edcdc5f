//! The service that makes backups, and the commands `barnabas backup` and `barnabas restore`.

pub mod commands;
mod in_node;
mod reading;
pub mod restore;
mod settings;

pub use in_node::{check, on_status, prepare, serve_for_node};

//! The command line as a new user meets it: a binary outside the checkout, called from a shell.

mod commands;
#[path = "../nodes/mod.rs"]
mod nodes;
mod starts;
mod user;

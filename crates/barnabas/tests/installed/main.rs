//! The command line as a new user meets it: a binary outside the checkout, called from a shell.

mod commands;
mod starts;
mod user;

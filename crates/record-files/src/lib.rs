//! Records in files, for the command line and the console.

pub mod dump;
mod json_text;

pub use json_text::compact;

//! Parses hand-written files: it detects their encoding, and reads Java properties and JSON. All commands use this
//! crate, so they all interpret a file in the same way, whether it came from Notepad, PowerShell or `Properties.store`.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod encoding;
mod fault;
#[cfg(feature = "json")]
pub mod json;
pub mod mistakes;
pub mod pattern;
mod plural;
pub mod properties;
pub mod variables;

pub use encoding::{decode, encoding_of, trim};
pub use fault::Fault;
pub use plural::plural;

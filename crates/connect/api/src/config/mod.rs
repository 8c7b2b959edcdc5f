//! A plugin's configuration: its keys ([`ConfigDef`]), and their parsed values ([`Config`]).

mod definition;
mod key;
mod old_names;
mod parsed;
mod risks;
mod table;

pub use definition::{CheckedKey, ConfigDef, Refusal, UnknownKey};
pub use key::{Key, Width};
pub use parsed::Config;

//! Connections to MySQL and MariaDB, on the library `mysql_async`.

mod errors;
#[cfg(test)]
mod fuzz;
mod login;
mod options;
mod quoting;

pub use errors::{error, server_code, within};
pub use options::{Options, SslMode};
pub use quoting::{quote_name, quote_text};

//! Connections to MySQL and MariaDB, on the library `mysql_async`. Only a replica's connection speaks the protocol itself.

mod errors;
#[cfg(test)]
mod fuzz;
mod handshake;
mod login;
mod options;
mod packets;
mod quoting;
mod replica;

pub use errors::{error, server_code, within};
pub use options::{Options, SslMode};
pub use packets::{Piece, server_error};
pub use quoting::{quote_name, quote_text};
pub use replica::{BinlogStart, ReplicaConnection};

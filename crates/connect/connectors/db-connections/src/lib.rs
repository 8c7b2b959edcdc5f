//! Connections to PostgreSQL and MySQL, for the connectors of databases.

pub mod mysql;
pub mod postgres;
mod unchecked_tls;

//! Connections to PostgreSQL and MySQL, for the connectors of databases.

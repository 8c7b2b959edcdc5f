//! Debezium's records and settings, which the sources of database changes share.

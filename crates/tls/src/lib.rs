//! TLS from Kafka's `ssl.*` settings: key stores, trust, and the principals of certificates.

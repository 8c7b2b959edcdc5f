//! The SASL mechanisms of Kafka, for servers and for clients, and the JAAS lines that configure them.

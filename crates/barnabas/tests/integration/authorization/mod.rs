//! Tests a running node with an authorizer, a SASL listener and an SSL listener. `table` holds its answers against those
//! of Apache Kafka, and `groups` runs consumers and producers that have or lack permissions.

mod groups;
mod node;
mod of_brokers;
mod of_controllers;
mod of_coordinators;
mod of_queues;
mod table;
mod wire;

//! Kafka Connect: its REST API, its plugins and how a worker starts.

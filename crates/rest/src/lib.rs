//! The REST API, with the paths of Confluent's REST Proxy.

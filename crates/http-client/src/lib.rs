//! The HTTP client of all services and connectors.

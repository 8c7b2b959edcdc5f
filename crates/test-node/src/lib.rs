//! Nodes and HTTP requests for the tests of services.

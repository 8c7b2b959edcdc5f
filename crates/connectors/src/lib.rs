//! The connectors that need no other system.

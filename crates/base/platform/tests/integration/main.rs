//! Tests of the real and the in-memory file system.

mod both;
mod locks;
mod memory;

//! The tests of the connectors as a whole. `cargo xtask interop mirror` runs them in workers, beside Java's MirrorMaker.

mod clusters;
mod configs;
mod fuzz;
mod java;

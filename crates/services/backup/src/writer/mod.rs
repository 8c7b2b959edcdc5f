//! Makes backups, one *round* for each. Every broker runs a writer, and none is elected: each step is an object that
//! is created only if it does not exist, so any number of writers may try it, also stalled ones.
//!
//! 1. One writer finds the *cut*, copies the topics with offsets, and creates the round's *opening*.
//! 2. Each writer copies the partitions that its node leads up to the cut, and creates a *report*.
//! 3. A writer that sees reports on all partitions copies the schemas, and creates the manifest.
//!
//! Through this order, a backup has the output of all input that counts as processed, and the schema of each record.

mod copier;
mod cut;
mod packer;
mod retention;
mod round;
mod scrub;
mod steps;
mod uploads;

pub use steps::{Newest, Settings, Status, Writer};

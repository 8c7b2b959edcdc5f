//! The three checks of a change: `cargo xtask check` before a commit, `cargo xtask test`, and `cargo xtask ci`.

mod changed;
mod check;
mod report;
mod runner;
mod schedule;
mod stages;
mod test;

pub use check::Check;
pub use schedule::Ci;
pub use stages::build_binary;
pub use test::Test;

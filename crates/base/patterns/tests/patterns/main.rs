//! The tests of the crate. `cargo xtask fuzz` runs those in `fuzz` with more seeds.

mod fuzz;
mod limits;
mod meaning;

use patterns::{Backtracker, Error};

const STEPS: usize = 10_000_000;

fn is_match(pattern: &Backtracker, text: &str) -> Result<bool, Error> {
    pattern.search(text, &mut { STEPS }).is_match()
}

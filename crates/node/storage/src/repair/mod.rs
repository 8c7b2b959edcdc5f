//! Replaces damaged batches with those of another replica (decision 0043). A `Patch` collects the copies in a file. A
//! `Rewrite` then builds one new segment beside the old one on a worker, and `log/repair` swaps them as the cleaner does.

mod patch;
mod rewrite;

pub(crate) use patch::Gap;
pub use patch::{Patch, PatchProgress};
pub use rewrite::Rewrite;
pub(crate) use rewrite::{Aside, Part};

//! The number of processors, which bounds the shards and their threads.

use std::sync::LazyLock;
use std::thread;

/// The processors that this process may use.
pub static CORES: LazyLock<usize> = LazyLock::new(|| thread::available_parallelism().map_or(1, usize::from));

//! The core's only interface to the operating system, covering time, random numbers and files. `OsFileSystem` is the
//! real file system. `MemoryFileSystem` is used by the simulator, and can inject crashes and faults.
//!
//! The client and the tools also use this crate on operating systems other than Linux. They need none of its Linux-only
//! parts.

#![warn(clippy::disallowed_types)]

mod cluster_clock;
#[cfg(target_os = "linux")]
mod discard;
mod entropy;
mod file_system;
#[cfg(target_os = "linux")]
mod kernel;
pub mod memory;
#[cfg(target_os = "linux")]
mod os;
mod random;
mod time;
#[cfg(target_os = "linux")]
mod uncached;
mod volume;

pub use cluster_clock::{CLOCK_JUMP_MAX_MS, CLOCK_SKEW_MAX_MS, ClusterClock};
pub use entropy::fill_random;
pub use file_system::{DirEntry, File, FileSlice, FileSystem, Lock, OpenMode};
#[cfg(target_os = "linux")]
pub use kernel::KernelVersion;
pub use memory::MemoryFileSystem;
#[cfg(target_os = "linux")]
pub use os::{DIRECTORY_MODE, FILE_MODE, OsFileSystem};
pub use random::Random;
pub use time::Time;
pub use volume::{belongs_to_file_system, sync_directory};

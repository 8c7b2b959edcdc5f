//! An in-memory file system that gives only the weakest guarantees of a real one. A crash may lose all or part of the
//! unsynced data, and may lose unsynced directory entries. Calls can be made to fail on demand. The same seed always
//! produces the same losses.

mod crash;
mod fault;
mod file;
mod file_system;
mod tree;

pub use fault::{BadByte, Fault, FaultRates};
pub use file_system::MemoryFileSystem;

pub use self::trace::{Call, Operation};

mod trace;

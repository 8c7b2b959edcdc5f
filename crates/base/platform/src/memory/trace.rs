//! An ordered trace of file system calls. Each call is a possible crash point for a test scenario, and tests can also
//! compare traces.

use std::fmt;
use std::path::PathBuf;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Open,
    Read,
    Write,
    SetSize,
    Sync,
    Create,
    Rename,
    Remove,
    SyncDirectory,
    SetModified,
}

impl Operation {
    /// Whether this is a mutating call, meaning that crashing just before it and just after it can leave different
    /// states.
    pub fn changes(self) -> bool {
        !matches!(self, Operation::Open | Operation::Read)
    }
}

/// One recorded file system call. `position` and `size` are 0 if they do not apply to the operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    pub operation: Operation,
    pub path: PathBuf,
    pub position: u64,
    pub size: u64,
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = format!("{:?}", self.operation).to_lowercase();
        write!(f, "{name} {}", self.path.display())?;
        match self.operation {
            Operation::Read | Operation::Write => write!(f, " {}+{}", self.position, self.size),
            Operation::SetSize => write!(f, " {}", self.size),
            _ => Ok(()),
        }
    }
}

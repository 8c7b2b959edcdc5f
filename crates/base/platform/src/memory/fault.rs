//! Fault injection. A fault can be scheduled for the n-th mutating call, occur randomly at a given rate, affect
//! everything under a path, or result from a full volume.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use super::trace::Operation;
use crate::Random;

/// A fault that is injected into a file system call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The call fails with EIO. A write has no effect, and a sync loses the data that it should have made durable.
    Error,
    /// The call fails with EIO. A write is partially applied.
    Torn,
    /// The call fails with ENOSPC. A write is partially applied.
    Full,
    /// The call succeeds, but a write puts its data at the wrong position in the file.
    Misdirected,
    /// The simulated machine halts during this call. This call and all later ones fail until `MemoryFileSystem::crash`
    /// or `kill` is called.
    Halt,
}

/// What a read of a bad byte gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BadByte {
    Flipped,
    Unreadable,
}

/// How often calls fail: `read_error: 20` fails one read in twenty on average. 0 means never.
#[derive(Clone, Copy, Debug, Default)]
pub struct FaultRates {
    pub read_error: u64,
    pub write_error: u64,
    pub write_torn: u64,
    pub sync_error: u64,
}

#[derive(Debug)]
pub(super) struct Faults {
    planned: BTreeMap<u64, Fault>,
    rates: FaultRates,
    broken: Vec<PathBuf>,
    pub(super) halted: bool,
    /// The number of mutating calls so far.
    pub(super) changes: u64,
}

impl Faults {
    pub(super) fn new() -> Faults {
        Faults {
            planned: BTreeMap::new(),
            rates: FaultRates::default(),
            broken: Vec::new(),
            halted: false,
            changes: 0,
        }
    }

    pub(super) fn plan(&mut self, calls_from_now: u64, fault: Fault) {
        self.planned.insert(self.changes.saturating_add(calls_from_now), fault);
    }

    pub(super) fn rates(&self) -> FaultRates {
        self.rates
    }

    pub(super) fn set_rates(&mut self, rates: FaultRates) {
        self.rates = rates;
    }

    pub(super) fn break_path(&mut self, path: &Path) {
        self.broken.push(path.to_owned());
    }

    pub(super) fn heal(&mut self) {
        self.planned.clear();
        self.broken.clear();
        self.rates = FaultRates::default();
    }

    /// Returns the scheduled or randomly chosen fault for this call, if any. `Fault::Error` is normally returned
    /// directly as an `Err`. A sync is the exception, because it has to lose its pending writes before it fails.
    pub(super) fn next(
        &mut self,
        operation: Operation,
        path: &Path,
        random: &mut Random,
    ) -> io::Result<Option<Fault>> {
        if self.halted {
            return Err(io::Error::other("the machine has stopped"));
        }
        let mut fault = None;
        if operation.changes() {
            fault = self.planned.remove(&self.changes);
            self.changes += 1;
        }
        if self.broken.iter().any(|broken| path.starts_with(broken)) {
            fault = Some(Fault::Error);
        }
        fault = fault.or_else(|| self.draw(operation, random));
        match fault {
            Some(Fault::Halt) => self.halted = true,
            Some(Fault::Error) if operation != Operation::Sync => return Err(input_output_error()),
            _ => {}
        }
        Ok(fault)
    }

    fn draw(&self, operation: Operation, random: &mut Random) -> Option<Fault> {
        let rates = &self.rates;
        let kinds: &[(u64, Fault)] = match operation {
            Operation::Read => &[(rates.read_error, Fault::Error)],
            Operation::Write => &[(rates.write_error, Fault::Error), (rates.write_torn, Fault::Torn)],
            Operation::Sync => &[(rates.sync_error, Fault::Error)],
            _ => &[],
        };
        kinds.iter().find(|(rate, _)| *rate != 0 && random.one_in(*rate)).map(|(_, fault)| *fault)
    }
}

pub(super) fn input_output_error() -> io::Error {
    rustix::io::Errno::IO.into()
}

pub(super) fn no_space() -> io::Error {
    rustix::io::Errno::NOSPC.into()
}

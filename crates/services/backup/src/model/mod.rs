//! The real writers in one thread, against a simulated bucket and cluster. A seed decides the order of all steps, and the
//! faults: crashes, stalls, failed calls, lost responses, late writes, elections, retention and compaction.

mod cases;
mod faults;
mod invariants;
mod partition;
mod restores;
mod transactions;
mod world;

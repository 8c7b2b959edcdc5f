//! What the process gets from the operating system: time, processors, priorities, file descriptors and wake-ups.

pub mod clock;
pub mod cores;
pub mod mailbox;
pub mod open_files;
pub mod priority;
pub mod systemd;

//! What a command adds to standard error when it is not called by Kafka's name. `kafka-*` keeps Kafka's output.

use std::sync::atomic::{AtomicBool, Ordering};

/// A global flag is enough, because a process runs only one tool.
static IS_OWN: AtomicBool = AtomicBool::new(false);

pub fn set(is_own: bool) {
    IS_OWN.store(is_own, Ordering::Relaxed);
}

pub fn is_running() -> bool {
    IS_OWN.load(Ordering::Relaxed)
}

pub fn warn(warning: Option<String>) {
    if let Some(warning) = warning
        && is_running()
    {
        eprintln!("WARN {warning}");
    }
}

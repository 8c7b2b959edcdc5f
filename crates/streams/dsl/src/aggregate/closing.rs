//! When an aggregation that emits each window once, after it has closed, looks for closed windows.

use streams_topology::TaskContext;

use crate::throttle::{AGGREGATION_SETTING, Throttle};

/// Windows that end before the close time are closed. The committed offsets hold the close time of the last scan, under
/// the name of the store.
#[derive(Clone)]
pub(super) struct Closing {
    store: String,
    /// How long the store keeps a window after it has closed.
    slack_ms: i64,
    scanned: Option<i64>,
    throttle: Throttle,
}

impl Closing {
    pub fn new(store: &str, slack_ms: i64) -> Closing {
        Closing { store: store.to_owned(), slack_ms, scanned: None, throttle: Throttle::default() }
    }

    pub fn init(&mut self, context: &TaskContext) {
        self.scanned = context.saved_time(&self.store);
        self.throttle = Throttle::new(context, AGGREGATION_SETTING);
    }

    /// The close time of the last scan.
    pub fn scanned(&self) -> Option<i64> {
        self.scanned
    }

    /// Whether the next write could expire a closed window that has not been emitted. The JVM loses such a window.
    pub fn is_urgent(&self, close_time: i64) -> bool {
        let scanned = self.scanned.unwrap_or(-1);
        close_time > scanned && close_time.saturating_sub(self.slack_ms) >= scanned
    }

    pub fn is_due(&mut self, context: &TaskContext, close_time: i64) -> bool {
        self.throttle.allows(context) && self.scanned.is_none_or(|scanned| scanned < close_time)
    }

    pub fn finish_scan(&mut self, context: &mut TaskContext, close_time: i64) {
        self.scanned = Some(close_time);
        context.save_time(&self.store, close_time);
    }
}

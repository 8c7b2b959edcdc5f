//! What the thread and the member of one instance share: their handover, the disk, and the faults of their process.

use std::collections::BTreeMap;

use streams_rules::TaskId;
use streams_rules::handover::{Ending, Handover};

use super::task::Store;
use crate::commands::ClientContext;
use crate::invariants::exactly_once;
use crate::world::SECOND;

pub struct Instance {
    /// Names the instance's transactional id, and is its process id.
    pub job: i64,
    pub is_classic: bool,
    /// Counts the starts of the process. A program that sees a new number forgets all that it had in memory.
    pub life: u32,
    pub handover: Handover,
    /// The stores at their last checkpoints.
    pub disk: BTreeMap<TaskId, Store>,
    /// The whole process stands still until then.
    pub frozen_until: u64,
    /// The thread stands still until then, while the member goes on.
    pub stuck_until: u64,
    /// The thread must commit and leave the group.
    pub must_stop: bool,
    next_fault_at: u64,
}

/// The clients' monotonic clock, as the rules take it.
pub fn now_ms(api: &ClientContext<'_>) -> i64 {
    (api.now / 1000) as i64
}

impl Instance {
    pub fn new(job: i64, is_classic: bool) -> Instance {
        Instance {
            job,
            is_classic,
            life: 0,
            handover: Handover::default(),
            disk: BTreeMap::new(),
            frozen_until: 0,
            stuck_until: 0,
            must_stop: false,
            next_fault_at: (3 + job as u64) * SECOND,
        }
    }

    /// Begins a fault every few seconds. The thread calls this before each of its requests.
    pub fn maybe_fail(&mut self, api: &mut ClientContext<'_>) {
        if api.now < self.next_fault_at || api.model.faults_ended || !api.random.one_in(10) {
            return;
        }
        let until = api.now + api.random.below(4 * SECOND);
        self.next_fault_at = until + SECOND + api.random.below(4 * SECOND);
        let fault =
            ["killed", "killed without its disk", "frozen", "stuck", "stopped"][api.random.below(5) as usize];
        api.coverage.count("streams", fault);
        api.log_line(|| format!("instance {} is {fault}", self.job));
        match fault {
            "frozen" => self.frozen_until = until,
            "stuck" => self.stuck_until = until,
            "stopped" => self.must_stop = true,
            _ => self.restart(api),
        }
        if fault == "killed without its disk" {
            self.disk.clear();
        }
    }

    /// Ends the process at once, and starts it again after a pause.
    pub fn restart(&mut self, api: &mut ClientContext<'_>) {
        self.life += 1;
        (self.handover, self.must_stop) = (Handover::default(), false);
        self.frozen_until = api.now + api.random.below(SECOND);
        self.handover.alive_at_ms = (self.frozen_until / 1000) as i64;
    }

    /// No fault of a run may end a thread, unless an operator has switched streams groups off.
    pub fn fail(&mut self, api: &mut ClientContext<'_>, error: &streams_rules::Error) {
        let is_unsupported =
            matches!(error, streams_rules::Error::Group(text) if text.contains("no streams groups"));
        if self.is_classic || !is_unsupported || !api.model.handovers.may_be_disabled {
            exactly_once::violation(api.model, format!("instance {} has failed: {error:?}", self.job));
        }
        self.handover.ending = Some(Ending::Leave);
    }
}

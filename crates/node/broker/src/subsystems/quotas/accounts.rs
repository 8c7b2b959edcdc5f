//! Each quota applies to the whole broker, although shards share no memory. Every shard therefore keeps a copy of every
//! token bucket. A shard charges its own clients' usage immediately and reports it to the other shards, which charge
//! their copies. A late report only lets a client build up a larger debt, so its average rate is unaffected.

use std::collections::BTreeMap;
use std::sync::Arc;

use actor::config::NodeConfig;
use actor::event::ShardId;
use actor::message::Message;
use quota::{Account, Ledger, Limit, Report};

use crate::runtime::{Timer, Turn, report_delay_us};

pub(crate) struct Accounts {
    pub ledger: Ledger,
    other_shards: Vec<ShardId>,
    report_delay_us: u64,
    unreported: BTreeMap<Account, Report>,
}

impl Accounts {
    pub fn new(own: ShardId, node: &NodeConfig) -> Accounts {
        Accounts {
            ledger: Ledger::new(node.settings.quota_windows),
            other_shards: (0..node.shards).map(ShardId).filter(|id| *id != own).collect(),
            report_delay_us: report_delay_us(node.shards),
            unreported: BTreeMap::new(),
        }
    }

    /// Charges `amount` to a quota and schedules a usage report to the other shards. Returns the client's throttle time
    /// in milliseconds.
    pub fn charge(&mut self, turn: &mut Turn, limit: &Limit, amount: f64) -> i32 {
        let now_us = turn.now.monotonic_us;
        if !self.other_shards.is_empty() {
            let new = || Report { limit: limit.clone(), amount: 0.0, since_us: now_us };
            self.unreported.entry(limit.account.clone()).or_insert_with(new).amount += amount;
            turn.timers.set_if_unset(Timer::QuotaReport, now_us + self.report_delay_us);
        }
        self.ledger.charge(now_us, limit, amount)
    }

    pub fn report(&mut self, turn: &mut Turn) {
        if self.unreported.is_empty() {
            return;
        }
        let amounts: Arc<[_]> = std::mem::take(&mut self.unreported).into_values().collect();
        for &shard in &self.other_shards {
            turn.send(shard, Message::QuotaUsage(Arc::clone(&amounts)));
        }
    }

    pub fn on_report(&mut self, turn: &Turn, reports: &[Report]) {
        for report in reports {
            self.ledger.charge_reported(turn.now.monotonic_us, report);
        }
    }
}

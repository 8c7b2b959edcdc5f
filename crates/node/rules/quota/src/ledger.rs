//! One actor's token buckets, one per account (the clients that share a quota). Memory use is capped, because under a
//! default quota every new client id creates an account.

use std::collections::BTreeMap;

use crate::usage::History;
use crate::{Account, Bucket, Kind, Limit, Table, Usage, Windows};

/// The memory limit for all quota accounts together. It allows about 30,000 accounts with names of typical length.
const BYTES_MAX: usize = 8 << 20;
/// The memory used by one account, excluding its user name and client id.
const ACCOUNT_BYTES: usize = 256;
/// An account that has been idle for this long is dropped, unless its balance is negative.
const IDLE_US: u64 = 3_600_000_000;
/// A producer waits at most this long for earlier requests of its account. The first request of a connection is never
/// held back, so short-lived producers could otherwise leave a debt of hours to the others.
const OLD_DEBT_SECONDS_MAX: f64 = 300.0;
/// A quota that suits its clients pauses them often but briefly.
const STARVING_PAUSE_MS: u64 = 500;
/// The shortest time between two searches for accounts to drop.
const SWEEP_US: u64 = 1_000_000;

#[derive(Debug)]
struct Entry {
    bucket: Bucket,
    history: History,
    used_us: u64,
    /// Since when the bucket has been earning tokens.
    created_us: u64,
}

/// What the clients of one shard have used of a quota since that shard's last report.
#[derive(Clone, Debug)]
pub struct Report {
    pub limit: Limit,
    pub amount: f64,
    /// The time of the first of these charges.
    pub since_us: u64,
}

#[derive(Debug, Default)]
pub struct Ledger {
    windows: Windows,
    entries: BTreeMap<Account, Entry>,
    bytes: usize,
    next_sweep_us: u64,
}

impl Ledger {
    pub fn new(windows: Windows) -> Ledger {
        Ledger { windows, ..Ledger::default() }
    }

    /// The current state of the account's bucket.
    pub fn bucket(&mut self, now_us: u64, limit: &Limit) -> Bucket {
        self.entry(now_us, limit).bucket
    }

    /// Charges `amount` to the quota of one of this actor's clients. Returns the throttle time in milliseconds.
    pub fn charge(&mut self, now_us: u64, limit: &Limit, amount: f64) -> i32 {
        let windows = self.windows;
        let entry = self.withdraw(now_us, limit, amount);
        let seconds = match limit.account.kind {
            // Cap the throttle time at one window, as Kafka does, so that one slow request cannot block a client's
            // heartbeats for long.
            Kind::Request => entry.bucket.debt_seconds().min(windows.window_seconds()),
            _ => entry.bucket.debt_seconds(),
        };
        // Round down to whole milliseconds. The remainder stays in the bucket as debt, so rounding does not change the
        // client's rate.
        let throttle_ms = (seconds * 1000.0) as i32;
        entry.history.record(now_us, windows, amount, throttle_ms.unsigned_abs());
        throttle_ms
    }

    /// Charges usage that another shard has reported. It is left out of this shard's metrics, because the reporting
    /// shard already counts it.
    pub fn charge_reported(&mut self, now_us: u64, report: &Report) {
        // A copy that is created late earns what it has missed. Otherwise it would stay behind the others, and the
        // clients of other shards would take the whole quota.
        let windows = self.windows;
        let entry = self.entry(now_us, &report.limit);
        let missed_us = entry.created_us.saturating_sub(report.since_us);
        entry.created_us -= missed_us;
        entry.bucket.balance += report.limit.rate * missed_us as f64 / 1e6;
        entry.bucket.refill(now_us, windows);
        self.withdraw(now_us, &report.limit, report.amount);
    }

    /// Applies changed quotas. An account keeps its balance if only its rate has changed.
    pub fn reconfigure(&mut self, now_us: u64, table: Table<'_>) {
        self.retain(now_us, |account, entry| {
            let Some(rate) = table.rate(account) else { return false };
            entry.bucket.rate = rate;
            true
        });
    }

    /// The recent usage of each account.
    pub fn usage(&mut self, now_us: u64) -> BTreeMap<Account, Usage> {
        self.sweep(now_us, IDLE_US);
        let usage = |entry: &Entry| entry.history.usage(now_us, self.windows, entry.bucket.balance);
        self.entries.iter().map(|(account, entry)| (account.clone(), usage(entry))).collect()
    }

    /// Of the accounts that are throttled most of the time, and long each time, the one with the longest pauses. Returns
    /// its pause in milliseconds too.
    pub fn most_starved(&self, now_us: u64) -> Option<(&Account, u64)> {
        // The history covers between half of this time and all of it.
        let span_ms = (self.windows.total_seconds() * 1000.0) as u64;
        let mut most = None;
        for (account, entry) in &self.entries {
            let mut bucket = entry.bucket;
            bucket.refill(now_us, self.windows);
            let debt_ms = (bucket.debt_seconds() * 1000.0) as u64;
            let usage = entry.history.usage(now_us, self.windows, bucket.balance);
            let pause_ms = usage.throttle_ms.checked_div(usage.throttles).unwrap_or(0);
            // The history lacks a pause that has begun before it, and the rest of such a pause may be short.
            let is_in_long_pause = debt_ms > 0 && usage.throttles == 0;
            let is_starved =
                is_in_long_pause || usage.throttle_ms >= span_ms * 2 / 5 && pause_ms >= STARVING_PAUSE_MS;
            let pause_ms = pause_ms.max(debt_ms);
            if is_starved && most.is_none_or(|(_, longest_ms)| pause_ms > longest_ms) {
                most = Some((account, pause_ms));
            }
        }
        most
    }

    fn withdraw(&mut self, now_us: u64, limit: &Limit, amount: f64) -> &mut Entry {
        let total_seconds = self.windows.total_seconds();
        let entry = self.entry(now_us, limit);
        let balance = entry.bucket.balance;
        entry.bucket.balance = match limit.account.kind {
            // Cap the debt of the request quota. Its throttle times are capped, so the debt could otherwise grow
            // without bound.
            Kind::Request => (balance - amount).max(-limit.rate * total_seconds),
            Kind::Produce => balance.max(-limit.rate * OLD_DEBT_SECONDS_MAX) - amount,
            Kind::Fetch | Kind::Mutation => balance - amount,
        };
        entry
    }

    fn entry(&mut self, now_us: u64, limit: &Limit) -> &mut Entry {
        let account = self.account_within_capacity(now_us, limit);
        let entry = self.entries.entry(account).or_insert_with_key(|account| {
            self.bytes += bytes_of(account);
            // A mutation bucket starts full, because topics are often created in a burst (KIP-599). Other buckets start
            // with one window's worth of tokens, so that a new client runs at its quota rate from the start.
            let seconds = if account.kind == Kind::Mutation {
                self.windows.total_seconds()
            } else {
                self.windows.window_seconds()
            };
            Entry {
                bucket: Bucket::new(now_us, limit.rate, seconds),
                history: History::default(),
                used_us: 0,
                created_us: now_us,
            }
        });
        entry.bucket.rate = limit.rate;
        entry.bucket.refill(now_us, self.windows);
        entry.used_us = now_us;
        entry
    }

    /// Returns the client's own account, unless that is a new account of a default quota and the memory is full. Such
    /// clients share one account for each rate, so they are still throttled.
    fn account_within_capacity(&mut self, now_us: u64, limit: &Limit) -> Account {
        let Limit { account, rate, is_default } = limit;
        if self.bytes >= BYTES_MAX && now_us >= self.next_sweep_us {
            self.next_sweep_us = now_us + SWEEP_US;
            self.sweep(now_us, SWEEP_US);
        }
        match !is_default || self.bytes < BYTES_MAX || self.entries.contains_key(account) {
            true => account.clone(),
            false => Account {
                kind: account.kind,
                user: "".into(),
                client_id: format!("(others at {rate})").into(),
            },
        }
    }

    /// Drops the accounts that have no debt and were not used for `idle_us`.
    fn sweep(&mut self, now_us: u64, idle_us: u64) {
        self.retain(now_us, |_, entry| entry.bucket.balance < 0.0 || now_us < entry.used_us + idle_us);
    }

    fn retain(&mut self, now_us: u64, keeps: impl Fn(&Account, &mut Entry) -> bool) {
        self.entries.retain(|account, entry| {
            entry.bucket.refill(now_us, self.windows);
            keeps(account, entry)
        });
        self.bytes = self.entries.keys().map(bytes_of).sum();
    }
}

fn bytes_of(account: &Account) -> usize {
    ACCOUNT_BYTES + account.user.len() + account.client_id.len()
}

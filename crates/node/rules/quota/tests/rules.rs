//! Tests quota precedence, and the rate that clients achieve under random loads.

use protocol::Str;
use quota::{Account, CLIENT_ID, Kind, Ledger, Limit, Report, StoredQuotas, Table, USER, Windows};
use testkit::fuzzing::{each_seed, peak_of};

const SECOND: u64 = 1_000_000;

/// Sets a quota. For `user` and `client_id`, `*` means the default entity, and an empty string omits that entity type.
fn set(quotas: &mut StoredQuotas, (user, client_id): (&str, &str), kind: Kind, rate: f64) {
    let parts = [(CLIENT_ID, client_id), (USER, user)].into_iter().filter(|(_, name)| !name.is_empty());
    let entity = parts.map(|(part, name)| (Str::from(part), (name != "*").then(|| Str::from(name))));
    quotas.entry(entity.collect()).or_default().insert(kind.key().into(), rate);
}

fn limit(kind: Kind, user: &str, client_id: &str, rate: f64) -> Limit {
    Limit {
        account: Account { kind, user: user.into(), client_id: client_id.into() },
        rate,
        is_default: true,
    }
}

#[test]
fn the_most_specific_entity_applies_in_every_combination() {
    let order = [("u", "c"), ("u", "*"), ("u", ""), ("*", "c"), ("*", "*"), ("*", ""), ("", "c"), ("", "*")];
    for combination in 0..256u32 {
        let mut quotas = StoredQuotas::new();
        set(&mut quotas, ("u", "c"), Kind::Fetch, 99.0);
        set(&mut quotas, ("other", "c"), Kind::Produce, 99.0);
        for at in (0..8).filter(|at| (combination >> at) & 1 == 1) {
            set(&mut quotas, order[at], Kind::Produce, 1.0 + at as f64);
        }
        let first = combination.trailing_zeros() as usize;
        let expected = order.get(first).map(|(user, client_id)| {
            let limit = limit(
                Kind::Produce,
                &user.replace('*', "u"),
                &client_id.replace('*', "c"),
                1.0 + first as f64,
            );
            Limit { is_default: [*user, *client_id].contains(&"*"), ..limit }
        });
        assert_eq!(Table(&quotas).limit(Kind::Produce, "User:u", Some("c")), expected, "{combination:b}");
    }
}

#[test]
fn clients_that_wait_get_the_rate() {
    each_seed(20, |random| {
        let rate = 1000 + random.below(100_000_000);
        let limit = limit(Kind::Produce, "", "c", rate as f64);
        let mut ledger = Ledger::default();
        let mut ready_us = vec![0; 1 + random.below(8) as usize];
        let mut total = 0;
        while let Some(now_us) = ready_us.iter_mut().min().filter(|now_us| **now_us < 300 * SECOND) {
            let bytes = random.below(rate / 4);
            total += bytes;
            *now_us += 1000 * ledger.charge(*now_us, &limit, bytes as f64) as u64 + random.below(20_000);
        }
        assert!((300..=303).contains(&(total / rate)), "{total} bytes at a rate of {rate}");
    });
}

#[test]
fn savings_are_limited_and_a_debt_ends_with_its_quota() {
    let mut ledger = Ledger::new(Windows { count: 3, size_seconds: 2 });
    let (slow, fast) = (limit(Kind::Fetch, "", "c", 100.0), limit(Kind::Fetch, "", "c", 1000.0));
    assert_eq!(ledger.charge(0, &slow, 300.0), 1000);
    assert_eq!(ledger.charge(99 * SECOND, &slow, 1100.0), 5000);
    let mut quotas = StoredQuotas::new();
    set(&mut quotas, ("", "*"), Kind::Fetch, 1000.0);
    ledger.reconfigure(99 * SECOND, Table(&quotas));
    assert_eq!(ledger.charge(99 * SECOND, &fast, 0.0), 500);
    ledger.reconfigure(99 * SECOND, Table(&StoredQuotas::new()));
    assert_eq!(ledger.charge(99 * SECOND, &fast, 0.0), 0);
}

#[test]
fn a_slow_request_is_throttled_for_one_window_and_then_forgiven() {
    let (mut ledger, limit) = (Ledger::default(), limit(Kind::Request, "u", "", 0.01));
    assert_eq!(ledger.charge(0, &limit, 500.0), 1000);
    assert_eq!(ledger.charge(12 * SECOND, &limit, 0.0), 0);
}

#[test]
fn many_client_ids_take_bounded_memory_and_stay_throttled() {
    let mut ledger = Ledger::default();
    let client = |number: u32| limit(Kind::Produce, "", &format!("{number}{}", "x".repeat(10_000)), 10.0);
    let ((), peak) =
        peak_of(|| (0..3000).for_each(|number| assert!(ledger.charge(0, &client(number), 20.0) >= 1000)));
    assert!(peak < 10 << 20, "{peak}");
    assert_eq!(ledger.charge(0, &client(3000), 20.0), 302_000, "the old debt is limited");
    for separate in [Limit { is_default: false, ..client(3001) }, Limit { rate: 20.0, ..client(3002) }] {
        assert_eq!(ledger.charge(0, &separate, 5.0), 0);
    }
    assert_eq!(ledger.charge(9 * SECOND, &client(3000), 20.0), 1000, "accounts without a debt free capacity");
}

#[test]
fn a_late_report_leaves_two_copies_of_a_bucket_equal() {
    let account = Account { kind: Kind::Produce, user: "".into(), client_id: "a".into() };
    let limit = Limit { account, rate: 1000.0, is_default: false };
    for has_own_client in [false, true] {
        let mut early = Ledger::default();
        let mut late = Ledger::default();
        early.charge(0, &limit, 4000.0);
        if has_own_client {
            late.charge(1_000_000, &limit, 500.0);
            let report = Report { limit: limit.clone(), amount: 500.0, since_us: 1_000_000 };
            early.charge_reported(1_000_000, &report);
        }
        late.charge_reported(2_000_000, &Report { limit: limit.clone(), amount: 4000.0, since_us: 0 });
        assert_eq!(late.bucket(2_000_000, &limit).balance, early.bucket(2_000_000, &limit).balance);
    }
}

#[test]
fn only_a_quota_with_long_pauses_starves_its_client() {
    // The client sends its next request when its pause has ended, or after `interval_ms`.
    for (rate, request_bytes, interval_ms, is_starved) in [
        (1e3, 16e3, 1, true),
        (1e3, 1e6, 1, true),
        (1e4, 16e3, 1, true),
        (1e7, 1e6, 1, false),
        (1e3, 900.0, 1000, false),
    ] {
        let account = quota::Account { kind: quota::Kind::Produce, user: "u".into(), client_id: "".into() };
        let limit = quota::Limit { account, rate, is_default: false };
        let mut ledger = quota::Ledger::new(quota::Windows::default());
        let mut next_ms = 0;
        for now_ms in 0..60_000 {
            if now_ms >= next_ms {
                next_ms =
                    now_ms + ledger.charge(now_ms * 1000, &limit, request_bytes).max(interval_ms) as u64;
            }
            if now_ms >= 20_000 && now_ms % 100 == 0 {
                assert_eq!(ledger.most_starved(now_ms * 1000).is_some(), is_starved, "{rate} at {now_ms}");
            }
        }
    }
}

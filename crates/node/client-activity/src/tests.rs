//! Tests that a table stays small, keeps its sums, and names the heavy clients.

use protocol::extensions::clients::{decode, encode};
use testkit::fuzzing::{each_seed, mutate};

use crate::table::{HEAVIEST, ROWS_MAX, figures, without_numbers};
use crate::*;

fn client(client_id: &str) -> Client {
    Client::new("User:ann", client_id, "java 4.1", "10.0.0.1")
}

fn short_connection() -> Activity {
    Activity { new_connections: 1, producer_ids: 1, bytes_in: 100, ..Default::default() }
}

fn ids(table: &Table, measure: Option<usize>) -> Vec<&str> {
    table.sorted(measure).into_iter().map(|(client, _)| client.client_id.as_str()).collect()
}

#[test]
fn counters_and_uuids_are_wildcards() {
    for (client_id, expected) in [
        ("producer-17", "producer-*"),
        ("app-3f2a9c1e-abcd-4e1f-9a2b-0c1d2e3f4a5b-StreamThread-2-consumer", "app-*-StreamThread-*-consumer"),
        ("rdkafka#producer-4", "rdkafka#producer-*"),
        ("订单—1—2", "订单—*"),
        ("billing", "billing"),
        ("producer-*", "producer-*"),
        ("", ""),
    ] {
        assert_eq!(without_numbers(client_id), expected);
    }
}

#[test]
fn a_producer_for_each_record_is_one_row_beside_its_neighbours() {
    for (count, expected) in [(3, 5), (30, 3), (2500, 3)] {
        let mut table = Table::default();
        table.add_bounded(client("producer-0"), &Activity { bytes_in: 1000, ..Default::default() });
        table.add_bounded(client("billing"), &Activity { bytes_in: 1, ..Default::default() });
        for number in 1..=count {
            table.add_bounded(client(&format!("producer-{number}")), &short_connection());
        }
        table.merge_crowds();
        assert_eq!(table.rows().len(), expected, "{table:?}");
        if count > 3 {
            assert_eq!(ids(&table, None), ["producer-*", "producer-0", "billing"]);
            assert_eq!(table.sorted(None)[0].1.producer_ids, count);
        }
    }
}

#[test]
fn random_names_neither_displace_heavy_clients_nor_hide_their_sum() {
    each_seed(6, |random| {
        let varying = 1 + random.below(15);
        let mut table = Table::default();
        let heavy = Vec::from_iter((1..HEAVIEST).map(|number| client(&format!("steady-{number}"))));
        for client in &heavy {
            table.add_bounded(client.clone(), &Activity { bytes_out: 1000, ..Default::default() });
        }
        let count = 2 * ROWS_MAX as u64;
        for _ in 0..count {
            let [user, client_id, software, address] = [1, 2, 4, 8].map(|bit| match varying & bit {
                0 => "same".to_owned(),
                _ => (0..8).map(|_| char::from(b'g' + random.below(20) as u8)).collect(),
            });
            let activity = Activity { bytes_in: random.below(1000), ..short_connection() };
            table.add_bounded(Client::new(&user, &client_id, &software, &address), &activity);
            assert!(table.rows().len() <= ROWS_MAX);
        }
        assert!(heavy.iter().all(|client| table.rows().any(|(kept, _)| kept == client)), "{varying}");
        assert_eq!(table.rows().map(|(_, activity)| activity.producer_ids).sum::<u64>(), count);
        let by_producer_ids = MEASURES.iter().position(|name| *name == "producer-ids");
        let (first, activity) = table.sorted(by_producer_ids)[0];
        assert!(activity.producer_ids > count / 3, "{varying}: {first:?} {activity:?}");
        // The row still says where the flood comes from.
        assert!(varying & 1 != 0 || first.user == "same", "{varying}: {first:?}");
    });
}

#[test]
fn the_first_of_each_measure_begins_the_list() {
    let mut table = Table::default();
    for (client_id, activity) in [
        ("large", Activity { connections: 1, bytes_in: 9000, ..Default::default() }),
        ("medium", Activity { connections: 1, bytes_in: 8000, ..Default::default() }),
        ("wrong-password", Activity { failed_logins: 1, ..Default::default() }),
        ("leak", Activity { connections: 50, ..Default::default() }),
    ] {
        table.add(client(client_id), &activity);
    }
    assert_eq!(ids(&table, None), ["large", "leak", "wrong-password", "medium"]);
    assert_eq!(ids(&table, Some(0))[0], "leak");
    table.group_by(Grouping::from_name("address").unwrap());
    let [(client, activity)] = table.sorted(None)[..] else { panic!("{table:?}") };
    assert_eq!((client, figures(activity)[0]), (&Client::new("*", "*", "*", "10.0.0.1"), 52));
}

#[test]
fn the_brokers_are_one_row() {
    let mut table = Table::default();
    for client_id in ["broker-1-fetcher-shard-0-of-2", "broker-2-probe", "barnabas-node-login", "broker-app"]
    {
        table.add(client(client_id), &short_connection());
    }
    table.merge_brokers();
    assert_eq!(ids(&table, None), ["broker-*", "broker-app"]);
}

#[test]
fn only_the_last_minutes_count() {
    let mut recent = Recent::default();
    for minute in 1..10 {
        recent.add(client("a"), &short_connection());
        assert!(recent.has_minute_ended(minute * 60_000_000));
        recent.begin_minute(minute * 60_000_000);
        assert!(!recent.has_minute_ended(minute * 60_000_000 + 59_000_000));
        assert_eq!(recent.total().sorted(None)[0].1.producer_ids, minute.min(WINDOW_MINUTES));
    }
}

#[test]
fn damaged_values_give_printable_names_or_nothing() {
    let activity = Activity { requests: Tally(vec![("Fetch".into(), u64::MAX)]), ..short_connection() };
    let value = encode(&client(&"a\t\u{202e}é".repeat(50)), &activity);
    each_seed(500, |random| {
        let damaged = mutate(value.as_bytes(), random);
        let Some((client, activity)) = decode(&String::from_utf8_lossy(&damaged)) else { return };
        let again = encode(&client, &activity);
        assert!(!again.contains(|character: char| character.is_control() && character != '\t'));
        assert_eq!(decode(&again).map(|(client, _)| client).as_ref(), Some(&client));
        let mut table = Table::default();
        table.add(client.clone(), &activity);
        table.add(client, &activity);
    });
}

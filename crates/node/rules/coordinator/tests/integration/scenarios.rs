//! Runs the scenarios of groups: requests to one coordinator, with the replies and records that follow.

use coordinator::runtime::{GroupEvent, GroupEventKind};
use protocol::ErrorCode;

use crate::harness::Driver;
use crate::harness::text::{self, Aliases};
use crate::scenario::{self, Words};

fn run_command(line: &str, driver: &mut Driver, aliases: &mut Aliases) -> Vec<String> {
    let mut words = line.split_whitespace();
    let name = words.next().unwrap_or("");
    let words = Words(words.collect());
    match name {
        "config" => configure(&words, driver),
        "streams-config" => configure_streams(&words, driver),
        "topic" => {
            for (topic, _) in words.0.iter().filter_map(|word| word.split_once('=')) {
                driver.set_topic(topic, words.number(topic, 1));
            }
        }
        "hold" => driver.hold = true,
        "release" => {
            driver.hold = false;
            driver.commit();
        }
        "written" => driver.commit(),
        "failed" => driver.fail(ErrorCode::NotEnoughReplicas),
        "last-failed" => driver.fail_last(ErrorCode::NotEnoughReplicas),
        "advance" => driver.advance(words.0[0].parse().expect("milliseconds")),
        "reload" => driver.reload(),
        "partitions" => driver.set_partitions(words.0[0].parse().expect("a count")),
        "create-topic" => driver.create_topic(words.0[0]),
        "delete-topic" => driver.delete_topic(words.0[0]),
        "marker" => driver.marker(words.number("producer", 1), !words.has("abort")),
        name => {
            let (version, command) = text::command(name, &words, aliases, &driver.topics);
            driver.command(version, words.get("client").unwrap_or("c"), command);
        }
    }
    let replies = driver.take_replies();
    let writes = std::mem::take(&mut driver.writes);
    text::add_aliases(&replies, &writes, aliases);
    let mut lines: Vec<String> =
        replies.iter().map(|(token, response)| text::reply(*token, response, aliases)).collect();
    for write in writes {
        lines.extend(write.records.iter().map(|record| format!("  {}", text::record(record, aliases))));
    }
    lines.extend(driver.events.drain(..).map(describe_event));
    lines
}

fn describe_event(event: GroupEvent) -> String {
    let what = match event.kind {
        GroupEventKind::Member(member, change) => format!("{} {change:?}", member.client_id),
        other => format!("{other:?}"),
    };
    let what = what.replace(" { reason: None }", "");
    format!("  event: {what}{}", if event.causes_rebalance { ", rebalance" } else { "" })
}

fn configure(words: &Words, driver: &mut Driver) {
    let config = &mut driver.config;
    config.max_size = words.number("max_size", config.max_size);
    config.initial_rebalance_delay_ms = words.number("delay", config.initial_rebalance_delay_ms);
    config.consumer.max_size = config.max_size;
    config.consumer.defaults.assignment_interval_ms = words.number("interval", 0);
    config.may_upgrade = !words.has("no-upgrade");
    config.may_downgrade = !words.has("no-downgrade");
    config.write_timeout_ms = words.number("write_timeout", config.write_timeout_ms);
    config.offset_metadata_max = words.number("metadata", config.offset_metadata_max);
    config.offsets_retention_ms = words.number("retention", config.offsets_retention_ms);
}

fn configure_streams(words: &Words, driver: &mut Driver) {
    let coordinator::group::ProtocolConfig { max_size, defaults, .. } = &mut driver.config.streams;
    *max_size = words.number("max_size", *max_size);
    defaults.initial_rebalance_delay_ms = words.number("delay", defaults.initial_rebalance_delay_ms);
    defaults.assignment_interval_ms = words.number("interval", defaults.assignment_interval_ms);
    defaults.standby_replicas = words.number("standbys", defaults.standby_replicas);
}

#[test]
fn scenarios_have_the_recorded_results() {
    let new = || (Driver::new(1), Aliases::default());
    scenario::check("", new, |(driver, aliases), line| run_command(line, driver, aliases));
}

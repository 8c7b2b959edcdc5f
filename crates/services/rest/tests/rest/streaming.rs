//! Reading a topic as a stream, and going on from a position.

use client::{Admin, TopicPartition};
use rest::Limits;
use serde_json::Value;
use testkit::{Wait, Web};

use crate::{NODE, create_topic, lines, open, produce, serve};

/// The fields of the next event, without comments.
fn event(lines: &mut impl Iterator<Item = String>) -> Vec<String> {
    let lines = lines.skip_while(|line| line.is_empty() || line == ":");
    lines.take_while(|line| !line.is_empty()).collect()
}

#[test]
fn events_go_on_after_the_last_event_id() {
    let web = serve();
    create_topic(&web, "live", 2);
    produce(&web, "live", 0, 0..3);
    let (path, accept) = ("/api/clusters/test/topics/live/records", ("accept", "text/event-stream"));
    let (_, mut first) = open(&web, path, &[accept]);
    assert_eq!(event(&mut first), ["event: position", "id: 0:3,1:0", "data: {}"]);
    produce(&web, "live", 1, 3..4);
    let record = event(&mut first);
    assert_eq!(record[0], "id: 0:3,1:1");
    assert_eq!(serde_json::from_str::<Value>(&record[1]["data: ".len()..]).unwrap()["value"]["data"], 3);
    drop(first);

    produce(&web, "live", 0, 4..5);
    let (_, mut second) =
        open(&web, &format!("{path}?from=earliest&follow=false"), &[accept, ("last-event-id", "0:3,1:1")]);
    event(&mut second);
    assert_eq!(event(&mut second)[0], "id: 0:4,1:1");
    assert_eq!(event(&mut second), ["event: end", "id: 0:4,1:1", "data: {}"]);
    assert_eq!(second.next(), None);
}

#[test]
fn pages_of_lines_have_each_record_once() {
    let web = serve();
    create_topic(&web, "paged", 3);
    (0..3).for_each(|partition| {
        produce(&web, "paged", partition, i64::from(partition) * 10..i64::from(partition) * 10 + 10)
    });
    let (mut from, mut values) = ("earliest".to_owned(), Vec::new());
    loop {
        let page = lines(
            &web.get(&format!("/api/clusters/test/topics/paged/records?follow=false&limit=7&from={from}"))
                .text,
        );
        let Some(last) = page.last() else { break };
        from = last["position"].as_str().unwrap().to_owned();
        values.extend(page.iter().map(|record| record["value"]["data"].as_i64().unwrap()));
    }
    values.sort();
    assert_eq!(values, (0..30).collect::<Vec<_>>());
}

#[test]
fn a_position_outside_the_log_is_an_error() {
    let web = serve();
    create_topic(&web, "trimmed", 1);
    produce(&web, "trimmed", 0, 0..5);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let partition = TopicPartition { topic: "trimmed".into(), partition: 0 };
    runtime.block_on(async { Admin::new(NODE.cluster().await).delete_records(&partition, 3).await }).unwrap();
    let path = "/api/clusters/test/topics/trimmed/records";
    assert_eq!(web.get(&format!("{path}?from=0:2")).status, 410);
    let beyond = web.get(&format!("{path}?from=0:99")).json;
    assert!(beyond["message"].as_str().unwrap().contains("out of range"), "{beyond}");
}

#[test]
fn streams_are_limited_and_a_closed_one_frees_its_place() {
    let web = Web::serve(rest::routes_with(Limits { streams_max: 1, ..Limits::default() }), &NODE);
    create_topic(&web, "watched", 1);
    let path = "/api/clusters/test/topics/watched/records";
    let (status, first) = open(&web, path, &[]);
    assert_eq!((status, web.get(path).status), (200, 429));
    drop(first);
    Wait::MINUTE.until(|| {
        produce(&web, "watched", 0, 0..1);
        web.get(&format!("{path}?follow=false")).status == 200
    });
}

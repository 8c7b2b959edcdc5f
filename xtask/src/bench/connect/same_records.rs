//! Connectors with converters, transforms, predicates and a dead letter topic, and everything that they write.

use std::fs;

use anyhow::Result;
use serde_json::{Value, json};

use super::worker::Stand;
use crate::support::quorum_nodes::call;

/// The lines of the input. Every tenth one is no JSON.
const LINES: usize = 200;
const BAD_LINES: usize = LINES / 10;
/// These headers of dead letters hold the words of the JVM's exceptions.
const OWN_WORDS: &str = ",__connect.errors.exception.message:";

fn line(number: usize) -> String {
    match number % 10 {
        3 => format!("not JSON {number}\n"),
        _ => format!(
            "{{\"id\":{number},\"name\":\"a \\\"b\\\" {number}\",\"inner\":{{\"price\":{number}.25,\"tags\":[true,null]}}}}\r\n"
        ),
    }
}

fn connectors() -> [(&'static str, Value); 6] {
    let class = |name: &str| format!("org.apache.kafka.connect.transforms.{name}");
    [
        ("plain", json!({"connector.class": "FileStreamSource", "file": "in", "topic": "plain"})),
        (
            "text",
            json!({"connector.class": "FileStreamSource", "file": "in", "topic": "text", "value.converter": "StringConverter"}),
        ),
        (
            "shaped",
            json!({
                "connector.class": "FileStreamSource", "file": "in", "topic": "unrouted",
                "topic.creation.default.partitions": "1", "topic.creation.default.replication.factor": "1",
                "transforms": "hoist,insert,key,header,skipped,route", "predicates": "other",
                "transforms.hoist.type": class("HoistField$Value"), "transforms.hoist.field": "line",
                "transforms.insert.type": class("InsertField$Value"), "transforms.insert.topic.field": "from",
                "transforms.key.type": class("ValueToKey"), "transforms.key.fields": "line",
                "transforms.header.type": class("InsertHeader"), "transforms.header.header": "h",
                "transforms.header.value.literal": "5",
                "transforms.skipped.type": class("Filter"), "transforms.skipped.predicate": "other",
                "transforms.skipped.negate": "true",
                "predicates.other.type": class("predicates.HasHeaderKey"), "predicates.other.name": "h",
                "transforms.route.type": class("RegexRouter"), "transforms.route.regex": "un(.*)",
                "transforms.route.replacement": "$1",
            }),
        ),
        ("plain-sink", json!({"connector.class": "FileStreamSink", "file": "plain.out", "topics": "plain"})),
        (
            "routed-sink",
            json!({"connector.class": "FileStreamSink", "file": "routed.out", "topics": "routed"}),
        ),
        (
            "text-sink",
            json!({
                "connector.class": "FileStreamSink", "file": "text.out", "topics": "text",
                "value.converter": "JsonConverter", "value.converter.schemas.enable": "false",
                "transforms": "flat,cast",
                "transforms.flat.type": class("Flatten$Value"),
                "transforms.cast.type": class("Cast$Value"), "transforms.cast.spec": "id:string",
                "errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead",
                "errors.deadletterqueue.topic.replication.factor": "1", "errors.deadletterqueue.context.headers.enable": "true",
            }),
        ),
    ]
}

/// The records of all topics with keys and headers, and the lines of all sinks.
pub fn collect(stand: &Stand) -> Result<Vec<String>> {
    fs::write(stand.folder.join("in"), String::from_iter((0..LINES).map(line)))?;
    ["plain", "text", "routed"].into_iter().try_for_each(|name| stand.topic(name).map(drop))?;
    let (mut worker, mut output) = (stand.worker()?, Vec::new());
    connectors().iter().try_for_each(|(name, config)| worker.put(name, config))?;
    for (file, count) in [("plain.out", LINES), ("routed.out", LINES), ("text.out", LINES - BAD_LINES)] {
        let text = || fs::read_to_string(stand.folder.join(file));
        worker.until(file, |_| Ok(text()?.matches('\n').count() >= count))?;
        output.extend(text()?.lines().map(|line| format!("{file}: {line}")));
    }
    for (topic, count) in [("plain", LINES), ("text", LINES), ("routed", LINES), ("dead", BAD_LINES)] {
        let formats = ["print.key=true", "print.headers=true", "line.separator=@"];
        let formats = formats.map(|one| format!(" --formatter-property {one}")).concat();
        let place = format!(
            "--topic {topic} --partition 0 --offset earliest --max-messages {count} --timeout-ms 60000"
        );
        let text =
            call(&stand.broker.settings.bootstrap(), &format!("kafka-console-consumer {place}{formats}"))?;
        output.extend(text.split_terminator('@').map(|record| match record.split_once(OWN_WORDS) {
            Some((headers, rest)) => {
                format!("{topic}: {headers} {:?}", Vec::from_iter(rest.rsplitn(3, '\t').take(2)))
            }
            None => format!("{topic}: {record}"),
        }));
    }
    Ok(output)
}

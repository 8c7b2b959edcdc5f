//! Each connector delivers the value, or stops and names the choice. The server is a mock on loopback.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use connect_api::testing::{SinkTest, SourceTest, run};
use connect_api::{Data, Map, Record, Result, SchemaBuilder, SinkConnector, Struct, Value};
use serde_json::{Value as Json, json};

use crate::poll::HttpSource;
use crate::search::replays::Replays;
use crate::search::{ElasticsearchSink, OpenSearchSink};
use crate::sink::ConfluentHttpSink;
use crate::tests::at;

/// Responds with `answer(target, body)` until the process ends. Returns its URL.
fn serve(answer: impl Fn(&str, &str) -> Json + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for socket in listener.incoming().flatten() {
            let mut reader = BufReader::new(&socket);
            let lines = reader.by_ref().lines().map_while(Result::ok);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            let length = head
                .iter()
                .find_map(|line| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok());
            let mut body = String::new();
            reader.take(length.unwrap_or(0)).read_to_string(&mut body).unwrap();
            let Some(target) = head.first().and_then(|line| line.split(' ').nth(1)) else { continue };
            let text =
                if head[0].starts_with("HEAD") { String::new() } else { answer(target, &body).to_string() };
            let length = text.len();
            let _ = write!(
                &socket,
                "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{text}"
            );
        }
    });
    url
}

fn pairs(keys: &str) -> Vec<(&str, &str)> {
    keys.split(' ').filter_map(|pair| pair.split_once('=')).collect()
}

/// The last line that a sink has sent for the records, to an index with these fields.
fn sent<C: SinkConnector>(keys: &str, fields: Json, records: &[Record]) -> Result<String> {
    let last = Arc::new(Mutex::new(String::new()));
    let seen = Arc::clone(&last);
    let url = serve(move |target, body| {
        if target.ends_with("_mapping") {
            return json!({"t": {"mappings": {"properties": fields}}});
        }
        *seen.lock().unwrap() = body.lines().last().unwrap_or_default().to_owned();
        json!({"items": vec![json!({"index": {"status": 200}}); body.matches("_index").count()]})
    });
    let keys = format!("connection.url={url} http.api.url={url} {keys}");
    run(async {
        let mut sink = SinkTest::start::<C>(&pairs(&keys)).await?;
        sink.put(records.to_vec()).await?;
        sink.deliver().await?;
        assert_eq!(sink.warnings(), [""; 0]);
        Ok(last.lock().unwrap().clone())
    })
}

fn row(topic: &str, members: &[(&str, &str)]) -> Record {
    Record::new(topic.into(), Data::schemaless(Map::from_iter(members.iter().copied()))).with_key("k")
}

fn tombstone() -> Record {
    Record::new("t".into(), Data::NULL).with_key("k")
}

#[test]
fn a_tombstone_that_is_the_only_sign_of_a_delete_needs_a_choice() {
    let plain = row("t", &[("op", "d")]);
    for (keys, first, last, is_refused) in [
        ("", plain.clone(), tombstone(), true),
        ("behavior.on.null.values=ignore", plain.clone(), tombstone(), false),
        ("behavior.on.null.values=delete", plain.clone(), tombstone(), false),
        ("", plain.clone(), tombstone().with_key(Data::NULL), false),
    ] {
        let records = [first, last];
        for outcome in [
            sent::<OpenSearchSink<4>>(keys, json!({}), &records),
            sent::<ConfluentHttpSink>(keys, json!({}), &records),
        ] {
            let text = outcome.err().map(|error| error.to_string());
            assert_eq!(
                text.as_ref().map(|text| text.contains("values=delete") && text.contains("values=ignore")),
                is_refused.then_some(true),
                "{keys} {text:?}"
            );
        }
    }
    sent::<OpenSearchSink<4>>("key.ignore=true", json!({}), &[plain, tombstone()]).unwrap();
}

#[test]
fn a_truncate_needs_a_choice_only_if_documents_stand_for_rows() {
    let truncate = [row("t", &[("op", "t")]).with_key(Data::NULL)];
    let error = sent::<ElasticsearchSink>("", json!({}), &truncate).unwrap_err().to_string();
    assert!(error.contains("offset 0 of t-0") && error.contains("losses=skipped-changes"), "{error}");
    for (keys, line) in [("barnabas.accept.losses=skipped-changes", ""), ("key.ignore=true", r#"{"op":"t"}"#)]
    {
        assert_eq!(sent::<ElasticsearchSink>(keys, json!({}), &truncate).unwrap(), line);
    }
}

#[test]
fn a_date_has_the_form_that_its_mapping_reads() {
    let schema = SchemaBuilder::structure().field("d", SchemaBuilder::date()).build();
    let record =
        Record::new("t".into(), Struct::from_values(schema, vec![Value::Date(20_484)])).with_key("k");
    for (keys, mapping, expected) in [
        ("", json!({"type": "date"}), r#""2026-01-31""#),
        ("", json!(null), r#""2026-01-31""#),
        ("", json!({"type": "date", "format": "epoch_millis"}), "1769817600000"),
        ("", json!({"type": "long"}), "20484"),
        ("schema.ignore=true", json!({"type": "date"}), r#""2026-01-31""#),
        ("schema.ignore=true", json!(null), "20484"),
    ] {
        let line =
            sent::<ElasticsearchSink>(keys, json!({"d": mapping}), std::slice::from_ref(&record)).unwrap();
        assert_eq!(line, format!(r#"{{"d":{expected}}}"#), "{keys}");
    }
}

#[test]
fn a_time_as_text_keeps_its_milliseconds() {
    let records = [Record::new("t".into(), Data::schemaless(Value::Timestamp(1001)))];
    for (keys, time) in [("", "00:00:01.001"), ("barnabas.accept.losses=rounding", "00:00:01")] {
        let body = sent::<ConfluentHttpSink>(keys, json!({}), &records).unwrap();
        assert_eq!(body, format!("Thu Jan 01 {time} UTC 1970"));
    }
}

#[test]
fn two_topics_share_an_index_only_by_choice_or_without_keys() {
    let both = [row("A", &[]), row("a", &[])];
    for (keys, records) in [("", &both[..]), ("topics=a,A", &both[1..])] {
        let error = sent::<ElasticsearchSink>(keys, json!({}), records).unwrap_err();
        assert!(error.is_permanent() && error.message().contains("A and a share the index"), "{error}");
    }
    for keys in ["key.ignore=true", "barnabas.accept.losses=name-collision"] {
        sent::<ElasticsearchSink>(keys, json!({}), &both).unwrap();
    }
}

#[test]
fn a_document_keeps_its_own_time_in_a_data_stream() {
    let keys = "data.stream.type=logs data.stream.dataset=d";
    let record = Record { timestamp: Some(5), ..row("t", &[("@timestamp", "own")]) };
    assert_eq!(sent::<ElasticsearchSink>(keys, json!({}), &[record]).unwrap(), r#"{"@timestamp":"own"}"#);
}

#[test]
fn an_unexplained_conflict_holds_the_offset_unless_it_is_accepted() {
    let error = json!({"type": "version_conflict_engine_exception", "reason": "version conflict, current version [9] is higher"});
    let url = serve(move |_, _| json!({"items": [{"index": {"status": 409, "error": error}}]}));
    for (more, committed) in [("", 0), ("behavior.on.version.conflict=ignore", 1)] {
        run(async {
            let keys = format!("connection.url={url} {more}");
            let mut sink = SinkTest::start::<ElasticsearchSink>(&pairs(&keys)).await.unwrap();
            sink.put([row("t", &[])]).await.unwrap();
            sink.commit().await.unwrap();
            assert_eq!(sink.committed("t", 0), Some(committed));
        });
    }
}

#[test]
fn only_old_records_prolong_the_wait_for_a_replay() {
    for (timestamp, is_refused) in [(0, false), (i64::MAX, true)] {
        let mut replays = Replays::default();
        let start = Instant::now();
        let later = start + Duration::from_secs(3600);
        replays.note_conflict(&at(0, row("t", &[])), "t", 9, start);
        replays.note_records(&[at(1, Record { timestamp: Some(timestamp), ..row("t", &[]) })], later);
        assert_eq!(replays.unexplained(later).is_some(), is_refused);
    }
}

/// Reads `count` records of the first list, and then one more of the second, after a restart.
fn next_after_change(keys: &str, lists: [Json; 2], count: usize) -> Result<String> {
    let [first, second] = lists;
    let list = Arc::new(Mutex::new(first));
    let served = Arc::clone(&list);
    let url = serve(move |target, _| {
        let from: u64 = target[1..].split('?').next().unwrap().parse().unwrap_or(0);
        let list = served.lock().unwrap();
        let items = (0..).zip(list.as_array().unwrap());
        let unread =
            items.filter(|(index, item)| item["at"].as_u64().map_or(*index >= from, |time| time > from));
        unread.take(3).map(|(_, item)| item.clone()).collect()
    });
    let keys = format!("url={url}/${{offset}}?limit=3 topic.name.pattern=t request.interval.ms=0 {keys}");
    run(async {
        let mut source = SourceTest::start::<HttpSource>(&pairs(&keys)).await?;
        source.take(count).await?;
        source.restart().await?;
        *list.lock().unwrap() = second;
        let value = source.take(1).await?[0].value.value.to_string();
        assert_eq!(source.warnings(), [""; 0]);
        Ok(value)
    })
}

#[test]
fn a_shifted_list_stops_the_source_and_an_edited_record_does_not() {
    let shifted = || [json!([1, 2]), json!([2, 3, 4])];
    let error = next_after_change("", shifted(), 2).unwrap_err();
    assert!(error.is_permanent() && error.message().contains("CHAINING"), "{error}");
    assert_eq!(next_after_change("barnabas.accept.losses=missing-rows", shifted(), 2).unwrap(), "4");
    let edited = [json!([{"id": 1}, {"id": 2}]), json!([{"id": 1}, {"id": 2, "n": 1}, {"id": 3}])];
    assert_eq!(next_after_change("", edited, 2).unwrap(), "Struct{id=3}");
}

#[test]
fn a_page_that_one_offset_fills_stops_the_source() {
    let lists = || [json!([{"at": 1}]), json!([{"at": 1}, {"at": 2}, {"at": 2}, {"at": 2}, {"at": 2}])];
    let keys = "http.offset.mode=CHAINING http.offset.json.pointer=/at";
    let error = next_after_change(keys, lists(), 1).unwrap_err();
    assert!(error.is_permanent() && error.message().contains("had the same offset"), "{error}");
    next_after_change(&format!("{keys} barnabas.accept.losses=missing-rows"), lists(), 1).unwrap();
}

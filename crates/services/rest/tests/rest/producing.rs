//! Producing: streams of records, large requests, and the encodings of files.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;

use serde_json::{Value, json};

use crate::{TIMEOUT, create_topic, lines, root, serve};

#[test]
fn each_record_of_a_stream_is_answered_while_the_request_is_open() {
    let web = serve();
    let mut socket = TcpStream::connect(web.url.strip_prefix("http://").unwrap()).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    let received = BufReader::new(socket.try_clone().unwrap()).lines().map(Result::unwrap);
    let mut answers =
        received.filter_map(|line| serde_json::from_str::<Value>(&line).ok().filter(Value::is_object));
    let head = "HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n";
    write!(socket, "POST {}/topics/made-on-first-use/records {head}", root(&web)).unwrap();
    for (pieces, code, offset) in [
        (&[r#"{"value":{"type":"STRING","#, r#""data":"}\"{"}}"#][..], 200, json!(0)),
        (&[r#"{"value":{"type":"STRING","data":1}}"#], 400, Value::Null),
        (&["\r\n", "{}"], 200, json!(1)),
        (&[r#"{"value" 1}{}"#], 400, Value::Null),
    ] {
        pieces.iter().for_each(|piece| write!(socket, "{:x}\r\n{piece}\r\n", piece.len()).unwrap());
        let answer = answers.next().unwrap();
        assert_eq!((&answer["error_code"], &answer["offset"]), (&json!(code), &offset), "{pieces:?}");
    }
    assert_eq!(answers.next(), None, "broken JSON ends the stream");
    assert_eq!(web.get("/topics/made-on-first-use/partitions/0/offsets").json["end_offset"], 2);
}

#[test]
fn paths_may_end_with_a_slash_and_numbers_may_have_quotes() {
    let web = serve();
    let topics = format!("{}/topics", root(&web));
    let wanted = json!({"topic_name": "lenient", "partitions_count": "2", "validate_only": "false"});
    assert_eq!(web.post(&format!("{topics}/"), &wanted).status, 201);
    let topic = web.get(&format!("{topics}/lenient/?include_authorized_operations=true")).json;
    assert_eq!(topic["partitions_count"], 2);
    assert_ne!(topic["authorized_operations"], json!([]));
    let v3 = web.post(&format!("/kafka{topics}/lenient/records/"), &json!({"partition_id": "1"}));
    assert_eq!(v3.json["partition_id"], 1);
    let v2 = |partition: Value| web.post("/topics/lenient/", &json!({"records": [{"partition": partition}]}));
    assert_eq!(v2(json!("1")).json["offsets"][0]["offset"], 1);
    assert_eq!(v2(Value::Null).status, 200);
    for wrong in [json!("one"), json!("true"), json!("4294967296"), json!(0.5), json!([0])] {
        assert_eq!(v2(wrong).status, 422);
    }
    let own = topics.replace("/v3", "/api");
    assert_eq!(web.get(&format!("{own}/lenient/records/?follow=false")).status, 404);
}

#[test]
fn a_long_stream_keeps_its_order() {
    let web = serve();
    create_topic(&web, "long", 3);
    let record = |number: u64| json!({"key": {"type": "JSON", "data": number % 7}, "value": {"type": "JSON", "data": number}});
    let body: String = (0..3000).map(|number| record(number).to_string()).collect();
    let answers =
        lines(&web.send("POST", &format!("{}/topics/long/records", root(&web)), body.as_bytes()).text);
    let stored = lines(&web.get("/api/clusters/test/topics/long/records?from=earliest&follow=false").text);
    assert_eq!((answers.len(), stored.len()), (3000, 3000));
    let mut last = [None; 3];
    for record in stored {
        let (number, partition) =
            (record["value"]["data"].as_u64().unwrap(), record["partition_id"].as_u64().unwrap());
        let answer = &answers[number as usize];
        assert_eq!(
            (&answer["partition_id"], &answer["offset"]),
            (&record["partition_id"], &record["offset"])
        );
        assert_eq!(partition as i32, client::partition_of_key((number % 7).to_string().as_bytes(), 3));
        assert!(last[partition as usize].replace(number) < Some(number));
    }
}

#[test]
fn a_record_that_the_broker_refuses_fails_alone() {
    let web = serve().header("content-type", "application/vnd.kafka.json.v2+json; charset=utf-8");
    create_topic(&web, "sizes", 1);
    let answer = web.post(
        "/topics/sizes",
        &json!({"records": [{"value": 1}, {"value": "x".repeat(1_100_000)}, {"value": 2}]}),
    );
    let field = |name: &str| {
        answer.json["offsets"].as_array().unwrap().iter().map(|one| one[name].clone()).collect::<Value>()
    };
    assert_eq!(
        (answer.status, field("offset"), field("error_code")),
        (200, json!([0, null, 1]), json!([null, 50002, null]))
    );
    assert_eq!(answer.headers["content-type"], "application/vnd.kafka.v2+json");
    let many = format!(r#"{{"records":[{}{{}}]}}"#, "{},".repeat(50_000));
    assert_eq!(web.send("POST", "/topics/sizes", many.as_bytes()).status, 422);
}

#[test]
fn files_from_windows_work() {
    let web = serve();
    create_topic(&web, "windows", 1);
    for (path, text) in [
        (format!("{}/topics/windows/records", root(&web)), "\u{feff}{\"value\":{\"data\":\"aGk=\"}}\r\n"),
        ("/topics/windows".to_owned(), "\u{feff}{\"records\":[{\"value\":\"aGk=\"}]}\r\n"),
    ] {
        web.send("POST", &path, text.as_bytes());
        web.send("POST", &path, &text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>());
    }
    let stored = lines(&web.get("/api/clusters/test/topics/windows/records?from=earliest&follow=false").text);
    let values: Vec<&Value> = stored.iter().map(|record| &record["value"]).collect();
    assert_eq!(values, [&json!({"type": "STRING", "data": "hi"}); 4]);
}

//! Lists and searches of messages.

use client::messages::OffsetCommitRequest;
use client::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use client::raw::CoordinatorKind;
use client::{
    AclOperation, Codec, Header, ProducerRecord, ResourcePattern, ResourceType, TopicPartition,
    TransactionalConfig, TransactionalProducer,
};
use serde_json::Value;
use testkit::wait_until;

use super::{Site, record, refused, value};

/// Follows the cursors to the end.
fn all_pages(site: &Site, topic: &str, query: &str) -> Vec<String> {
    let (mut values, mut cursor) = (Vec::new(), String::new());
    loop {
        let (messages, end) = site.read(topic, &format!("{query}&cursor={cursor}"));
        values.extend(messages.iter().map(value));
        if end["remaining"] == 0 {
            return values;
        }
        cursor = end["cursor"].as_str().unwrap().to_owned();
    }
}

fn texts(numbers: impl Iterator<Item = i64>) -> Vec<String> {
    numbers.map(|number| number.to_string()).collect()
}

#[test]
fn pages_in_both_directions_have_each_message_once_in_the_order_of_time() {
    let site = Site::start();
    site.create("t", 4);
    assert!(site.values("t", "").is_empty());
    let (start, partition) = (1_700_000_000_000, |n: i64| [0, 1, 0, 0, 2, 0, 1][n as usize % 7]);
    for (codec, first) in Codec::ALL.into_iter().zip((0..).step_by(200)) {
        let timed = |n: i64| ProducerRecord {
            timestamp: Some(start + n),
            ..record("t", partition(n), n.to_string())
        };
        site.produce(codec, (first..first + 200).map(timed));
    }
    assert_eq!(all_pages(&site, "t", "from=beginning&limit=137"), texts(0..1000));
    assert_eq!(all_pages(&site, "t", "limit=137"), texts((0..1000).rev()));
    let with_77 = || (0..1000).filter(|n| n.to_string().contains("77"));
    assert_eq!(all_pages(&site, "t", "search=77&limit=4"), texts(with_77().rev()));
    assert_eq!(all_pages(&site, "t", "from=beginning&search=77&limit=4"), texts(with_77()));
    assert_eq!(site.values("t", &format!("time={}&limit=3", start + 500)), texts(500..503));
    assert!(site.values("t", &format!("time={}", start + 5000)).is_empty());
    assert_eq!(site.values("t", "offset=2&partitions=2&limit=2"), ["18", "25"]);
    assert!(site.values("t", "offset=9223372036854775807").is_empty());
    let (_, end) = site.read("t", "search=nothing");
    assert_eq!((&end["records"], &end["remaining"]), (&1000.into(), &0.into()));

    let first = TopicPartition { topic: "t".into(), partition: 2 };
    site.runtime.block_on(site.admin.delete_records(&first, 141)).unwrap();
    assert_eq!(site.values("t", "from=beginning&cursor=2:5"), ["991", "998"]);
    refused(&site.get("/topics/t/partitions/2/messages/5"), 404, "no message at offset 5");
}

#[test]
fn replayed_records_hide_no_partition() {
    let site = Site::start();
    site.create("t", 3);
    let timed = |partition: i32, n: i64| ProducerRecord {
        timestamp: Some(1_700_000_000_000 + n * 1000),
        ..record("t", partition, n.to_string())
    };
    site.produce(Codec::None, (0..600).map(|n| timed(n as i32 % 3, n)));
    let has = |wanted: &[i64]| {
        let newest = site.values("t", "");
        assert!(wanted.iter().all(|n| newest.contains(&n.to_string())), "{wanted:?} {newest:?}");
    };
    site.produce(Codec::None, [timed(0, 600), timed(0, 0)]);
    has(&[0, 600, 599, 598, 597]);
    site.produce(Codec::None, [timed(0, 601)]);
    has(&[601, 0, 600, 599, 598, 597]);
    site.produce(Codec::None, (1..300).map(|n| timed(0, n)));
    has(&[299, 599, 598]);
    assert_eq!(all_pages(&site, "t", "limit=70").len(), 902);
}

#[test]
fn an_end_time_limits_both_directions() {
    let site = Site::start();
    site.create("t", 2);
    let start = 1_700_000_000_000;
    let timed =
        |n: i64| ProducerRecord { timestamp: Some(start + n), ..record("t", n as i32 % 2, n.to_string()) };
    site.produce(Codec::None, (0..20).map(timed));
    assert_eq!(all_pages(&site, "t", &format!("until={}&limit=3", start + 7)), texts((0..7).rev()));
    assert_eq!(
        all_pages(&site, "t", &format!("time={}&until={}&limit=3", start + 2, start + 7)),
        texts(2..7)
    );
    assert_eq!(site.values("t", &format!("until={}", start + 99)).len(), 20);
    refused(&site.get("/topics/t/messages?time=5&until=4"), 400, "before the start");
    refused(&site.get("/topics/t/messages?until=-1"), 400, "before the start");
    refused(&site.get("/topics/t/messages?from=live&until=4"), 400, "from=live");
}

#[test]
fn a_time_range_has_exactly_the_records_of_its_times() {
    let site = Site::start();
    site.create("t", 1);
    let start = 1_700_000_000_000;
    let timed = |n: i64| ProducerRecord { timestamp: Some(start + n), ..record("t", 0, n.to_string()) };
    for batch in [&[-5, 1][..], &[-30], &[480, 2], &[60, 70], &[3]] {
        site.produce(Codec::Lz4, batch.iter().copied().map(timed));
    }
    let range = format!("time={start}&until={}", start + 60);
    assert_eq!(all_pages(&site, "t", &format!("{range}&limit=2")), ["1", "2", "3"]);
    assert_eq!(all_pages(&site, "t", &format!("until={}&limit=2", start + 3)), ["2", "-30", "1", "-5"]);
    assert_eq!(site.count("t", &format!("format=count&{range}"))["count"], 3);
    assert_eq!(site.get(&format!("/topics/t/messages?format=dump&{range}")).text.lines().count(), 3);
}

#[test]
fn a_list_outlines_the_fields_beyond_the_cut() {
    let site = Site::start();
    site.create("t", 1);
    site.produce(Codec::None, [record("t", 0, format!(r#"{{"a":"{}","b":7}}"#, "x".repeat(5000)))]);
    let outline = &site.read("t", "outline=true").0[0]["outline"]["text"];
    assert!(outline.as_str().unwrap().ends_with(r#"x…","b":7}"#), "{outline}");
}

#[test]
fn a_list_shows_the_match_also_beyond_the_cut() {
    let site = Site::start();
    site.create("t", 1);
    let long = format!(r#"{{"a":"tea","b":"{}Teapot \u5317"}}"#, "é".repeat(5000));
    let header = Header { key: "trace".into(), value: Some("Abc".into()) };
    site.produce(Codec::None, [ProducerRecord { headers: vec![header], ..record("t", 0, long) }]);
    for (query, part, before, text) in [
        ("search=teapot", "value", &*"é".repeat(16), "Teapot"),
        ("value=%E5%8C%97", "value", &format!("{}Teapot ", "é".repeat(12)), "北"),
        ("field=b&value=tea", "value", &"é".repeat(16), "Tea"),
        ("search=T.a%5Cw%2B&match=regex", "value", &"é".repeat(16), "Teapot"),
        ("header=abc", "header", "trace=", "Abc"),
    ] {
        let found = &site.read("t", query).0[0]["matches"][0];
        assert_eq!([&found["part"], &found["before"], &found["text"]], [part, before, text], "{query}");
    }
}

#[test]
fn a_wide_page_of_large_messages_loses_none_when_lanes_must_forget() {
    let site = Site::start();
    site.create("t", 6);
    let large = |n: i64| {
        let value = format!("{n:02}{}", "x".repeat(500_000));
        ProducerRecord { timestamp: Some(1_700_000_000_000 + n), ..record("t", n as i32 % 6, value) }
    };
    site.produce(Codec::Lz4, (0..18).map(large));
    let numbers = |query: &str| {
        let text = site.get(&format!("/topics/t/messages?format=ndjson&{query}")).text;
        let values = text.lines().map(|line| value(&serde_json::from_str(line).unwrap()));
        values
            .inspect(|value| assert_eq!(value.len(), 500_002))
            .map(|value| value[..2].parse().unwrap())
            .collect::<Vec<i64>>()
    };
    assert_eq!(numbers("from=beginning"), (0..18).collect::<Vec<_>>());
    assert_eq!(numbers("from=end"), (0..18).rev().collect::<Vec<_>>());
    let listed = &site.read("t", "limit=1").0[0];
    assert_eq!(
        (value(listed).len(), &listed["value"]["size"], &listed["is_cut"]),
        (1024, &500_002.into(), &true.into())
    );
    assert_eq!(value(&site.get("/topics/t/partitions/5/messages/2").json).len(), 500_002);
}

#[test]
fn conditions_apply_to_the_decoded_key_value_and_headers() {
    let site = Site::start();
    site.create("t", 1);
    let header = Header { key: "trace".into(), value: Some("Abc".into()) };
    site.produce(
        Codec::None,
        [
            ProducerRecord {
                key: Some("order-1".into()),
                ..record("t", 0, r#"{"id":9007199254740993,"city":"\u5317\u4eac"}"#)
            },
            ProducerRecord {
                key: Some(4711i64.to_be_bytes().to_vec().into()),
                ..record("t", 0, *b"\x81\xa2id\x07")
            },
            ProducerRecord { headers: vec![header], ..record("t", 0, "=ORDER-1") },
            record("t", 0, *b"\0\xffinside!"),
            ProducerRecord { value: None, ..record("t", 0, "") },
        ],
    );
    for (query, offsets) in [
        ("search=order-1", &[0, 2][..]),
        ("key=order", &[0]),
        ("value=order", &[2]),
        ("key=4711&match=equals", &[1]),
        ("key=471&match=equals", &[]),
        ("search=%E5%8C%97%E4%BA%AC", &[0]),
        ("header=trace%3Dabc", &[2]),
        ("header=trace&value=missing", &[]),
        ("field=id", &[0, 1]),
        ("field=id&value=9007199254740993&match=equals", &[0]),
        ("field=id&value=%5E%5Cd$&match=regex", &[1]),
        ("value=%5Cw%7B16%7D%5Cw%7B0,40%7D&match=regex", &[0]),
        ("search=inside", &[3]),
        ("value=00ff&value_format=hex", &[3]),
    ] {
        let found = site.read("t", &format!("from=beginning&{query}")).0;
        assert_eq!(
            found.iter().map(|one| one["offset"].as_i64().unwrap()).collect::<Vec<_>>(),
            offsets,
            "{query}"
        );
    }
    assert_eq!(site.values("t", "limit=4"), ["null", "00ff696e7369646521", "=ORDER-1", r#"{"id":7}"#]);
    assert!(
        site.get("/topics/t/messages?format=csv&header=trace").text.ends_with(",,'=ORDER-1,trace=Abc,\r\n")
    );
    for (query, status, text) in [
        ("from=middle", 400, "from"),
        ("from=offset", 400, "offset"),
        ("from=end&time=5", 400, "time"),
        ("offset=-1", 400, "0 or more"),
        ("limit=0", 400, "limit"),
        ("from=live&format=csv", 400, "from=live"),
        ("cursor=0", 400, "cursor"),
        ("partitions=a", 400, "partitions"),
        ("partitions=1", 404, "no partition 1"),
        ("search=(&match=regex", 400, "regular expression"),
        ("field=a..b", 400, "field"),
        ("serach=a", 400, "serach"),
    ] {
        refused(&site.get(&format!("/topics/t/messages?{query}")), status, text);
    }
    refused(&site.get("/topics/none/messages"), 404, "none does not exist");
    refused(&site.get("/topics/t/partitions/0/messages/5"), 404, "no message");
    refused(&site.get("/topics/t/partitions/0/messages/x"), 400, "numbers");
    refused(&site.get("/topics/t/partitions/0/messages/4?bytes=value"), 404, "null");
}

#[test]
fn transactions_are_respected_and_internal_records_are_decoded() {
    let site = Site::start();
    site.create("t", 1);
    let dump = || site.get("/topics/t/messages?format=dump");
    let dump_name = || dump().headers["content-disposition"].to_str().unwrap().to_owned();
    site.runtime.block_on(async {
        let cluster = site.admin.cluster.clone();
        let mut producer =
            TransactionalProducer::init(cluster.config().clone(), TransactionalConfig::new("writer"))
                .await
                .unwrap();
        for (value, is_committed) in [("kept", true), ("aborted", false), ("last", true)] {
            let mut transaction = producer.begin().await.unwrap();
            transaction.send(record("t", 0, value)).await.unwrap().wait().await.unwrap();
            assert!(dump_name().contains("t.before-open-transaction.dump"));
            assert_eq!(site.read("t", "limit=1").0[0]["transaction"], "pending");
            if is_committed {
                transaction.commit().await.unwrap()
            } else {
                transaction.abort().await.unwrap()
            }
        }
        let partitions = vec![OffsetCommitRequestPartition { committed_offset: 3, ..Default::default() }];
        let topics = vec![OffsetCommitRequestTopic { name: "t".into(), partitions, ..Default::default() }];
        let request = OffsetCommitRequest { group_id: "readers".into(), topics, ..Default::default() };
        loop {
            let coordinator = cluster.coordinator(CoordinatorKind::Group, "readers").await.unwrap();
            let code =
                coordinator.call_at_most(&request, 9).await.unwrap().topics[0].partitions[0].error_code;
            match client::Error::check(code, None) {
                Err(error) if error.is_retriable() => {}
                outcome => break outcome.unwrap(),
            }
        }
    });
    assert_eq!(site.values("t", ""), ["last", "aborted", "kept"]);
    wait_until(|| site.values("t", "committed=true") == ["last", "kept"]);
    assert_eq!(site.values("t", "committed=true&from=beginning"), ["kept", "last"]);
    assert!(dump_name().contains("t.dump") && dump().text.lines().count() == 2);
    let marks: Vec<_> =
        site.read("t", "").0.iter().map(|message| message["transaction"].to_string()).collect();
    assert_eq!(marks, ["null", r#""aborted""#, "null"]);
    assert_eq!(site.get("/topics/t/partitions/0/messages/2").json["transaction"], "aborted");
    assert_eq!(site.count("t", "format=count")["count"], 2);
    for format in ["csv", "ndjson"] {
        assert!(!site.get(&format!("/topics/t/messages?format={format}")).text.contains("aborted"));
    }
    refused(&site.get("/topics/t/partitions/0/messages/1"), 404, "no message");

    let json = |part: &Value| serde_json::from_str::<Value>(part["text"].as_str().unwrap()).unwrap();
    let commit = &site.read("__consumer_offsets", "key=OffsetCommit&field=data.offset&value=3").0[0];
    assert_eq!(json(&commit["key"])["data"]["group"], "readers");
    let state = &site.read("__transaction_state", "limit=1").0[0];
    assert_eq!(json(&state["key"])["data"]["transactionalId"], "writer");
    assert_eq!(json(&state["value"])["data"]["transactionTimeoutMs"], 60_000);
    let offsets = site.get("/metadata?path=/groups/readers/offsets/t").json;
    assert_eq!(offsets["items"][0]["value"], "3");
}

#[test]
fn reading_and_writing_need_the_callers_own_rights() {
    let site = Site::secured(&[]);
    site.create("t", 1);
    site.create("empty", 1);
    site.produce(Codec::None, [record("t", 0, "secret")]);
    let (ann, topic) = (site.web.user("ann"), |name| ResourcePattern::literal(ResourceType::Topic, name));
    let get = |path: &str| ann.get(&site.url(path));
    let post = |path: &str, body| ann.post(&site.url(path), &body);
    refused(&get("/topics/t/messages"), 403, "Describe on the topic t");
    site.allow("ann", AclOperation::Describe, topic("*"));
    wait_until(|| get("/topics/t/messages").text.contains("Read on the topic t"));
    for path in
        ["/t/messages?from=live", "/t/messages?format=csv", "/t/partitions/0/messages/0", "/empty/messages"]
    {
        refused(&get(&format!("/topics{path}")), 403, "Read on the topic");
    }
    refused(&post("/topics/t/messages", serde_json::json!({ "value": "a" })), 403, "Write on the topic t");
    site.allow("ann", AclOperation::Write, topic("empty"));
    let resend = || post("/topics/t/partitions/0/messages/0/resend", serde_json::json!({ "topic": "empty" }));
    refused(&resend(), 403, "Read on the topic t");
    site.allow("ann", AclOperation::Read, topic("t"));
    wait_until(|| get("/topics/t/messages").text.contains("secret"));
    assert_eq!(resend().status, 200);
    refused(&post("/topics/t/messages", serde_json::json!({ "value": "a" })), 403, "Write on the topic t");
}

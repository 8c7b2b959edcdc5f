//! Downloads and counts of all matches.

use std::panic::{AssertUnwindSafe, catch_unwind};

use client::{Codec, ProducerRecord};
use serde_json::{Value, json};

use super::{Site, record, refused};

#[test]
fn all_matches_are_exported_and_counted() {
    let site = Site::start();
    site.create("t", 3);
    let film = |id: i32| json!({"US Gross": -id, "offset": "=1", "is_round": id % 10 == 0}).to_string();
    site.produce(Codec::Lz4, (0..2400).map(|id| record("t", id % 2, film(id))));
    site.produce(Codec::None, [record("t", 2, *b"{\"city\":\"\xb1\xb1\xbe\xa9\"}")]);
    let get = |query: &str| site.get(&format!("/topics/t/messages?{query}"));
    let lines =
        |query: &str| get(query).text.lines().map(|line| line.parse().unwrap()).collect::<Vec<Value>>();

    assert_eq!(lines("format=ndjson").len(), 50);
    assert_eq!(get("format=csv").headers["barnabas-limited-to"], "50");
    let columns = "all=true&filter=is_round&columns=_value%5B%22US%20Gross%22%5D%0Aoffset%0Anone";
    let csv = get(&format!("format=csv&{columns}")).text;
    assert!(
        csv.starts_with("\u{feff}partition,offset,timestamp,key,US Gross,value.offset,none\r\n"),
        "{csv}"
    );
    assert!(csv.ends_with(",,-2390,'=1,\r\n") && csv.lines().count() == 241, "{csv}");
    assert_eq!(lines(&format!("format=ndjson&{columns}"))[1]["US Gross"], -10);
    let dump = lines("format=dump&from=end");
    assert_eq!(dump.len(), 2401);
    assert!(dump.is_sorted_by_key(|line| (line["partition"].as_i64(), line["offset"].as_i64())));

    let count = |query: &str| site.count("t", &format!("format=count&{query}"));
    assert_eq!(count("filter=is_round&offset=600")["count"], 120);
    assert_eq!(count("filter=is_round==DE")["missing_fields"], json!(["DE"]));
    let groups = [("false", 2160), ("true", 240), ("null", 1)]
        .map(|(value, count)| json!({"value": value, "count": count}));
    assert_eq!(count("group_by=is_round")["groups"], json!(groups));

    assert_eq!(site.values("t", "encoding=gbk&search=%E5%8C%97"), [r#"{"city":"北京"}"#]);
    assert_eq!(site.get("/topics/t/partitions/2/messages/0?encoding=gbk").json["value"]["format"], "json");
    for (query, text) in [
        ("format=dump&limit=5", "no `limit`"),
        ("format=dump&columns=a", "`columns` needs"),
        ("group_by=a", "`group_by` needs"),
        ("encoding=gkb", "not an encoding"),
    ] {
        refused(&get(query), 400, text);
    }
}

#[test]
fn csv_keeps_numbers_and_json_and_names_problems() {
    let site = Site::start();
    site.create("t", 1);
    site.produce(Codec::None, ["-5", "[\n 1\n]", "\0\0\0\0\x01x"].map(|value| record("t", 0, value)));
    let csv = site.get("/topics/t/messages?format=csv&all=true").text;
    for part in [",-5,", ",[1],", "no schema registry"] {
        assert!(csv.contains(part), "{csv}");
    }
    assert_eq!(site.get("/topics/t/messages?format=dump").text.lines().count(), 3);
    // The test client panics at a broken transfer.
    let download = AssertUnwindSafe(|| site.get("/topics/t/messages?format=csv&all=true&columns=a"));
    assert!(catch_unwind(download).is_err());
}

#[test]
fn a_count_groups_by_several_fields_and_by_time() {
    let site = Site::start();
    site.create("t", 1);
    let start = 1_700_000_040_000_i64;
    let order = |(seconds, region): (i64, &str)| ProducerRecord {
        timestamp: Some(start + seconds * 1000),
        ..record("t", 0, json!({ "region": region }).to_string())
    };
    site.produce(Codec::None, [(61, "eu"), (0, "eu"), (59, "us"), (1, "us")].map(order));
    let groups = [(0, r#"["us",0]"#, 2), (0, r#"["eu",0]"#, 1), (60_000, r#"["eu",0]"#, 1)]
        .map(|(ms, value, count)| json!({"timestamp": start + ms, "value": value, "count": count}));
    assert_eq!(
        site.count("t", "format=count&bucket_ms=60000&group_by=region%0A_partition")["groups"],
        json!(groups)
    );
    refused(&site.get("/topics/t/messages?format=count&bucket_ms=1&time_zone=No/Where"), 400, "not known");
}

#[test]
fn searches_counts_and_files_tell_of_undecoded_records_alike() {
    let site = Site::start();
    site.create("t", 1);
    let value = |n| if n % 3 == 1 { "\0\0\0\0\x01x" } else { r#"{"a":1}"# };
    site.produce(Codec::None, (0..30).map(|n| record("t", 0, value(n))));
    let searched = site.read("t", "filter=a&from=beginning").1;
    for told in [
        searched,
        site.count("t", "filter=a&format=count"),
        site.count("t", "filter=a&format=csv&all=true&check=true"),
    ] {
        assert_eq!([&told["undecoded"], &told["first_undecoded"]["offset"]], [10, 1], "{told}");
        assert!(told["first_undecoded"]["reason"].as_str().unwrap().contains("no schema registry"));
    }
    // Pages read ahead, and must not count a record twice.
    let mut cursor = String::new();
    let mut undecoded = 0;
    while cursor != "0:0" {
        let end = site.read("t", &format!("filter=a&limit=3&cursor={cursor}")).1;
        undecoded += end["undecoded"].as_u64().unwrap();
        cursor = end["cursor"].as_str().unwrap().to_owned();
    }
    assert_eq!(undecoded, 10);
    assert_eq!(site.read("t", "").1["undecoded"], 0);
    let file = site.get("/topics/t/messages?filter=a&format=ndjson&all=true&allow_undecoded=true");
    assert_eq!(file.text.lines().count(), 20);
}

#[test]
fn a_filtered_dump_keeps_the_tombstones_of_its_keys() {
    let site = Site::start();
    site.create("t", 1);
    let keyed = |(key, value): (&'static str, Option<&'static str>)| ProducerRecord {
        key: Some(key.into()),
        value: value.map(Into::into),
        ..record("t", 0, "")
    };
    site.produce(Codec::None, [("1", Some("tea")), ("2", Some("milk")), ("2", None), ("1", None)].map(keyed));
    let dump = site.get("/topics/t/messages?format=dump&value=tea").text;
    let offsets: Vec<Value> =
        dump.lines().map(|line| line.parse::<Value>().unwrap()["offset"].clone()).collect();
    assert_eq!(offsets, [0, 3]);
}

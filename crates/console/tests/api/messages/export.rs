//! Downloads and counts of all matches.

use std::panic::{AssertUnwindSafe, catch_unwind};

use client::Codec;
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

    let count = |query: &str| lines(&format!("format=count&{query}")).into_iter().nth_back(1).unwrap();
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

//! Seeded property tests and fuzz tests of this crate's parsers and rules.

use std::time::{Duration, Instant};

use aws_lc_rs::hmac;
use axum::http::{HeaderMap, HeaderValue};
use base64::prelude::{BASE64_STANDARD, Engine};
use connect_api::{Data, Health, Loss, Record, SinkConnector, SourceConnector};
use percent_encoding::percent_decode_str;
use platform::Random;
use serde_json::{Value as Json, json};

use crate::long_numbers;
use crate::poll::paging::{MODES, Paging};
use crate::poll::ties::Ties;
use crate::poll::{HttpSource, values};
use crate::search::ElasticsearchSink;
use crate::search::action::Action;
use crate::search::answer::{Outcome, blames_an_action, outcomes};
use crate::search::replays::Replays;
use crate::search::settings::Settings;
use crate::template::{Place, Template};
use crate::tests::{at, config};
use crate::transport::{Backoff, Retry, Statuses, parse_headers, retry_after};
use crate::webhook::WebhookSource;
use crate::webhook::check::Check;
use testkit::fuzzing::{STRANGE, each_seed, mutate, pick, random_bytes};

fn text(random: &mut Random) -> String {
    let pieces = [
        "a", ".", "/", "?", "#", "&", "=", "%2e", "+", " ", "\r\n", "\"", "\\", "${x}", "é", "😀", "\0", "@",
    ];
    (0..=random.below(4)).map(|_| *pick(&pieces, random)).collect()
}

fn any_json(depth: u64, random: &mut Random) -> Json {
    match random.below(if depth == 0 { 5 } else { 8 }) {
        0 => Json::Null,
        1 => random.one_in(2).into(),
        2 => (random.next_u64() as i64 >> random.below(64)).into(),
        3 => f64::from_bits(random.next_u64()).into(),
        4 => text(random).into(),
        5 => (0..random.below(4)).map(|_| any_json(depth - 1, random)).collect(),
        _ => {
            Json::Object((0..random.below(4)).map(|_| (text(random), any_json(depth - 1, random))).collect())
        }
    }
}

fn mutated(text: &str, random: &mut Random) -> String {
    String::from_utf8_lossy(&mutate(text.as_bytes(), random)).into_owned()
}

#[test]
fn a_value_stays_one_piece_of_text_in_every_place() {
    let (url, _) = Template::of_url("url", "http://localhost/a/${x}/b?c=${x}&d=1").unwrap();
    let decoded = |text: &str| percent_decode_str(text).decode_utf8().unwrap().into_owned();
    each_seed(500, |random| {
        let value = text(random);
        let value_of = |_: &str| Ok(value.clone());
        match url.fill_url(value_of) {
            Ok(url) => {
                assert_eq!(url.path_segments().unwrap().map(decoded).collect::<Vec<_>>(), ["a", &value, "b"]);
                assert_eq!(
                    url.query_pairs().map(|pair| pair.1.into_owned()).collect::<Vec<_>>(),
                    [&value, "1"]
                );
            }
            Err(_) => assert!(value == "." || value == ".."),
        }
        let header = Template::new("${x}", Place::Header).fill(value_of).unwrap();
        assert_eq!(decoded(HeaderValue::try_from(header).unwrap().to_str().unwrap()), value);
        let body = Template::new(r#"{"a":"${x}"}"#, Place::Json).fill(value_of).unwrap();
        assert_eq!(serde_json::from_str::<Json>(&body).unwrap(), json!({"a": value}));
    });
}

#[test]
fn changed_settings_and_headers_cause_no_panic() {
    let now = "2026-01-01T00:00:00Z".parse().unwrap();
    let date = "Thu, 01 Jan 2026 00:00:07 GMT";
    assert_eq!([date, "7"].map(|text| retry_after(text, now)), [Some(Duration::from_secs(7)); 2]);
    let statuses = Statuses::parse("404, 408-409,500-").unwrap();
    assert_eq!(
        (400..=501).filter(|it| statuses.contains(*it)).collect::<Vec<_>>(),
        [404, 408, 409, 500, 501]
    );
    each_seed(500, |random| {
        for text in [mutated(date, random), pick(STRANGE, random).to_string()] {
            assert!(retry_after(&text, now) <= Some(Duration::from_secs(3600)));
        }
        let _ = Statuses::parse(&mutated("404,408-409,500-", random));
        for (_, value) in parse_headers("headers", &mutated("A:b|C: ${key}", random), "|").unwrap_or_default()
        {
            assert!(!value.contains(['\r', '\n']));
        }
        if let Ok((template, server)) =
            Template::of_url("url", &mutated("http://a:b@localhost:1/${x}?a=${y}", random))
        {
            let value = text(random);
            assert!(
                template
                    .fill_url(|_| Ok(value.clone()))
                    .ok()
                    .is_none_or(|url| url.origin() == server.origin())
            );
        }
    });
}

#[test]
fn backoffs_grow_within_their_limits_and_the_retries_end() {
    each_seed(20, |random| {
        let retries = random.below(70);
        let keys = [("connection.url", "localhost"), ("max.retries", &retries.to_string())];
        let mut retry = Retry::new(&config(&ElasticsearchSink::config_def(), &keys), Backoff::Doubling);
        for failure in 0..retries {
            let limit = Duration::from_millis(60_000.min(100 << failure.min(20)));
            assert!((limit / 2..=limit).contains(&retry.after_failure(None).unwrap()));
        }
        assert_eq!(retry.after_failure(None), None);
    });
}

#[test]
fn every_json_object_comes_back_from_the_lines_of_its_action() {
    let settings =
        Settings::new(&config(&ElasticsearchSink::config_def(), &[("connection.url", "localhost")]));
    each_seed(300, |random| {
        let (key, document) = (text(random), json!({"a": any_json(3, random)}));
        let record = at(
            3,
            Record::new("t".into(), Data::schemaless(values::without_schema(&document))).with_key(&*key),
        );
        let mut action = Action::new(&settings, &record).unwrap().unwrap();
        action.write_lines(&settings, &Json::Null).unwrap();
        let lines = String::from_utf8(action.lines).unwrap();
        let head =
            json!({"index": {"_index": "t", "_id": key, "version_type": "external_gte", "version": 3}});
        assert_eq!(lines.lines().map(|line| line.parse().unwrap()).collect::<Vec<Json>>(), [head, document]);
    });
}

#[test]
fn an_inferred_schema_fits_its_value() {
    let data = values::with_schema(
        &json!({"a": [{"b": 1}, {"c": null}, {"b": 1.5}], "d": u64::MAX}),
        &Health::default(),
    )
    .unwrap();
    assert_eq!(
        data.value.to_string(),
        "Struct{a=[Struct{b=1.0}, Struct{}, Struct{b=1.5}],d=18446744073709551615}"
    );
    each_seed(500, |random| {
        let data = values::with_schema(&json!({"a": any_json(3, random)}), &Health::default()).unwrap();
        match data.schema {
            Some(_) => data.value.as_struct().unwrap().validate().unwrap(),
            None => assert!(data.value.as_map().is_some()),
        }
    });
}

#[test]
fn a_bulk_answer_has_an_outcome_for_each_action_or_none() {
    let item = |status: u16, kind: &str, reason: &str| json!({"index": {"status": status, "error": {"type": kind, "reason": reason}}});
    let items = [
        json!({"delete": {"status": 404}}),
        item(
            409,
            "version_conflict_engine_exception",
            "[current version [1]]: version conflict, current version [9] is higher",
        ),
        item(429, "a", "b"),
        item(400, "mapper_parsing_exception", "b"),
        item(400, "illegal_argument_exception", "no write index is defined"),
    ];
    let body = json!({"items": items}).to_string();
    let found = outcomes(body.as_bytes(), 5).unwrap();
    assert!(matches!(
        found[..],
        [
            Outcome::Done,
            Outcome::Conflict(Some(9)),
            Outcome::Busy(_),
            Outcome::Malformed(_),
            Outcome::Failed(_)
        ]
    ));
    each_seed(500, |random| {
        let (body, count) = (mutate(body.as_bytes(), random), 4 + random.below(3) as usize);
        assert!(outcomes(&body, count).is_none_or(|found| found.len() == count) && !blames_an_action(&body));
    });
}

/// The index has, for each key, the offset of its last record. In a new topic those offsets are beyond the end.
#[test]
fn only_conflicts_of_another_topic_stay_unexplained() {
    each_seed(200, |random| {
        let keys: Vec<i64> = (0..=random.below(30)).map(|_| random.below(5) as i64).collect();
        let (shift, now, mut replays) = (*pick(&[0, 100], random), Instant::now(), Replays::default());
        let log: Vec<_> = (0..)
            .zip(&keys)
            .map(|(offset, key)| at(offset, Record::new("t".into(), 0).with_key(*key)))
            .collect();
        for records in log.chunks(1 + random.below(6) as usize) {
            for record in records {
                let key = record.record.key.value.as_i64();
                let version = keys.iter().rposition(|other| Some(*other) == key).unwrap() as i64 + shift;
                if version != record.origin.offset {
                    replays.note_conflict(record, "t", version, now);
                }
            }
            replays.note_records(records, now);
        }
        assert!(replays.unexplained(now).is_none());
        assert_eq!(replays.unexplained(now + Duration::from_secs(11)).is_some(), shift > 0);
    });
}

fn paging(mode: &str) -> Paging {
    let keys = [
        ("url", "http://localhost/${offset}"),
        ("http.offset.mode", mode),
        ("http.initial.offset", "0"),
        ("http.response.data.json.pointer", "/items"),
        ("http.offset.json.pointer", "/after"),
        ("http.next.page.json.pointer", "/next"),
    ];
    Paging::new(&config(&HttpSource::config_def(), &keys)).unwrap()
}

/// The list grows. A crash keeps the records up to any one, and the place after that one.
#[test]
fn paging_loses_no_record_and_repeats_only_after_a_crash() {
    each_seed(60, |random| {
        let (paging, crashes) = (paging(pick::<&str>(MODES, random)), random.one_in(2));
        let (mut stored, mut length, mut written) = (None, 0, Vec::new());
        for round in 0..60 {
            length += if round < 30 { random.below(4) } else { 0 };
            let place = paging.resume(stored.as_ref()).unwrap();
            let first: u64 = place.requested().parse().unwrap();
            let items: Vec<_> =
                (first..length.min(first + 4)).map(|number| json!({"after": number + 1})).collect();
            let page = paging
                .page(
                    &place,
                    json!({"items": items, "next": (first + 4 < length).then_some(first + 4)}),
                    &mut Ties::default(),
                )
                .unwrap();
            let kept = if crashes && round < 30 { random.below(6) as usize } else { 4 };
            let is_whole = kept >= page.records.len();
            for (item, place) in page.records.into_iter().take(kept) {
                written.push(item["after"].as_u64().unwrap());
                stored = Some(place.stored());
            }
            stored = if is_whole { Some(page.next.stored()) } else { stored };
        }
        let mut seen = std::collections::BTreeSet::new();
        written.retain(|number| !crashes || seen.insert(*number));
        assert_eq!(written, (1..=length).collect::<Vec<_>>());
    });
}

#[test]
fn a_long_cursor_is_not_copied_without_limit() {
    let paging = paging("CURSOR_PAGINATION");
    let place = paging
        .page(&paging.resume(None).unwrap(), json!({"next": "a".repeat(8000)}), &mut Ties::default())
        .unwrap()
        .next;
    assert!(paging.page(&place, json!({"items": vec![0; 100]}), &mut Ties::default()).is_ok());
    assert!(paging.page(&place, json!({"items": vec![0; 20_000]}), &mut Ties::default()).is_err());
}

#[test]
fn any_answer_gives_a_page_or_an_error() {
    let modes: Vec<_> = MODES.iter().map(|mode| paging(mode)).collect();
    each_seed(500, |random| {
        let paging = pick(&modes, random);
        let items = json!([{"after": any_json(0, random)}, any_json(1, random)]);
        let answer = json!({"items": if random.one_in(3) { any_json(2, random) } else { items }, "next": any_json(1, random)});
        if let Ok(page) = paging.page(&paging.resume(None).unwrap(), answer, &mut Ties::default()) {
            assert_eq!(paging.resume(Some(&page.next.stored())).unwrap(), page.next);
        }
    });
}

#[test]
fn only_the_right_proof_is_accepted() {
    let check = |kind| {
        let keys = [
            ("topic", "t"),
            ("webhook.port", "1"),
            ("webhook.secret", "s3cret"),
            ("webhook.auth.type", kind),
        ];
        Check::new(&config(&WebhookSource::config_def(), &keys)).unwrap().unwrap()
    };
    let (token, signed, key) = (check("token"), check("hmac"), hmac::Key::new(hmac::HMAC_SHA256, b"s3cret"));
    let accepts = |check: &Check, proof: &str, body: &[u8]| {
        let headers =
            HeaderMap::from_iter(HeaderValue::try_from(proof).map(|proof| (check.header.clone(), proof)));
        check.accepts(&headers, body)
    };
    each_seed(300, |random| {
        let body = random_bytes(40, random);
        let (signature, other) = (hmac::sign(&key, &body), mutate(&body, random));
        let digits: String = signature.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
        for proof in [format!("sha256={digits}"), BASE64_STANDARD.encode(signature)] {
            assert!(accepts(&signed, &proof, &body));
            assert_eq!(accepts(&signed, &proof, &other), other == body);
        }
        let proof = mutated(&digits, random);
        assert_eq!(accepts(&signed, &proof, &body), proof.eq_ignore_ascii_case(&digits));
        let proof = mutated("s3cret", random);
        assert_eq!(accepts(&token, &format!("Bearer {proof}"), &body), proof == "s3cret");
    });
}

#[test]
fn long_numbers_keep_their_digits_and_all_else_is_parsed_as_usual() {
    each_seed(500, |random| {
        let long = format!("-1{:020}{}7", random.next_u64(), pick(&["", "."], random));
        let text = format!(r#"{{"a":[{},{long}],"\"{long}":{long}}}"#, any_json(2, random));
        let json = long_numbers::parse(text.as_bytes()).unwrap();
        assert_eq!(long_numbers::to_text(&json), text);
        assert_eq!(values::without_schema(&json["a"][1]).to_string(), long);
        let health = Health::default();
        let is_exact = values::with_schema(&json, &health).is_ok();
        health.accept_losses([Loss::Rounding].into_iter().collect());
        let value = values::with_schema(&json, &health).unwrap().value;
        assert!(value.as_struct().is_none_or(|fields| fields.validate().is_ok()));
        assert_eq!(value.to_string().matches(&long).count() == 3, is_exact);
        let damaged = mutate(text.as_bytes(), random);
        assert_eq!(
            long_numbers::parse(&damaged).ok().as_ref().map(long_numbers::to_rounded_text),
            serde_json::from_slice::<Json>(&damaged).ok().as_ref().map(Json::to_string)
        );
    });
    values::with_schema(&long_numbers::parse(b"0.10000000000000001").unwrap(), &Health::default()).unwrap();
}

#[test]
fn records_with_equal_offsets_are_read_once_unless_they_fill_a_page() {
    each_seed(200, |random| {
        let sizes: Vec<_> = (0..random.below(9)).map(|_| *pick(&[1, 1, 1, 2, 3, 4, 5], random)).collect();
        let times = (1u64..).zip(&sizes).flat_map(|(time, size)| std::iter::repeat_n(time, *size));
        let all: Vec<Json> = times.enumerate().map(|(id, time)| json!({"id": id, "after": time})).collect();
        let paging = paging("CHAINING");
        let mut ties = Ties::new("after=&version=2&limit=4");
        let mut place = paging.resume(None).unwrap();
        let mut written = Vec::new();
        for _ in 0..20 {
            let after = place.requested().parse().ok();
            let items: Vec<_> = all.iter().filter(|item| item["after"].as_u64() > after).take(4).collect();
            let page = paging.page(&place, json!({"items": items}), &mut ties).unwrap();
            written.extend(page.records.into_iter().map(|(item, _)| item));
            place = paging.resume(Some(&page.next.stored())).unwrap();
        }
        assert_eq!(written == all, sizes.iter().all(|size| *size <= 4));
        assert_eq!(ties.has_reached_limit(), sizes.iter().any(|size| *size >= 4));
    });
}

#[test]
fn unique_offsets_are_stored_as_they_are_and_changed_records_are_not_repeated() {
    let paging = paging("CHAINING");
    let mut ties = Ties::default();
    let mut place = paging.resume(None).unwrap();
    let mut written = Vec::new();
    for round in 0..6 {
        let after: u64 = place.requested().parse().unwrap();
        let items: Vec<_> = (after + 1..=6).take(3).map(|id| json!({"after": id, "views": round})).collect();
        let page = paging.page(&place, json!({"items": items}), &mut ties).unwrap();
        written.extend(page.records.iter().map(|(item, _)| item["after"].to_string()));
        place = page.next;
        let mut shown = place.stored().to_json();
        shown.retain(|name, _| !name.starts_with("barnabas."));
        assert_eq!(Json::Object(shown), json!({"offset": written.last()}));
    }
    assert_eq!(written.concat(), "123456");
}

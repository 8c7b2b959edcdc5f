//! Date patterns, regular expressions and replacements: random ones that Java has answered, and laws that hold for all.

use connect_api::java::DAY_MS;
use serde_json::Value as Json;

use super::notation::text;
use crate::dates::DateFormat;
use crate::routing::Router;
use testkit::fuzzing::{each_seed, pick};

const NOW_MS: i64 = 1_700_000_000_000;

#[test]
fn patterns_give_what_they_give_in_java() {
    let mut differences = Vec::new();
    for line in include_str!("../../testdata/patterns.jsonl").lines() {
        let case: Vec<Json> = serde_json::from_str(line).unwrap();
        let format = || DateFormat::at(text(&case[1]), NOW_MS).ok();
        let ours: Json = match text(&case[0]) {
            "format" => format().map(|format| format.format(case[2].as_i64().unwrap())).into(),
            "parse" => format().and_then(|format| format.parse(text(&case[2]))).into(),
            _ => {
                let routed = Router::new(text(&case[1]), text(&case[2]))
                    .and_then(|mut router| router.route(text(&case[3])));
                routed.map_or(false.into(), |topic| (*topic).into())
            }
        };
        // Java's null for a route means that the topic stays.
        let java = if case[0] == "route" && case[4].is_null() { &case[3] } else { &case[case.len() - 1] };
        // Java reads these microseconds as milliseconds.
        let is_corrected = line.contains("61.123456");
        if (ours != *java) != is_corrected {
            differences.push(format!("{line}: ours is {ours}"));
        }
    }
    assert!(differences.is_empty(), "{} differences:\n{}", differences.len(), differences.join("\n"));
}

#[test]
fn a_pattern_that_has_every_field_reads_what_it_writes() {
    let dates =
        ["yyyy-MM-dd", "yyyyMMdd", "d MMMM y", "yyyy DDD", "YYYY-'W'ww-u", "EEE W MMM yyyy", "F EEEE M/y G"];
    let times = ["HH:mm:ss.SSSXXX", "kkmmssSSS Z", "h 'o''clock' a m s S z", "a K:m:s,S zzzz"];
    each_seed(2000, |random| {
        let pattern = format!("{} {}", pick(&dates, random), pick(&times, random));
        // From 1584 to about 9900.
        let time = random.below(8300 * 365 * DAY_MS as u64) as i64 - 386 * 365 * DAY_MS;
        let format = DateFormat::at(&pattern, NOW_MS).unwrap();
        assert_eq!(format.parse(&format.format(time)), Some(time), "{pattern}");
    });
}

#[test]
fn a_quoted_pattern_matches_itself_and_an_escaped_replacement_is_literal() {
    each_seed(200, |random| {
        let mut word = || {
            (0..=random.below(8))
                .map(|_| *pick(&["a", "1", "$", "\\", "{", ".", "(", "*", "é", "[", "-"], random))
                .collect()
        };
        let (topic, wanted): (String, String) = (word(), word());
        let replacement = wanted.replace('\\', r"\\").replace('$', r"\$") + "${all}";
        let routed =
            Router::new(&format!(r"(?<all>\Q{topic}\E)"), &replacement).unwrap().route(&topic).unwrap();
        assert_eq!(*routed, wanted + &topic);
    });
}

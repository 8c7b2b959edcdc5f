//! No config, pattern or record makes a transform panic.

use connect_api::BigDecimal;

use super::java::{Fixture, config_of, start};
use super::losses::plain_json;
use super::notation::text;
use super::{catalog, transform, with_payload};
use crate::dates::DateFormat;
use testkit::fuzzing::{STRANGE, each_seed, mutate, pick};

fn damaged(text: &str, random: &mut platform::Random) -> String {
    String::from_utf8_lossy(&mutate(text.as_bytes(), random)).into_owned()
}

#[test]
fn damaged_configs_on_any_record() {
    let (fixture, plugins) = (Fixture::read(), catalog());
    let records: Vec<_> = fixture.sets.values().flatten().collect();
    each_seed(1000, |random| {
        let case = pick(&fixture.cases, random);
        let mut config = config_of(case);
        for value in config.values_mut() {
            match random.below(6) {
                0 => *value = pick(STRANGE, random).to_string(),
                1 | 2 => *value = damaged(value, random),
                _ => {}
            }
        }
        let Ok(mut run) = start(plugins.find_any(text(&case["class"])).unwrap(), &config) else { return };
        for (record, origin) in
            [pick(&fixture.sets[text(&case["on"])], random), *pick(records.as_slice(), random)]
        {
            let _ = run(record.clone(), origin.as_ref());
        }
    });
}

#[test]
fn any_date_pattern_on_any_time_and_text() {
    let pieces: Vec<&str> =
        "G y yy YY M MMM w W D d F E u a H k K h m s S z Z X XXX ' '' - é".split(' ').collect();
    each_seed(3000, |random| {
        let pattern: String = (0..random.below(8)).map(|_| *pick(&pieces, random)).collect();
        let format =
            if random.one_in(3) { DateFormat::of_java_time(&pattern) } else { DateFormat::at(&pattern, 0) };
        let Ok(format) = format else { return };
        let any = random.next_u64() as i64 >> random.below(40);
        let written = format.format(*pick(&[i64::MIN, i64::MAX, any, any], random));
        let numbers: Vec<&str> = (0..8).map(|_| *pick(STRANGE, random)).collect();
        for text in [damaged(&written, random), written, numbers.join("-"), numbers.join(" ")] {
            let _ = format.parse(&text);
        }
    });
}

#[test]
fn a_strict_pattern_reads_what_it_writes() {
    let format = DateFormat::of_java_time("uuuu-MM-dd'T'hh:mm:ss.SSS a XXX").unwrap();
    each_seed(500, |random| {
        let time = random.below(1 << 46) as i64 - (1 << 43);
        assert_eq!(format.parse(&format.format(time)), Some(time));
    });
}

#[test]
fn an_expanded_payload_fits_its_schema_and_keeps_its_numbers() {
    let event = &Fixture::read().sets["payloads"][0].0;
    let parts = [
        "1",
        "5000000000",
        "1.5",
        "9007199254740993",
        "0.12345678901234567890123",
        "null",
        "\"s\"",
        "[]",
        "{}",
        "[_,_]",
        "[_,_,_]",
        r#"{"a":_}"#,
        r#"{"a":_,"b":_}"#,
    ];
    let mut router = transform(
        "EventRouter",
        &[("table.expand.json.payload", "true"), ("table.json.payload.null.behavior", "optional_bytes")],
    );
    let mut json = plain_json();
    let numbers = |text: &str| {
        let words = text.split([',', ':', '[', ']', '}']);
        let mut numbers: Vec<BigDecimal> = words.filter_map(|word| word.parse().ok()).collect();
        numbers.sort();
        numbers
    };
    each_seed(1000, |random| {
        let grow = |json: String, _| json.replacen('_', pick::<&str>(&parts, random), 1);
        let payload = (0..12).fold(r#"[{"a":_},{"a":_}]"#.to_owned(), grow).replace('_', "1");
        let mut record = with_payload(event, &payload);
        let _ = router.apply(&mut record, None).unwrap();
        let written = json.to_json(&record.value).expect(&payload).unwrap();
        assert_eq!(numbers(str::from_utf8(written).unwrap()), numbers(&payload));
        record.value.schema.unwrap().validate(&record.value.value).expect(&payload);
    });
}

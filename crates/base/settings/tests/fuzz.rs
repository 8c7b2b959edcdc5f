//! Fuzzes the parsing of config values. A mutated value must be either accepted, or rejected with a message that names
//! the config. Formatting an accepted value and parsing it again must give the same value.

use settings::definition::{Check, NULL, string};
use settings::{Definition, Kind, did_you_mean};
use testkit::fuzzing::{STRANGE, each_seed, mutate_text, peak_of, pick};

const CHECKS: &[(Kind, Check)] = &[
    (Kind::Boolean, Check::Any),
    (Kind::String, Check::Any),
    (Kind::Int, Check::AtLeast(-1)),
    (Kind::Short, Check::Between(-1, 9)),
    (Kind::Long, Check::AtLeast(0)),
    (Kind::Double, Check::BetweenDoubles("0.0", "1.0")),
    (Kind::Double, Check::Any),
    (Kind::String, Check::OneOf(&["none", "gzip"])),
    (Kind::String, Check::OneOfIgnoringCase(&["SSL", "PLAINTEXT"])),
    (Kind::List, Check::Items(&["delete", "compact"], true)),
    (Kind::List, Check::Items(&[], false)),
    (Kind::String, Check::NonEmpty),
    (Kind::Int, Check::GzipLevel),
    (Kind::List, Check::ThrottledReplicas),
    (Kind::List, Check::QuorumVoters),
    (Kind::List, Check::BootstrapServers),
    (Kind::String, Check::AutoOffsetReset),
    (Kind::String, Check::AutoOffsetResetOrNone),
    (Kind::String, Check::Either("classic", "consumer")),
    (Kind::Class, Check::Any),
    (Kind::Password, Check::Any),
];

const VALUES: &[&str] = &[
    "true",
    "-1",
    "9",
    "9223372036854775807",
    "0.25",
    "1e300",
    "NaN",
    "gzip",
    "Plaintext",
    "compact, delete",
    "0:1,1:2",
    "1@[::1]:9093,2@host:9093",
    "host:9092,PLAINTEXT://other:9092",
    "by_duration:P1DT2H3M4.5S",
    "consumer",
    "org.example.Class",
];

#[test]
fn damaged_values_are_refused_or_keep_their_text() {
    each_seed(200, |random| {
        let sample: &str = pick::<&str>(VALUES, random);
        let typed = mutate_text(sample, STRANGE, random);
        let typed = String::from_utf8_lossy(&typed);
        for (kind, check) in CHECKS {
            let definition = Definition { kind: *kind, check: *check, ..string("a.name", NULL) };
            let (parsed, peak) = peak_of(|| definition.parse(&typed));
            assert!(peak <= 100 * typed.len() + 4096, "{peak} bytes");
            match parsed {
                Ok(value) => {
                    let text = value.text();
                    let again = definition.parse(&text).map(|value| value.text());
                    assert_eq!(again.as_ref(), Ok(&text), "{kind:?} {check:?} {typed:?}");
                }
                Err(error) => assert!(error.to_string().contains("a.name"), "{error}"),
            }
        }
    });
}

#[test]
fn names_with_a_missing_letter_get_a_suggestion() {
    const NAMES: &[&str] = &["listeners", "log.dirs", "num.partitions", "security.protocol"];
    each_seed(50, |random| {
        let name = *pick(NAMES, random);
        let at = usize::try_from(random.below(name.len() as u64)).unwrap();
        let typed = format!("{}{}", &name[..at], &name[at + 1..]);
        assert_eq!(did_you_mean(&typed, NAMES.iter().copied()), Some(name), "{typed}");
        assert_eq!(did_you_mean(&typed.repeat(10_000), NAMES.iter().copied()), None);
    });
}

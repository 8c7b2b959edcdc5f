//! Seeded property tests and fuzz tests of this crate's parsers.

use std::io::Read;

use connect_api::Health;
use connect_api::testing::properties;
use platform::Random;

use crate::datagen::plan::Plan;
use crate::datagen::quickstart;
use crate::encoding::{self, Decoder};
use crate::lines::{Line, Lines};
use crate::syslog::frames::{Frames, MESSAGE_BYTES_MAX};
use crate::syslog::listener::Received;
use crate::syslog::{cef, message};
use testkit::fuzzing::{each_seed, mutate, mutate_text, pick};

const CHARACTERS: [char; 9] = ['a', ' ', '=', '|', '\\', 'é', '\u{a0d}', '中', '😀'];

fn text(size_max: u64, random: &mut Random) -> String {
    (0..random.below(size_max + 1)).map(|_| *pick(&CHARACTERS, random)).collect()
}

/// Gives the bytes in small pieces, and often none.
struct Trickle<'a>(&'a [u8], &'a mut Random);

impl Read for Trickle<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        self.0.read(&mut buffer[..self.1.below(9) as usize])
    }
}

fn lines_of(bytes: &[u8], encoding: &str, position: u64, bytes_max: usize, random: &mut Random) -> Vec<Line> {
    let config =
        encoding::file_keys().parse(&properties(&[("encoding", encoding), ("encoding.errors", "replace")]));
    let decoder = Decoder::for_files(&config.unwrap(), &Health::default());
    let mut lines = Lines::new("text", &decoder, bytes, position, bytes_max);
    let mut found = Vec::new();
    let mut input = Trickle(&bytes[position as usize..], random);
    while !input.0.is_empty() {
        while let Some(line) = lines.next(&mut input).unwrap() {
            found.push(line);
        }
    }
    found.extend(lines.next_of_ended_text().unwrap());
    found
}

#[test]
fn lines_are_the_same_in_every_encoding_and_after_every_restart() {
    each_seed(200, |random| {
        let expected: Vec<String> =
            (0..=random.below(6)).map(|_| format!("xy{}", text(12, random))).collect();
        let whole: String =
            expected.iter().map(|line| format!("{line}{}", pick(&["\n", "\r\n", "\r"], random))).collect();
        let marked = format!("{}{whole}", pick(&["", "\u{feff}"], random));
        let (bytes, name): (Vec<u8>, _) = match random.below(4) {
            0 => (marked.into_bytes(), "UTF-8"),
            1 => (marked.encode_utf16().flat_map(u16::to_le_bytes).collect(), "UTF-16LE"),
            2 => (marked.encode_utf16().flat_map(u16::to_be_bytes).collect(), "UTF-16BE"),
            // Its characters have one, two or four bytes, and some of those bytes look like ASCII.
            _ => (encoding_rs::GB18030.encode(&whole).0.into(), "GB18030"),
        };
        let needs_name = name != "UTF-8" && encoding_rs::Encoding::for_bom(&bytes).is_none();
        let name = if needs_name || random.one_in(2) { name } else { "" };
        let bytes_max = *pick(&[8, 13, 1000], random);
        let lines = lines_of(&bytes, name, 0, bytes_max, random);
        let joined: String = lines
            .iter()
            .map(|line| format!("{}{}", line.text, if line.is_cut { "" } else { "\n" }))
            .collect();
        assert_eq!(Vec::from_iter(joined.lines()), expected);
        let from = random.below(lines.len() as u64) as usize;
        assert_eq!(lines_of(&bytes, name, lines[from].end, bytes_max, random), lines[from + 1..]);

        let damaged = mutate(&bytes, random);
        let damaged = if text::encoding_of(&damaged, None).is_ok() { damaged } else { bytes };
        assert_eq!(
            lines_of(&damaged, name, 0, bytes_max, random),
            lines_of(&damaged, name, 0, bytes_max, random)
        );
    });
}

fn frames_of(mut bytes: &[u8], random: &mut Random) -> Vec<Vec<u8>> {
    let (mut frames, mut found) = (Frames::default(), Vec::new());
    while !bytes.is_empty() {
        let size = bytes.len().min(*pick(&[1, 2, 7, 30_000], random));
        frames.buffer.extend_from_slice(bytes.split_off(..size).unwrap());
        found.extend(std::iter::from_fn(|| frames.next()).map(Vec::from));
        assert!(frames.buffer.len() <= MESSAGE_BYTES_MAX);
    }
    found
}

#[test]
fn frames_do_not_depend_on_the_packets() {
    each_seed(200, |random| {
        let (mut stream, mut expected) = (String::new(), Vec::new());
        for _ in 0..random.below(6) {
            let message =
                format!("{}{}\n", pick(&["<1>", "<2>\n", "2026 ", "12345678901 <"], random), text(9, random));
            if message.starts_with("<2>") {
                stream += &format!("{} ", message.len());
            }
            stream += &message;
            expected.push(message.into_bytes());
        }
        assert_eq!(frames_of(stream.as_bytes(), random), expected);
        let mut damaged = mutate(stream.as_bytes(), random);
        damaged.resize(damaged.len() + *pick(&[0, 0, 0, 70_000], random), b'x');
        assert_eq!(frames_of(&damaged, random), frames_of(&damaged, random));
    });
}

#[test]
fn an_escaped_event_is_read_back() {
    each_seed(300, |random| {
        let header: [String; 6] = std::array::from_fn(|_| text(5, random));
        let extension = Vec::from_iter((0..random.below(4)).map(|key| (format!("k{key}"), text(6, random))));
        let escape =
            |text: &str, special: &str| text.replace('\\', "\\\\").replace(special, &format!("\\{special}"));
        let pairs =
            Vec::from_iter(extension.iter().map(|(key, value)| format!("{key}={}", escape(value, "="))));
        let written = format!(
            "host CEF:0|{}|{}",
            header.each_ref().map(|field| escape(field, "|")).join("|"),
            pairs.join(" ")
        );
        assert_eq!(cef::parse(&written), Some(cef::Event { header, extension }), "{written}");
    });
}

#[test]
fn any_syslog_message_gives_a_valid_record_with_its_text() {
    let samples = [
        "<165>1 2026-10-11T22:14:15.003+02:00 web shop 71 ID4 [order@1 id=\"7\" note=\"a\\]b\"] paid",
        "<34>Feb 29 23:59:60 web cron[12]: started",
        "<13>Oct  1 02:14:15 2026 wall CEF:0|a|b|1|7|scan|5|src=10.0.0.1 msg=a b",
    ];
    let schema = message::schema();
    let decoder =
        Decoder::for_messages(&encoding::file_keys().parse(&properties(&[])).unwrap(), &Health::default());
    each_seed(500, |random| {
        let bytes = mutate(pick(&samples, random).as_bytes(), random);
        let text = decoder.decode(decoder.usual(), bytes.into(), String::new).unwrap();
        let received =
            Received { text: text.clone(), sender: [127, 0, 0, 1].into(), at_ms: 1_800_000_000_000 };
        let record = message::record(&"t".into(), &schema, received);
        let value = record.value.value.as_struct().unwrap();
        value.validate().unwrap();
        assert_eq!(value.get("rawMessage").unwrap().as_str(), Some(&*text));
    });
}

#[test]
fn a_schema_is_refused_or_gives_valid_records() {
    let strange = [
        "0",
        "-1",
        "9223372036854775807",
        "1e308",
        "null",
        "[]",
        "{}",
        "\"\"",
        "\"int\"",
        "\"double\"",
        "\"address\"",
    ];
    quickstart::ALL
        .iter()
        .for_each(|quickstart| assert!(Plan::of(quickstart.schema).is_ok(), "{}", quickstart.name));
    each_seed(500, |random| {
        let damaged = mutate_text(pick(&quickstart::ALL, random).schema, &strange, random);
        let Ok(plan) = Plan::of(&String::from_utf8_lossy(&damaged)) else { return };
        for iteration in [0, 7, i64::MAX] {
            plan.maker.make(iteration, random).as_struct().unwrap().validate().unwrap();
        }
    });
}

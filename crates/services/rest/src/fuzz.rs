//! Feeds random and changed input to the parsers of this crate.

use bytes::Bytes;
use platform::Random;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::formats::{Format, Part, write_data};
use crate::stream::position::Position;
use crate::v3::objects::Objects;
use testkit::fuzzing::{each_seed, mutate, pick, random_bytes};

fn text(random: &mut Random) -> String {
    (0..random.below(12))
        .map(|_| *pick(&["\"", "\\", "{", "}", " ", "\n", "a", "é", "\u{0}", "/"], random))
        .collect()
}

fn value(depth: u64, random: &mut Random) -> Value {
    match random.below(if depth == 0 { 3 } else { 5 }) {
        0 => json!(random.below(1000)),
        1 => json!(random.one_in(2)),
        2 => json!(text(random)),
        3 => (0..random.below(4)).map(|_| value(depth - 1, random)).collect(),
        _ => (0..random.below(4)).map(|_| (text(random), value(depth - 1, random))).collect(),
    }
}

/// Returns the objects of a body that arrives in random pieces, and whether it has ended well.
fn cut(mut body: &[u8], random: &mut Random) -> (Vec<Bytes>, bool) {
    let (mut objects, mut found) = (Objects::new(1 << 20), Vec::new());
    while !body.is_empty() {
        let piece;
        (piece, body) = body.split_at(body.len().min(random.below(20) as usize));
        objects.push(piece);
        loop {
            match objects.pop() {
                Ok(Some(object)) => found.push(object),
                Ok(None) => break,
                Err(_) => return (found, false),
            }
        }
    }
    (found, objects.finish().is_ok())
}

#[test]
fn objects_come_back_wherever_the_body_is_cut() {
    each_seed(500, |random| {
        let objects: Vec<Bytes> =
            (0..random.below(5)).map(|_| format!("{:#}", json!({ "a": value(3, random) })).into()).collect();
        let mut body = Vec::new();
        for object in &objects {
            body.extend(pick(&["", "\r\n", " ", "\u{feff}"], random).bytes().chain(object.iter().copied()));
        }
        assert_eq!(cut(&body, random), (objects, true));
        let changed = mutate(&body, random);
        assert_eq!(cut(&changed, random), cut(&changed, random));
    });
}

#[test]
fn the_spelling_of_json_does_not_change_its_bytes() {
    each_seed(500, |random| {
        let value = value(3, random);
        let spelled = Bytes::from(format!("{value:#}").replace('é', "\\u00E9").replace('/', "\\/"));
        let raw: &RawValue = serde_json::from_slice(&spelled).unwrap();
        assert_eq!(Format::Json.to_bytes(raw, &spelled).unwrap(), value.to_string());
    });
}

#[test]
fn any_bytes_become_one_line_of_json() {
    each_seed(2000, |random| {
        let bytes = match random.one_in(3) {
            true => random_bytes(30, random),
            false => mutate(format!("{:#}", value(2, random)).as_bytes(), random),
        };
        for formats in [&[Format::Json, Format::String][..], &[Format::String], &[]] {
            let mut line = Vec::new();
            write_data(Some(&bytes), None, formats, &mut line);
            assert!(!line.contains(&b'\n') && !line.contains(&b'\r'));
            let line = Bytes::from(line);
            let data: crate::formats::Data<'_> = serde_json::from_slice(&line).unwrap();
            if let Some(Part::Final(Format::String | Format::Binary, back)) =
                data.into_part(false, &line).unwrap()
            {
                assert_eq!(back, bytes);
            }
        }
    });
}

#[test]
fn a_position_that_is_read_can_be_written_and_read_again() {
    each_seed(2000, |random| {
        if let Ok(position) =
            String::from_utf8_lossy(&mutate(b"0:17,1:4,12:9223372036854775807", random)).parse::<Position>()
        {
            assert!(position.0.iter().all(|(partition, offset)| *partition >= 0 && *offset >= 0));
            assert_eq!(position.to_string().parse::<Position>().unwrap(), position);
        }
    });
}

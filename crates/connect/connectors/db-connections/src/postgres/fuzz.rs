//! Seeded property tests and fuzz tests of the parsers of PostgreSQL's messages and values.

use bytes::{Bytes, BytesMut};
use platform::Random;

use super::array::{self, Element};
use super::datetime::{self, Moment};
use super::{Error, Lsn, Options, Replicated, Row, bytea, row, wire};
use testkit::fuzzing::{each_seed, mutate, pick};

fn element(depth: u32, random: &mut Random) -> Element {
    match random.below(5) {
        0 => Element::Null,
        1 if depth < 5 => Element::Array((0..random.below(3)).map(|_| element(depth + 1, random)).collect()),
        _ => {
            let pieces = ["a", " ", ",", "\"", "\\", "{", "}", "NULL", "é"];
            Element::Text((0..random.below(4)).map(|_| *pick(&pieces, random)).collect())
        }
    }
}

#[test]
fn a_written_array_is_read_back() {
    each_seed(500, |random| {
        let elements: Vec<Element> = (0..random.below(5)).map(|_| element(1, random)).collect();
        assert_eq!(array::parse(&array::write(&elements), b',').unwrap(), elements);
    });
    let expected = [Element::Text("(1,1),(0,0)".into()), Element::Null];
    assert_eq!(array::parse("[0:1]={(1,1),(0,0);NULL}", b';').unwrap(), expected);
}

#[test]
fn timestamps_agree_with_a_calendar_library() {
    each_seed(2000, |random| {
        let micros = random.below(400_000_000_000_000_000) as i64 - 200_000_000_000_000_000;
        let offset = jiff::tz::Offset::from_seconds(-9000).unwrap();
        let local = offset.to_datetime(jiff::Timestamp::from_microsecond(micros).unwrap());
        let (year, era) = if local.year() > 0 { (local.year(), "") } else { (1 - local.year(), " BC") };
        let day = format!("{year:04}-{:02}-{:02}", local.month(), local.day());
        let text = format!("{day} {}-02:30{era}", local.time());
        assert_eq!(datetime::timestamp(&text), Some(Moment::At(micros.into())), "{text}");
        let Some(Moment::At(days)) = datetime::date(&format!("{day}{era}")) else { panic!("{day}") };
        assert_eq!(
            datetime::civil(days as i64),
            (local.year().into(), local.month() as u8, local.day() as u8)
        );
    });
}

#[test]
fn damaged_texts_do_not_panic() {
    let texts = [
        "[1:2]={{\"a\\\"\",NULL},{b,c}}",
        "294276-12-31 23:59:59.999999+15:59:59 BC",
        "\\x00ff",
        "16/B374D848",
        "jdbc:postgresql://a:1,[::1]/d?ssl&socketTimeout=9&user=%41",
    ];
    each_seed(3000, |random| {
        let bytes = mutate(pick(&texts, random).as_bytes(), random);
        let text = String::from_utf8_lossy(&bytes);
        let _ = (array::parse(&text, b','), bytea(&text), text.parse::<Lsn>(), Options::from_url(&text));
        let _ = (datetime::date(&text), datetime::timestamp(&text), datetime::time(&text));
    });
}

#[test]
fn damaged_messages_do_not_panic() {
    let messages: [&[u8]; 4] = [
        b"\0\x02\0\0\0\x02hi\xff\xff\xff\xff",
        b"\0\x01id\0\0\0\0\x01\0\x01\0\0\0\x17\0\x04\xff\xff\xff\xff\0\0",
        b"SERROR\0C23505\0Mduplicate\0\0",
        b"k\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\x02\x01",
    ];
    each_seed(3000, |random| {
        let body = Bytes::from(mutate(pick::<&[u8]>(&messages, random), random));
        let _ = Row::read(body.clone()).map(|row| row.values().count());
        let _ = (row::columns(body.clone()), Error::from_server(&body), Replicated::read(body.clone()));
        let _ = wire::split_message(&mut BytesMut::from(&body[..]));
    });
}

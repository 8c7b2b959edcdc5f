//! Seeded tests of the readers of URLs, packets and greetings.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::handshake::Greeting;
use super::packets::Codec;
use super::{Options, server_code, server_error};
use testkit::fuzzing::{each_seed, mutate, mutate_text, pick};

const STRANGE: [&str; 12] = ["@", ":", "/", "?", "&", "=", "%", "[", "]", ",", "é", "a"];

#[test]
fn any_password_survives_a_url_and_no_url_panics() {
    each_seed(300, |random| {
        let password: String = (0..random.below(8)).map(|_| *pick::<&str>(&STRANGE, random)).collect();
        let encoded = utf8_percent_encode(&password, NON_ALPHANUMERIC);
        let url = if random.one_in(2) {
            format!("jdbc:mysql://user:{encoded}@[::1]:3307/shop")
        } else {
            format!("jdbc:mariadb://db/shop?password={encoded}&connectTimeout=5")
        };
        assert_eq!(Options::from_url(&url).unwrap().password, password);
        let _ = Options::from_url(&String::from_utf8_lossy(&mutate_text(&url, &STRANGE, random)));
    });
}

#[test]
fn packets_survive_their_chunks_and_any_cut_into_reads() {
    const CHUNK: usize = (1 << 24) - 1;
    each_seed(1, |random| {
        let packets = [0, 5, CHUNK, CHUNK + 1, 300].map(|size| vec![size as u8; size]);
        let mut sender = Codec::default();
        let encoded = packets.each_ref().map(|packet| sender.encode(packet)).concat();
        let mut rest = &encoded[..];
        let mut receiver = Codec::default();
        let mut found = vec![Vec::new()];
        while !rest.is_empty() {
            let size = rest.len().min(*pick(&[1, 2, 3, 1 << 20], random));
            receiver.incoming.extend_from_slice(rest.split_off(..size).unwrap());
            while let Some(piece) = receiver.piece().unwrap() {
                found.last_mut().unwrap().extend_from_slice(&piece.bytes);
                found.extend(piece.is_last.then(Vec::new));
            }
        }
        assert!(found[..found.len() - 1] == packets);
        receiver.incoming.extend_from_slice(&[0; 4]);
        assert!(receiver.piece().is_err(), "the sequence number is wrong");
    });
}

#[test]
fn greetings_and_errors_are_read_and_damage_is_no_panic() {
    let greeting = b"\x0a9.6.0\0\x01\0\0\0abcdefgh\0\xff\xff\xff\x02\0\xff\xdf\x15\0\0\0\0\0\0\0\0\0\0ijklmnopqrst\0caching_sha2_password\0";
    let nonce = b"abcdefghijklmnopqrst".to_vec();
    let expected = Greeting { capabilities: 0xdfff_ffff, nonce, plugin: b"caching_sha2_password" };
    assert_eq!(Greeting::parse(greeting), Some(expected));
    let error = b"\xff\xd4\x04#HY000purged";
    assert_eq!(server_error(error).as_ref().and_then(server_code), Some(1236));
    each_seed(500, |random| {
        let _ = Greeting::parse(&mutate(greeting, random));
        let _ = server_error(&mutate(error, random));
    });
}

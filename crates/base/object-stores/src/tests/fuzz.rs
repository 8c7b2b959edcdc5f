//! Seeded property tests and fuzz tests of this crate's parsers.

use testkit::fuzzing::{STRANGE, each_seed, mutate_text};

use super::locations::AIVEN;
use super::*;
use crate::aws::{Answer, Profiles};
use crate::store::parse_key;

#[test]
fn an_accepted_location_has_a_usable_key_prefix() {
    let samples = [
        "barnabas.remote.url=s3://bucket/a/b barnabas.remote.endpoint=http://h:1 barnabas.remote.proxy.url=http://u:p@h:2"
            .to_owned(),
        "barnabas.remote.url=file:///a/b".to_owned(),
        format!(
            "{AIVEN}azure.AzureBlobStorage rsm.config.storage.azure.container.name=c rsm.config.key.prefix=a/b \
             rsm.config.storage.azure.connection.string=BlobEndpoint=https://a.b;SharedAccessSignature=sig=1"
        ),
    ];
    each_seed(600, |random| {
        let mut given = properties(&samples[random.below(3) as usize]);
        let index = random.below(given.len() as u64) as usize;
        let value = given.values_mut().nth(index).unwrap();
        *value = String::from_utf8_lossy(&mutate_text(value, STRANGE, random)).into_owned();
        if let Ok(Some(location)) = Location::of_tiering(&given) {
            parse_key(&format!("{}topic/0", location.key_prefix())).unwrap();
        }
    });
}

#[test]
fn no_profile_or_response_causes_a_panic() {
    let profiles = "[profile a]\nrole_arn = r\nsource_profile = b\n[b]\naws_access_key_id = i\naws_secret_access_key = s";
    each_seed(300, |random| {
        let mut mutated = |text| String::from_utf8_lossy(&mutate_text(text, STRANGE, random)).into_owned();
        let mut read = Profiles::default();
        read.read(&mutated(profiles));
        drop(read.required("a", 0));
        let body = mutated("<Error> <Code>SlowDown</Code> <Message>a &amp; b</Message> </Error>");
        assert!(
            Answer { status: 200, headers: Default::default(), body }.error("S3").to_string().len() < 1400
        );
    });
}

#[test]
fn any_range_of_content_is_that_of_its_joined_pieces() {
    each_seed(200, |random| {
        let mut content = Content::default();
        let mut joined = Vec::new();
        for _ in 0..random.below(6) {
            let piece: Vec<u8> = (0..random.below(5)).map(|_| random.next_u64() as u8).collect();
            joined.extend(&piece);
            if random.one_in(2) {
                content.push_bytes(piece.into());
            } else {
                content.push_reader(piece.len() as u64, move |buffer, position| {
                    buffer.copy_from_slice(&piece[position as usize..][..buffer.len()]);
                    Ok(())
                });
            }
        }
        let start = random.below(content.size() + 1);
        let end = start + random.below(content.size() - start + 1);
        let expected = &joined[start as usize..end as usize];
        let mut buffer = vec![0; expected.len()];
        content.read(&mut buffer, start).unwrap();
        assert_eq!(buffer, expected);
        assert!(content.slice(&(start..end)).is_none_or(|bytes| bytes == expected));
    });
}

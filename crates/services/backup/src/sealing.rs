//! The checksum or the encryption around each stored piece. Both cover the place of the piece, so a piece that was
//! moved or swapped is refused like a damaged one.
//!
//! ```text
//! plain:      content, CRC-32C
//! encrypted:  AES-256-GCM of the content, tag, salt
//! ```

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use records::crc32c;

const SALT_BYTES: usize = 16;

#[derive(Clone)]
pub struct EncryptionKey(hmac::Key);

impl EncryptionKey {
    /// Parses 32 bytes in Base64.
    pub fn parse(text: &str) -> Option<EncryptionKey> {
        let bytes = STANDARD.decode(text.trim()).ok().filter(|bytes| bytes.len() == 32)?;
        Some(EncryptionKey(hmac::Key::new(hmac::HMAC_SHA256, &bytes)))
    }

    /// Identifies the key without revealing it.
    pub(crate) fn fingerprint(&self) -> String {
        STANDARD.encode(hmac::sign(&self.0, b"fingerprint"))
    }

    /// Each piece has a key of its own, so a fixed nonce is safe, and the number of pieces has no practical limit.
    fn for_piece(&self, salt: &[u8; SALT_BYTES]) -> (LessSafeKey, Nonce) {
        let key = UnboundKey::new(&AES_256_GCM, hmac::sign(&self.0, salt).as_ref());
        (LessSafeKey::new(key.expect("SHA-256 has 32 bytes")), Nonce::assume_unique_for_key([0; 12]))
    }
}

/// Seals the bytes of `buffer` from `start` on, in place.
pub fn seal(key: Option<&EncryptionKey>, place: &str, buffer: &mut Vec<u8>, start: usize) {
    let content = &mut buffer[start..];
    let Some(key) = key else {
        let checksum = checksum(place, content);
        return buffer.extend(checksum);
    };
    let mut salt = [0; SALT_BYTES];
    platform::fill_random(&mut salt).expect("the system has random numbers");
    let (cipher, nonce) = key.for_piece(&salt);
    let tag = cipher.seal_in_place_separate_tag(nonce, Aad::from(place), content);
    buffer.extend_from_slice(tag.expect("a piece is far below the cipher's limit").as_ref());
    buffer.extend(salt);
}

/// The content of a piece, or `None` if it is damaged.
pub fn unseal(key: Option<&EncryptionKey>, place: &str, sealed: Bytes) -> Option<Bytes> {
    let Some(key) = key else {
        let (content, stored) = sealed.split_last_chunk()?;
        return (checksum(place, content) == *stored).then(|| sealed.slice(..content.len()));
    };
    let mut buffer = Vec::from(sealed);
    let (encrypted, salt) = buffer.split_last_chunk_mut()?;
    let (cipher, nonce) = key.for_piece(salt);
    let size = cipher.open_in_place(nonce, Aad::from(place), encrypted).ok()?.len();
    buffer.truncate(size);
    Some(buffer.into())
}

fn checksum(place: &str, content: &[u8]) -> [u8; 4] {
    (crc32c(content) ^ crc32c(place.as_bytes())).to_be_bytes()
}

#[cfg(test)]
mod tests {
    use testkit::fuzzing::{each_seed, mutate, random_bytes};

    use super::*;

    fn key(byte: u8) -> Option<EncryptionKey> {
        EncryptionKey::parse(&STANDARD.encode([byte; 32]))
    }

    #[test]
    fn fuzz_only_the_same_piece_in_the_same_place_opens() {
        each_seed(200, |random| {
            let key = if random.one_in(2) { key(1) } else { None };
            let content = random_bytes(100, random);
            let mut buffer = [b"before", content.as_slice()].concat();
            seal(key.as_ref(), "here", &mut buffer, 6);
            let sealed = Bytes::from(buffer).slice(6..);
            assert_eq!(unseal(key.as_ref(), "here", sealed.clone()).unwrap(), content);
            assert_eq!(unseal(key.as_ref(), "there", sealed.clone()), None);
            assert_eq!(unseal(self::key(2).as_ref(), "here", sealed.clone()), None);
            let damaged = mutate(&sealed, random);
            assert!(damaged == sealed || unseal(key.as_ref(), "here", damaged.into()).is_none());
        });
    }

    #[test]
    fn encrypted_content_is_not_readable() {
        let mut buffer = b"a password".to_vec();
        seal(key(1).as_ref(), "here", &mut buffer, 0);
        assert!(!buffer.windows(8).any(|window| window == b"password"));
        assert!(EncryptionKey::parse(&STANDARD.encode([1; 16])).is_none());
    }
}

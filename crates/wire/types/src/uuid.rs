//! 128-bit ids in Kafka's text form: URL-safe base64 without padding, 22 characters.

use std::fmt;
use std::str::FromStr;

use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};
use base64::{Engine, alphabet};

/// As in Java, the four unused bits of the last character are ignored.
static BASE64: GeneralPurpose =
    GeneralPurpose::new(&alphabet::URL_SAFE, NO_PAD.with_decode_allow_trailing_bits(true));

/// The id of a topic, a log directory, a cluster, or one run of a broker (its incarnation). Zero means none. Kafka
/// reserves the first hundred values for special ids such as `METADATA_TOPIC`.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Uuid(pub [u8; 16]);

impl Uuid {
    pub const ZERO: Uuid = Uuid([0; 16]);
    /// The id of `__cluster_metadata`.
    pub const METADATA_TOPIC: Uuid = Uuid([0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1]);

    pub fn is_zero(self) -> bool {
        self == Self::ZERO
    }

    /// Makes an id from 16 random bytes, as Kafka does (RFC 4122 version 4). Returns `None` if the id's text form would
    /// begin with `-`, because command-line tools would mistake it for an option. The caller must then retry with new
    /// random bytes.
    pub fn from_random(mut bytes: [u8; 16]) -> Option<Uuid> {
        bytes[6] = bytes[6] & 0x0f | 0x40;
        bytes[8] = bytes[8] & 0x3f | 0x80;
        (bytes[0] >> 2 != 62).then_some(Uuid(bytes))
    }

    /// The first and the last eight bytes as integers, as Java's `UUID` stores them.
    pub fn halves(self) -> (i64, i64) {
        let n = u128::from_be_bytes(self.0);
        ((n >> 64) as i64, n as i64)
    }

    pub fn from_halves(most: i64, least: i64) -> Uuid {
        Uuid(((u128::from(most as u64) << 64) | u128::from(least as u64)).to_be_bytes())
    }
}

impl fmt::Display for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = [0u8; 22];
        BASE64.encode_slice(self.0, &mut text).expect("16 bytes are 22 characters");
        f.pad(std::str::from_utf8(&text).expect("ascii"))
    }
}

impl fmt::Debug for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Text that is not 22 characters of URL-safe base64.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidUuid;

impl fmt::Display for InvalidUuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("not a 22-character base64 id")
    }
}

impl std::error::Error for InvalidUuid {}

impl FromStr for Uuid {
    type Err = InvalidUuid;

    fn from_str(text: &str) -> Result<Self, InvalidUuid> {
        let mut bytes = [0; 16];
        if matches!(BASE64.decode_slice(text, &mut bytes), Ok(16)) {
            Ok(Uuid(bytes))
        } else {
            Err(InvalidUuid)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_have_kafkas_text_form() {
        for (uuid, text) in [
            (Uuid::ZERO, "AAAAAAAAAAAAAAAAAAAAAA"),
            (Uuid::METADATA_TOPIC, "AAAAAAAAAAAAAAAAAAAAAQ"),
            (Uuid([0xff; 16]), "_____________________w"),
            (Uuid::from_halves(0x4d6b_5533_4f45_5642, 0x4e54_6377), "TWtVM09FVkIAAAAATlRjdw"),
        ] {
            assert_eq!(uuid.to_string(), text);
            assert_eq!(text.parse(), Ok(uuid));
        }
    }

    #[test]
    fn other_text_is_refused() {
        for text in ["", "AAAA", "AAAAAAAAAAAAAAAAAAAAA=", "AAAAAAAAAAAAAAAAAAAAAAA"] {
            assert_eq!(text.parse::<Uuid>(), Err(InvalidUuid));
        }
    }

    #[test]
    fn random_ids_never_begin_with_a_dash() {
        let mut bytes = [0u8; 16];
        bytes[0] = 62 << 2;
        assert_eq!(Uuid::from_random(bytes), None);
        bytes[0] = 1;
        assert!(!Uuid::from_random(bytes).unwrap().to_string().starts_with('-'));
    }
}

//! Decodes ids that users type in base64, with the errors of Kafka's `Uuid` class.

use types::Uuid;

/// Decodes 22 base64 characters into 16 bytes. As in Java, padding is allowed and the unused bits of the last character
/// are ignored.
pub fn parse(text: &str) -> Result<Uuid, String> {
    if text.len() > 24 {
        let head: String = text.chars().take(24).collect();
        return Err(format!("Input string with prefix `{head}` is too long to be decoded as a base64 UUID"));
    }
    let letters = text.trim_end_matches('=');
    if let Some(letter) = letters.bytes().find(|byte| !byte.is_ascii_alphanumeric() && !b"-_".contains(byte))
    {
        return Err(format!("Illegal base64 character {letter:x}"));
    }
    let length = letters.len() * 6 / 8;
    letters.parse().map_err(|_| {
        format!(
            "Input string `{text}` decoded as {length} bytes, which is not equal to the expected 16 bytes of a \
             base64-encoded UUID"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_decode_as_in_kafka() {
        assert_eq!(parse("MkU3OEVBNTcwNTJENDM2Qk").unwrap().to_string(), "MkU3OEVBNTcwNTJENDM2Qg");
        assert!(parse("AAAAAAAAAAAAAAAAAAAAAA").unwrap().is_zero());
        assert!(parse("bad").unwrap_err().starts_with("Input string `bad` decoded as 2 bytes"));
    }
}

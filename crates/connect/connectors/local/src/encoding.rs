//! The encodings of text files and syslog messages. The key `encoding` names one. Without it, text is UTF-8 unless it
//! has a byte order mark. A file stops at invalid bytes, and a message, which cannot be read again, gives a warning.

use bytes::Bytes;
use connect_api::{
    Config, ConfigDef, ConfigError, ConfigValue, Error, Health, Key, Loss, Result, Str, refusal,
};
use encoding_rs::{UTF_8, UTF_16BE, UTF_16LE, X_USER_DEFINED};

const KEY: &str = "encoding";
const ERRORS_KEY: &str = "encoding.errors";
/// The longest character in any of the encodings.
const CHARACTER_BYTES_MAX: usize = 4;

/// UTF-16, or an encoding without state in which the bytes of CR and LF are never a part of another character.
#[derive(Clone, Copy)]
pub struct Encoding(&'static encoding_rs::Encoding);

fn key() -> Key {
    let doc =
        "The encoding, such as `UTF-8`, `GBK`, `Shift_JIS` or `windows-1251`: see [Encodings](#encodings).";
    let common = [
        "UTF-8",
        "UTF-16LE",
        "UTF-16BE",
        "GBK",
        "GB18030",
        "Big5",
        "Shift_JIS",
        "EUC-JP",
        "EUC-KR",
        "windows-1250",
        "windows-1251",
        "windows-1252",
        "ISO-8859-15",
    ];
    Key::string(KEY).optional().recommend(common).doc(doc).validator(|key, value| {
        match value.and_then(ConfigValue::as_str) {
            Some(name) if !name.is_empty() && Encoding::named(name).is_none() => Err(ConfigError::invalid(
                key,
                name,
                "Use UTF-8, UTF-16LE, UTF-16BE, GBK, GB18030, Big5, Shift_JIS, EUC-JP, EUC-KR, KOI8-R, windows-125x or ISO-8859-x",
            )),
            _ => Ok(()),
        }
    })
}

/// The key of a source whose frames and headers are ASCII.
pub fn message_key() -> Key {
    key().validator(|key, value| match value.and_then(ConfigValue::as_str) {
        Some(name) if Encoding::named(name).is_some_and(|encoding| encoding.unit_bytes() > 1) => {
            Err(ConfigError::invalid(key, name, "Messages cannot be in UTF-16"))
        }
        _ => Ok(()),
    })
}

/// The keys of a source that can stop at a line, and read it again later.
pub fn file_keys() -> ConfigDef {
    let errors = Key::string(ERRORS_KEY).default("fail").one_of_ignoring_case(&["fail", "replace"]).low();
    let doc = "Invalid bytes stop the task (`fail`), or are replaced (`replace`).";
    ConfigDef::new().key(key()).key(errors.doc(doc))
}

impl Encoding {
    fn named(name: &str) -> Option<Encoding> {
        // The library has the names of the web. These are Java's and Windows'.
        let label = match name.to_ascii_lowercase().as_str() {
            "cp936" | "ms936" | "windows-936" => "gbk",
            "cp932" => "shift_jis",
            "cp949" | "ms949" => "euc-kr",
            "cp950" | "ms950" | "windows-950" => "big5",
            "cp874" | "ms874" => "windows-874",
            "latin-1" => "latin1",
            _ => name,
        };
        let encoding = encoding_rs::Encoding::for_label(label.as_bytes())?;
        let has_lines = encoding.is_ascii_compatible() || Encoding(encoding).unit_bytes() == 2;
        (has_lines && encoding != X_USER_DEFINED).then_some(Encoding(encoding))
    }

    pub fn unit_bytes(self) -> usize {
        if self.0 == UTF_16LE || self.0 == UTF_16BE { 2 } else { 1 }
    }

    pub fn unit(self, bytes: &[u8], at: usize) -> Option<u16> {
        match *bytes.get(at..at + self.unit_bytes())? {
            [low, high] if self.0 == UTF_16LE => Some(u16::from_le_bytes([low, high])),
            [high, low] => Some(u16::from_be_bytes([high, low])),
            _ => Some(bytes[at].into()),
        }
    }

    pub fn find_line_end(self, bytes: &[u8]) -> Option<usize> {
        if self.unit_bytes() == 1 {
            return memchr::memchr2(b'\n', b'\r', bytes);
        }
        (0..bytes.len()).step_by(2).find(|&at| matches!(self.unit(bytes, at), Some(0x0a | 0x0d)))
    }

    /// The start of the character that covers `at`. A character starts at the first of the `bytes`.
    pub fn character_start(self, bytes: &[u8], at: usize) -> usize {
        let is_start = |&at: &usize| match self.unit(bytes, at) {
            unit if self.0 == UTF_8 => !matches!(unit, Some(0x80..=0xbf)),
            unit if self.unit_bytes() == 2 => !matches!(unit, Some(0xdc00..=0xdfff)),
            // A byte does not tell whether it is the first of its character. Only the text before it does.
            _ => self.0.decode_without_bom_handling_and_without_replacement(&bytes[..at]).is_some(),
        };
        let earliest = at.saturating_sub(CHARACTER_BYTES_MAX - 1).max(1);
        (earliest..=at).rev().step_by(self.unit_bytes()).find(is_start).unwrap_or(at)
    }
}

#[derive(Clone, Copy)]
enum OnInvalid {
    Fail,
    Warn,
    Replace,
}

/// What a connector's keys say about its text, and where its warnings go.
#[derive(Clone)]
pub struct Decoder {
    configured: Option<Encoding>,
    on_invalid: OnInvalid,
    health: Health,
}

impl Decoder {
    pub fn for_files(config: &Config, health: &Health) -> Decoder {
        let replaces = config.string(ERRORS_KEY).eq_ignore_ascii_case("replace");
        Decoder::new(config, if replaces { OnInvalid::Replace } else { OnInvalid::Fail }, health)
    }

    /// A message cannot be read again, so bad bytes never stop the task.
    pub fn for_messages(config: &Config, health: &Health) -> Decoder {
        let is_accepted = health.accepted_losses().contains(Loss::InvalidText);
        Decoder::new(config, if is_accepted { OnInvalid::Replace } else { OnInvalid::Warn }, health)
    }

    fn new(config: &Config, on_invalid: OnInvalid, health: &Health) -> Decoder {
        Decoder { configured: Encoding::named(config.string(KEY)), on_invalid, health: health.clone() }
    }

    /// The encoding of text without a byte order mark.
    pub fn usual(&self) -> Encoding {
        self.configured.unwrap_or(Encoding(UTF_8))
    }

    /// The encoding of a text that starts with `head`, and the size of its byte order mark. `None`: too few bytes.
    pub fn detect(&self, head: &[u8], name: &str) -> Result<Option<(Encoding, usize)>> {
        if matches!(head, [] | [_] | [0xef, 0xbb]) && head != b"\n" {
            return Ok(None);
        }
        let found = text::encoding_of(head, self.configured.map(|named| named.0)).map_err(|reason| {
            Error::failed(format_args!("{name}: {reason}. For UTF-16, you can instead set the key {KEY}."))
                .permanent()
        });
        found.map(|(encoding, mark_bytes)| Some((Encoding(encoding), mark_bytes)))
    }

    /// Valid UTF-8 is not copied. `place` describes where the bytes are from.
    pub fn decode(&self, encoding: Encoding, bytes: Bytes, place: impl Fn() -> String) -> Result<Str> {
        let is_ascii = encoding.unit_bytes() == 1 && bytes.is_ascii();
        if is_ascii || encoding.0 == UTF_8 && str::from_utf8(&bytes).is_ok() {
            return Ok(Str::from_bytes(bytes));
        }
        let (text, has_errors) = encoding.0.decode_without_bom_handling(&bytes);
        if has_errors {
            let what = format_args!("{} is not valid {}", place(), encoding.0.name());
            let keep = format_args!("set the key {KEY} to the right one, such as windows-1252 or GBK");
            match self.on_invalid {
                OnInvalid::Fail => {
                    return Err(
                        Error::failed(refusal(what, keep, format_args!("{ERRORS_KEY}=replace"))).permanent()
                    );
                }
                OnInvalid::Warn => self.health.count_loss(KEY, 1, Loss::InvalidText.refusal(what, keep)),
                OnInvalid::Replace => {}
            }
        }
        if encoding.0 == UTF_8 && self.configured.is_none() {
            return Ok(with_windows_1252(&bytes));
        }
        Ok(text.into_owned().into())
    }
}

/// Reads each byte that is not UTF-8 as Windows-1252, so that no byte is lost.
fn with_windows_1252(bytes: &[u8]) -> Str {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text += chunk.valid();
        text += &encoding_rs::WINDOWS_1252.decode_without_bom_handling(chunk.invalid()).0;
    }
    text.into()
}

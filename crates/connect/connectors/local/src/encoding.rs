//! The encodings of text files and syslog messages. The key `encoding` names one. Without it, text is UTF-8 unless its
//! first bytes say otherwise. A file stops at invalid bytes, and a message, which cannot be read again, gives a warning.

use bytes::Bytes;
use connect_api::{
    Config, ConfigDef, ConfigError, ConfigValue, Error, Health, Key, Loss, Result, Str, refusal,
};

const KEY: &str = "encoding";
const ERRORS_KEY: &str = "encoding.errors";
/// The longest character in any of the encodings.
const CHARACTER_BYTES_MAX: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    Utf8,
    Utf16Little,
    Utf16Big,
    /// It has no state, and the bytes of CR and LF are never a part of another character.
    Legacy(&'static encoding_rs::Encoding),
}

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
        match encoding.name() {
            "UTF-8" => Some(Encoding::Utf8),
            "UTF-16LE" => Some(Encoding::Utf16Little),
            "UTF-16BE" => Some(Encoding::Utf16Big),
            "x-user-defined" => None,
            _ => encoding.is_ascii_compatible().then_some(Encoding::Legacy(encoding)),
        }
    }

    fn library(self) -> &'static encoding_rs::Encoding {
        match self {
            Encoding::Utf8 => encoding_rs::UTF_8,
            Encoding::Utf16Little => encoding_rs::UTF_16LE,
            Encoding::Utf16Big => encoding_rs::UTF_16BE,
            Encoding::Legacy(encoding) => encoding,
        }
    }

    pub fn unit_bytes(self) -> usize {
        if matches!(self, Encoding::Utf16Little | Encoding::Utf16Big) { 2 } else { 1 }
    }

    pub fn unit(self, bytes: &[u8], at: usize) -> Option<u16> {
        match (self, bytes.get(at..)?) {
            (Encoding::Utf8 | Encoding::Legacy(_), [byte, ..]) => Some((*byte).into()),
            (Encoding::Utf16Little, [low, high, ..]) | (Encoding::Utf16Big, [high, low, ..]) => {
                Some(u16::from_le_bytes([*low, *high]))
            }
            _ => None,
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
        let is_start = |&at: &usize| match self {
            Encoding::Utf8 => !matches!(self.unit(bytes, at), Some(0x80..=0xbf)),
            Encoding::Utf16Little | Encoding::Utf16Big => {
                !matches!(self.unit(bytes, at), Some(0xdc00..=0xdfff))
            }
            // A byte does not tell whether it is the first of its character. Only the text before it does.
            Encoding::Legacy(encoding) => {
                encoding.decode_without_bom_handling_and_without_replacement(&bytes[..at]).is_some()
            }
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
        self.configured.unwrap_or(Encoding::Utf8)
    }

    /// The encoding of a text that starts with `head`, and the size of its byte order mark. `None`: too few bytes.
    pub fn detect(&self, head: &[u8], name: &str) -> Option<(Encoding, usize)> {
        let guessed = match head {
            [0xef, 0xbb, 0xbf, ..] => return Some((Encoding::Utf8, 3)),
            [0xff, 0xfe, ..] => return Some((Encoding::Utf16Little, 2)),
            [0xfe, 0xff, ..] => return Some((Encoding::Utf16Big, 2)),
            [b'\n'] => return Some((self.usual(), 0)),
            [] | [_] | [0xef, 0xbb] => return None,
            _ if self.configured.is_some() => return Some((self.usual(), 0)),
            [b'\n', ..] => return Some((Encoding::Utf8, 0)),
            [1..=127, 0, ..] => Encoding::Utf16Little,
            [0, 1..=127, ..] => Encoding::Utf16Big,
            _ => return Some((Encoding::Utf8, 0)),
        };
        let guess = guessed.library().name();
        self.health.warn(
            "guessed UTF-16",
            format_args!(
                "{name} has no byte order mark, and is read as {guess} by a guess. Set the key {KEY}."
            ),
        );
        Some((guessed, 0))
    }

    /// Valid UTF-8 is not copied. `place` describes where the bytes are from.
    pub fn decode(&self, encoding: Encoding, bytes: Bytes, place: impl Fn() -> String) -> Result<Str> {
        let is_utf_8 = match encoding {
            Encoding::Utf8 => bytes.is_ascii() || str::from_utf8(&bytes).is_ok(),
            Encoding::Legacy(_) => bytes.is_ascii(),
            _ => false,
        };
        if is_utf_8 {
            return Ok(Str::from_bytes(bytes));
        }
        let (text, has_errors) = encoding.library().decode_without_bom_handling(&bytes);
        if has_errors {
            let what = format_args!("{} is not valid {}", place(), encoding.library().name());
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
        if encoding == Encoding::Utf8 && self.configured.is_none() {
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

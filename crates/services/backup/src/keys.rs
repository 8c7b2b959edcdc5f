//! The names of the objects. Each name in the three directories begins with the number of the backup that wrote it.
//!
//! ```text
//! owner                                 the cluster that may write here
//! backups/<number>                      a manifest
//! rounds/<number>-<base id>-opening     begins the work on a backup
//! rounds/<number>-<base id>-<random>    what one node has copied
//! rounds/<number>-<all ones>-<random>   asks for the backups up to this number at once
//! data/<number>-<random>                record batches of one topic
//! ```

use crate::manifest::ObjectId;

pub const OWNER: &str = "owner";
pub const CONDITION_CHECK: &str = "condition-check";
pub const BACKUPS: &str = "backups";
pub const ROUNDS: &str = "rounds";
pub const DATA: &str = "data";

const DIGITS: usize = 10;

/// The common beginning of the keys with this number. It sorts after all keys with lower numbers.
pub fn numbered(directory: &str, number: u64) -> String {
    format!("{directory}/{number:0DIGITS$}")
}

pub fn manifest(number: u64) -> String {
    numbered(BACKUPS, number)
}

/// The common beginning of a round's keys. `base_id` identifies the manifest that the round extends.
pub fn round(number: u64, base_id: u64) -> String {
    format!("{}-{base_id:016x}-", numbered(ROUNDS, number))
}

/// The common beginning of the requests for a backup. They look like reports, so every release sweeps them.
pub fn requests(number: u64) -> String {
    round(number, u64::MAX)
}

pub fn data(ObjectId(number, random): ObjectId) -> String {
    format!("{}-{random:016x}", numbered(DATA, number))
}

/// The number in a key. `None` for a key that no writer has made, which is never deleted.
pub fn number_of(key: &str) -> Option<u64> {
    let (directory, name) = key.split_once('/')?;
    let mut parts = name.split('-');
    let number =
        parts.next().filter(|text| text.len() == DIGITS && text.bytes().all(|b| b.is_ascii_digit()))?;
    let is_id = |text: &str| text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_ours = match (directory, parts.collect::<Vec<_>>().as_slice()) {
        (BACKUPS, []) => true,
        (DATA, [random]) => is_id(random),
        (ROUNDS, [base, last]) => is_id(base) && (*last == "opening" || is_id(last)),
        _ => false,
    };
    if is_ours { number.parse().ok() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_own_keys_have_a_number() {
        for (key, expected) in [
            (manifest(7), Some(7)),
            (data(ObjectId(8, 255)), Some(8)),
            (round(9, 1) + "opening", Some(9)),
            (round(9, 1) + "00000000000000ff", Some(9)),
            (manifest(7) + ".bak", None),
            ("data/0000000001".to_owned(), None),
            ("data/0000000001-notes".to_owned(), None),
            ("data/other/0000000001-00000000000000ff".to_owned(), None),
            ("backups/+000000001".to_owned(), None),
        ] {
            assert_eq!(number_of(&key), expected, "{key}");
        }
    }
}

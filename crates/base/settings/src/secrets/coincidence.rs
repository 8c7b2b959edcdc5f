//! Tells a quoted secret from the same letters in another word. A mask at a place whose text the reader knows gives the
//! secret away: `[hidden]_id` for the field `postgres_id`. Without the mask, nothing there points to a secret.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;

use super::{HIDDEN, PARAMETERS};

/// A shorter secret can be a part of any word, whatever its characters are.
const SHORT_BYTES: usize = 6;
/// A longer secret does not occur by chance, even if it has only letters.
const WORD_BYTES_MAX: usize = 15;
/// The text on each side of a match that is looked at, which keeps the time for one match constant.
const CONTEXT_BYTES: usize = 128;
/// Words of error messages that people also choose as passwords.
const COMMON_WORDS: &str = "a access admin an and apache barnabas broker client cluster config connect connection \
    connector data database db debezium default elastic elasticsearch error failed false file for guest host http \
    https in is java jdbc kafka key local localhost log login mariadb master message minio mqtt mysql name no none \
    not null of on opensearch or oracle password port postgres postgresql public rabbitmq record redis replica \
    replication root schema secret server sink source sql system table task test the to token topic true user \
    username value with 0 1 3306 5432";

/// The words that a reader of a config sees: those of its keys, and of its values that are no secrets.
#[derive(Clone, Debug, Default)]
pub struct VisibleWords(Vec<u64>);

impl VisibleWords {
    /// Keeps 8 bytes for each different word.
    pub fn new<'a>(texts: impl IntoIterator<Item = &'a str>) -> VisibleWords {
        let mut hashes = Vec::new();
        for text in texts {
            hashes.push(hash(text.trim()));
            hashes.extend(text.split(|one: char| one == ',' || one.is_whitespace()).map(hash));
            hashes.extend(text.split(|one: char| !is_of_word(one) && one != '-').map(hash));
            hashes.extend(text.split(|one: char| !is_of_word(one)).map(hash));
        }
        hashes.sort_unstable();
        hashes.dedup();
        hashes.shrink_to_fit();
        VisibleWords(hashes)
    }

    /// Whether the secret at this place of the text has another explanation, so that it must stay unmasked.
    pub fn is_coincidence(&self, text: &str, place: Range<usize>) -> bool {
        let secret = &text[place.clone()];
        let before = &text[text.ceil_char_boundary(place.start.saturating_sub(CONTEXT_BYTES))..place.start];
        let after = &text[place.end..text.floor_char_boundary(place.end + CONTEXT_BYTES)];
        if secret.len() == text.len() || is_in_login(before, after) {
            return false;
        }
        let head = if ends_with_escape(before) {
            0
        } else {
            before.len() - before.trim_end_matches(is_of_word).len()
        };
        let tail = after.len() - after.trim_start_matches(is_of_word).len();
        if self.0.binary_search(&hash(&text[place.start - head..place.end + tail])).is_ok() {
            return true;
        }
        let is_in_name = before.strip_suffix('.').is_some_and(|rest| rest.ends_with(is_of_word))
            || after.strip_prefix('.').is_some_and(|rest| rest.starts_with(is_of_word));
        let is_common = || COMMON_WORDS.split(' ').any(|word| word.eq_ignore_ascii_case(secret));
        is_like_word(secret) && (head > 0 || tail > 0 || is_in_name || is_common())
    }

    /// Replaces the secret by `HIDDEN` wherever the text may quote it.
    pub fn hide(&self, text: &str, secret: &str) -> String {
        // Replacing a part of `HIDDEN` would make the text longer for the next secret.
        if HIDDEN.contains(secret) {
            return text.to_owned();
        }
        let mut clean = String::new();
        let mut copied = 0;
        for (start, _) in text.match_indices(secret) {
            if !self.is_coincidence(text, start..start + secret.len()) {
                clean.extend([&text[copied..start], HIDDEN]);
                copied = start + secret.len();
            }
        }
        clean + &text[copied..]
    }
}

fn hash(word: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    word.hash(&mut hasher);
    hasher.finish()
}

fn is_of_word(one: char) -> bool {
    one.is_alphanumeric() || one == '_'
}

fn is_like_word(secret: &str) -> bool {
    let is_plain = || {
        secret.bytes().all(|one| one.is_ascii_alphabetic()) || secret.bytes().all(|one| one.is_ascii_digit())
    };
    secret.len() < SHORT_BYTES || (secret.len() <= WORD_BYTES_MAX && is_plain())
}

/// `%3A` and `\n` end with a letter, but separate words.
fn ends_with_escape(text: &str) -> bool {
    match text.as_bytes() {
        [.., b'%', high, low] if high.is_ascii_hexdigit() && low.is_ascii_hexdigit() => true,
        bytes => matches!(bytes, [.., b'\\', b'n' | b'r' | b't' | b'0']),
    }
}

/// `user:SECRET@host`, `password=SECRET`, `password 'SECRET'` or `identified by 'SECRET'`.
fn is_in_login(before: &str, after: &str) -> bool {
    if before.ends_with(':') && after.starts_with('@') {
        return true;
    }
    let name = before.trim_end_matches([' ', '=', ':', '\'', '"']);
    let ends_with = |end: &str| {
        let start = name.len().saturating_sub(end.len());
        name.as_bytes()[start..].eq_ignore_ascii_case(end.as_bytes())
    };
    // A colon and a blank follow the name of a key in prose too, as in `database.password: the value is missing`.
    let is_assigned = !matches!(&before[name.len()..], "" | " " | ": ");
    is_assigned
        && !after.starts_with(is_of_word)
        && PARAMETERS.split(' ').chain(["identified by"]).any(ends_with)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_masked_only_where_the_reader_cannot_know_the_text() {
        let visible = VisibleWords::new(["transforms.a.field", "shop2024_id", "ann", "eu-db1,us-db1"]);
        for (secret, text, expected) in [
            ("postgres", "Unknown field: postgres_id", None),
            ("postgres", "io.debezium.connector.postgresql.PostgresConnector", None),
            ("postgres", "no database \"postgres\"", None),
            ("password", "password authentication failed", None),
            ("the", "database.password: the value is missing", None),
            ("shop2024", "Unknown field: shop2024_id", None),
            ("ann", "the user ann is unknown", None),
            ("eu-db1", "eu-db1 is down", None),
            ("orders", "no table public.orders", None),
            ("sesame", "xsesamex", None),
            (
                "postgres",
                "postgres://postgres:postgres@db/postgres",
                Some("postgres://postgres:*@db/postgres"),
            ),
            ("ann", "user=ann Password=ann", Some("user=ann Password=*")),
            ("root", "CREATE USER root IDENTIFIED BY 'root'", Some("CREATE USER root IDENTIFIED BY '*'")),
            ("sesame", "the login sesame is wrong. sesame.", Some("the login * is wrong. *.")),
            ("sesame", "bob%3Asesame%40db, a\\nsesame", Some("bob%3A*%40db, a\\n*")),
            ("shop2024", "xshop2024y is wrong", Some("x*y is wrong")),
            ("correcthorsebattery", "xcorrecthorsebattery", Some("x*")),
            ("ann", "ann", Some("*")),
        ] {
            assert_eq!(visible.hide(text, secret).replace(HIDDEN, "*"), expected.unwrap_or(text), "{secret}");
        }
    }
}

//! Seeded tests of the reader of URLs.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::Options;
use testkit::fuzzing::{each_seed, mutate_text, pick};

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

//! Seeded tests: a password is found wherever it stands, and no text causes a panic.

use super::{VisibleWords, inner_secrets};
use testkit::fuzzing::{each_seed, mutate_text, pick};

const FORMS: [&str; 5] = [
    "redis://ann:PASSWORD@host:6379/0",
    "jdbc:mysql://host:3306/db?user=ann&password=PASSWORD&ssl=true",
    "Server=host;Pwd=PASSWORD;",
    "Authorization: Bearer PASSWORD",
    r#"{"token": "PASSWORD"}"#,
];

#[test]
fn a_password_is_found_in_each_form() {
    each_seed(500, |random| {
        let rest: String =
            (0..random.below(9)).map(|_| *pick(&["a", "7", "İ", "@", "%2F", "=", "!"], random)).collect();
        let password = format!("p{rest}");
        let value = format!(
            "{} {}",
            pick(&["", "İİ", "a=b"], random),
            pick(&FORMS, random).replace("PASSWORD", &password)
        );
        assert!(inner_secrets(&value).contains(&password.as_str()), "{value}");
    });
}

#[test]
fn damaged_values_give_no_empty_secret() {
    each_seed(2000, |random| {
        let bytes =
            mutate_text(pick::<&str>(&FORMS, random), &["://", "@", "\"", "İ", "${", "}", "token="], random);
        assert!(inner_secrets(&String::from_utf8_lossy(&bytes)).iter().all(|secret| !secret.is_empty()));
    });
}

#[test]
fn a_password_in_a_login_is_masked_and_one_in_a_visible_word_is_not() {
    each_seed(2000, |random| {
        let mut word = |parts: &[&str], count: u64| -> String {
            (0..=random.below(count)).map(|_| *pick(parts, random)).collect()
        };
        let password = format!("q{}", word(&["a", "7", "İ", "_", "Z"], 20));
        let field = format!("{}{password}{}", word(&["", "İ", "x_"], 2), word(&["", "İ", "_id"], 2));
        let noise = word(&["İ", "%3", "\\", ".", " ", "€"], 200);
        let visible = VisibleWords::new([field.as_str()]);
        let quoted = format!("{noise} '{field}' {noise}");
        assert_eq!(visible.hide(&quoted, &password), quoted);
        let login = format!("{noise}password={password}&{noise}");
        assert_eq!(visible.hide(&login, &password), format!("{noise}password=[hidden]&{noise}"));
    });
}

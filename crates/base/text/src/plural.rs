//! Counts with their nouns, for messages.

use std::fmt::Display;

/// `1 topic` or `2 topics`. The plural of `noun` must be formed with an `s`.
pub fn plural(count: impl Display, noun: &str) -> String {
    let count = count.to_string();
    let ending = if count == "1" { "" } else { "s" };
    format!("{count} {noun}{ending}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_is_singular() {
        assert_eq!([0, 1, 11].map(|count| plural(count, "topic")), ["0 topics", "1 topic", "11 topics"]);
    }
}

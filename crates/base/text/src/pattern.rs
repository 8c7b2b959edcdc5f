//! Regular expressions that must match a whole string, as Java's `Matcher.matches` requires.

use regex::{Error, Regex};

/// Compiles a pattern that matches only whole strings.
pub fn whole(pattern: &str) -> Result<Regex, Error> {
    whole_with(pattern, Regex::new)
}

/// Like `whole`, with the caller's compiler: one with a size limit, or another engine.
pub fn whole_with<R, E>(pattern: &str, compile: impl Fn(&str) -> Result<R, E>) -> Result<R, E> {
    // An unbalanced pattern such as `a)|(b` would be valid inside the group, and would escape from the anchors.
    compile(pattern)?;
    compile(&anchored(pattern))
}

/// Puts anchors around a pattern, without checking it. Users see the result where a syntax error quotes the pattern.
///
/// A `(?m)` in the pattern ends with the group. The compiler's own multi-line option must be off.
pub fn anchored(pattern: &str) -> String {
    format!("^(?:{pattern})$")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_alternative_must_match_the_whole_string() {
        let regex = whole("a|b.").unwrap();
        let matches = ["a", "bc", "ab", "abc", "a\n", ""].map(|text| regex.is_match(text));
        assert_eq!(matches, [true, true, false, false, false, false]);
    }

    #[test]
    fn multi_line_mode_does_not_reach_the_anchors() {
        let regex = whole("(?m)a").unwrap();
        assert_eq!(["a", "a\nb", "b\na"].map(|text| regex.is_match(text)), [true, false, false]);
    }

    #[test]
    fn an_unbalanced_pattern_is_refused() {
        assert!(whole("a)|(b").is_err());
    }
}

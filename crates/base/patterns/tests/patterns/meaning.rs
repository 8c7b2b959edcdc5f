//! What patterns match.

use patterns::{Automaton, Backtracker, Options};

use crate::{STEPS, is_match};

#[test]
fn patterns_of_json_schema_mean_what_they_do_in_ecmascript_and_java() {
    let letters = |count| "é".repeat(count);
    for (pattern, matching, other) in [
        (r"^.{0,1024}$", &*letters(1024), &*letters(1025)),
        (r"^.{1,4000}$", &letters(4000), ""),
        (r"^[\p{L}\p{N} ]{1,255}$", "Größe 42 大", "a-b"),
        (r"^[\w-\.]+@([\w-]+\.)+[\w-]{2,4}$", "a-b.c@d-e.f.org", "a/b@d.org"),
        (r"^[+-\d]+$", "+-1", ","),
        (r"^[\u0020-\uD7FF\uD800\uDC00-\uDBFF\uDFFF]*$", "a😀", "\u{E000}"),
        (r"^[^\uD800-\uDFFF]\uD83D\uDE00$", "a😀", "aa"),
        (r"^(?:\uD800|a)$", "a", "b"),
        (r"^(?=.*\d)(?!.*\s)\w{3,}$", "ab1", "ab١"),
        (r"^\s\S\D\W$", "\u{FEFF}aaé", "\u{85}aaé"),
        (r"^[a&&b~~[]+$", "a&~[", "c"),
        (r"^[]a]+[^]$", "]a\n", "b\n"),
        (r"^[--/][a-][\b]$", ".-\u{8}", ".b\u{8}"),
        (r"^\cJ\0\x41\u{42}\/\<\Q.*\E$", "\n\0AB/<.*", "\n\0AB/<aa"),
        (r"^(?<quote>.)a\k<quote>$", "'a'", "'a\""),
        (r"(?<=^\d+)a", "12a", "b2a"),
        (r"(?i)^(é)\1\b", "Éé b", "Ééb"),
        (r"^a*+a|b{", "b{", "aa"),
        (r"^(a)?(?(1)b|c)$", "ab", "ac"),
        (r"^(\((?:a|\g<1>)\))$", "((a))", "((a)"),
        (r"^a\Rb\Z", "a\r\nb\n", "a\n\nb"),
    ] {
        let compiled = Backtracker::ecma(pattern).unwrap_or_else(|error| panic!("{pattern}: {error}"));
        assert_eq!(
            [matching, other].map(|text| is_match(&compiled, text)),
            [Ok(true), Ok(false)],
            "{pattern}"
        );
    }
    for invalid in ["(", "[a", "[b-a]", r"\", r"\u12", r"\p{Nothing}", r"(a)\2", r"\k<a>", "*", r"\q"] {
        assert!(Backtracker::ecma(invalid).is_err(), "{invalid}");
    }
}

#[test]
fn groups_count_from_the_left_and_keep_their_last_match() {
    let pattern = Backtracker::new(r"(?<=(a)(b))(?:(?<last>\d)|(x))+?-").unwrap();
    let groups = pattern.search("-ab12-", &mut { STEPS }).groups_from(1).unwrap();
    assert_eq!(groups.unwrap(), [Some(3..6), Some(1..2), Some(2..3), Some(4..5), None]);
    assert_eq!(pattern.group_named("last"), Some(3));
}

#[test]
fn a_whole_match_tries_every_branch_and_keeps_its_anchors() {
    let texts = ["a", "ab", "abc", "a\n"];
    let backtracker = Backtracker::new("a|ab").unwrap();
    let is_whole = |text| backtracker.search(text, &mut { STEPS }).whole().is_match().unwrap();
    assert_eq!(texts.map(is_whole), [true, true, false, false]);
    let automaton = Automaton::whole("(?m)a|ab", Options::default()).unwrap();
    assert_eq!(texts.map(|text| automaton.is_match(text)), [true, true, false, false]);
    assert!(Automaton::whole("a)|(b", Options::default()).is_err());
}

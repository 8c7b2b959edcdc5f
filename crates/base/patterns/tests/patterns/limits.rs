//! Patterns that are expensive to compile or to match stay cheap, or are refused.

use patterns::{Automaton, Backtracker, Budget, Error, Options};
use testkit::fuzzing::peak_of;

use crate::{STEPS, is_match};

#[test]
fn the_memory_of_a_backtracker_is_proportional_to_its_pattern() {
    let look_aheads: String = (0..2000).map(|number| format!("(?=a{{20000}}{number})")).collect();
    for pattern in
        [look_aheads, r"\w".repeat(10_000), r"\pL".repeat(5000), "((a{999}){999}){999}".repeat(100)]
    {
        let (compiled, peak) = peak_of(|| Backtracker::ecma(&pattern));
        assert!(compiled.is_ok() && peak < 200 * pattern.len(), "{peak} bytes for {pattern:.40}");
    }
}

#[test]
fn expensive_classes_are_refused_before_they_are_built() {
    let many_members: String = ('\u{1000}'..).step_by(2).take(25_000).collect();
    for pattern in [
        format!("(?i)[{}]", r"\p{Any}".repeat(200)),
        format!("(?i)[{}]", r"\x00-\x{10FFFF}".repeat(200)),
        format!("[{}]", r"\pL".repeat(3000)),
        format!("[{many_members}]"),
    ] {
        assert!(matches!(Backtracker::new(&pattern), Err(Error::TooLarge(_))), "{pattern:.40}");
        let automaton = Automaton::new(&pattern, Options::default());
        assert_eq!(automaton.unwrap_err(), Error::TooLarge(16 << 20), "{pattern:.40}");
    }
    assert!(matches!(Backtracker::new(r"(a\g<1>\g<1>\g<1>|b)"), Err(Error::TooLarge(_))));
    assert_eq!(Backtracker::ecma(&"a".repeat(250_001)).unwrap_err(), Error::TooLong);
}

#[test]
fn the_patterns_of_a_request_share_its_budget() {
    let compile = || Backtracker::new(r"\pL").map(drop);
    let mut budget = Budget::new(10_000);
    assert_eq!(budget.run(compile), Ok(()));
    assert_eq!(budget.run(compile), Err(Error::OverBudget(10_000)));
    assert_eq!(compile(), Ok(()));
}

#[test]
fn a_search_without_backreferences_is_linear() {
    for pattern in [
        r"^(a+)+b",
        r"(a|a?)+b",
        ".*.*b",
        "a*?b",
        r"^(\w+\s?){1,10}b",
        "^(?=(a*)*b)",
        r"^(a|\n)*b",
        "(?<=b(a+)+)",
    ] {
        let compiled = Backtracker::ecma(pattern).unwrap();
        let steps = |length| {
            let mut left = STEPS;
            assert_eq!(compiled.search(&"a".repeat(length), &mut left).is_match(), Ok(false), "{pattern}");
            STEPS - left
        };
        assert!(steps(4000) < 5 * steps(1000), "{pattern}");
    }
}

#[test]
fn an_exponential_search_ends_at_its_limit() {
    let pattern = Backtracker::ecma(r"^(a|a?)+(?=c)\1$").unwrap();
    assert_eq!(pattern.search(&"a".repeat(40), &mut 100_000).is_match(), Err(Error::TooManySteps));
    assert_eq!(is_match(&pattern, "aaaa"), Ok(false));
}

#[test]
fn a_wide_automaton_counts_its_steps_on_a_long_text() {
    let pattern = Automaton::new("a[ab]{2000}c", Options::default()).unwrap();
    let harmless = format!("{}a{}c", "x".repeat(10_000), "b".repeat(2000));
    assert_eq!(pattern.is_match_within(harmless.as_bytes(), 100_000), Ok(true));
    assert_eq!(pattern.is_match_within(&[b'a'; 10_000], 100_000), Err(Error::TooManySteps));
}

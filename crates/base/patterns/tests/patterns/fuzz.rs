//! Random patterns match what they match in `fancy-regex`, and random text never makes a compiler panic.

use patterns::{Automaton, Backtracker, Options};
use platform::Random;
use testkit::fuzzing::{each_seed, pick};

use crate::{STEPS, is_match};

/// Without `may_be_empty`, nothing that can match the empty text is repeated. Engines capture differently there.
fn pattern(depth: usize, may_be_empty: bool, random: &mut Random) -> String {
    let atom = |random: &mut Random| *pick(&["a", "b", "é", "[ab]", "[^a]", ".", "(?i:A)"], random);
    let count = |random: &mut Random| {
        *pick(&["*", "+", "?", "*?", "+?", "??", "{2}", "{0,2}", "{2,}", "{1,3}?"], random)
    };
    if depth == 0 {
        return atom(random).to_owned();
    }
    let inner = pattern(depth - 1, may_be_empty, random);
    match random.below(10) {
        0..3 => inner + &pattern(depth - 1, may_be_empty, random),
        // The empty group keeps the reference from merging equal beginnings of branches, which changes their priority.
        3 => format!("({inner}|(){})", pattern(depth - 1, may_be_empty, random)),
        4 | 5 if may_be_empty => format!("({inner}){}", count(random)),
        4 | 5 => format!("({inner}{}){}", atom(random), count(random)),
        6 | 7 => format!("{}{}{inner}", atom(random), count(random)),
        8 if may_be_empty => format!("{}{inner})", pick(&["(?=", "(?!"], random)),
        8 => format!("{}{inner})", pick(&["(?=", "(?!", "(?>"], random)),
        _ => inner + *pick(&["^", "$", r"\b", "(?<=a)", "(?<!ab)"], random),
    }
}

fn text(random: &mut Random) -> String {
    (0..random.below(14)).map(|_| *pick(&['a', 'a', 'a', 'b', 'b', 'é', ' '], random)).collect()
}

#[test]
fn matches_and_groups_are_those_of_fancy_regex() {
    each_seed(300, |random| {
        let may_be_empty = random.below(2) == 0;
        let source = pattern(4, may_be_empty, random);
        let Ok(reference) = fancy_regex::Regex::new(&source) else { return };
        let own = Backtracker::new(&source).unwrap();
        for _ in 0..10 {
            let text = text(random);
            let Ok(expected) = reference.captures(&text) else { continue };
            assert_eq!(is_match(&own, &text), Ok(expected.is_some()), "{source} in {text:?}");
            if !may_be_empty {
                let expected = expected.map(|all| all.iter().map(|group| Some(group?.range())).collect());
                let found = own.search(&text, &mut { STEPS }).groups_from(0);
                assert_eq!(found, Ok(expected), "{source} in {text:?}");
            }
        }
    });
}

#[test]
fn any_text_is_compiled_or_refused() {
    let pieces: Vec<&str> = r"\ \ [ ] [^ ( ) (? (?< (?( { } {2} , - ^ $ * + ? | & = ! > < ~ 0 1 a é i x u uD800 uDC00 p w Q E K G R g<1> k"
        .split(' ')
        .collect();
    each_seed(2000, |random| {
        let source: String = (0..random.below(9)).map(|_| *pick(&pieces, random)).collect();
        let text = text(random);
        for compiled in [Backtracker::ecma(&source), Backtracker::new(&source)].into_iter().flatten() {
            let groups = compiled.search(&text, &mut 10_000).groups_from(0).unwrap_or_default();
            assert!(
                groups.into_iter().flatten().flatten().all(|group| text.get(group).is_some()),
                "{source}"
            );
        }
        if let Ok(automaton) = Automaton::new(&source, Options::default()) {
            assert_eq!(automaton.is_match_within(text.as_bytes(), STEPS), Ok(automaton.is_match(&text)));
        }
    });
}

//! "Did you mean" for commands and flags. Each message is one line, and no help follows it.

/// The known word that the user probably meant. Leading dashes and a value after `=` are not compared.
pub fn closest<'a>(typed: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    closest_of(typed, &Vec::from_iter(known))
}

fn closest_of<'a>(typed: &str, known: &[&'a str]) -> Option<&'a str> {
    fn bare(word: &str) -> &str {
        word.split('=').next().unwrap_or(word).trim_start_matches('-')
    }
    let typed = bare(typed);
    let names = || known.iter().map(|word| bare(word));
    // Look for a name with the same letters first, because two swapped letters count as two edits, which is too many
    // for a short word to match.
    let letters = sorted_letters(typed);
    let meant = names()
        .find(|name| sorted_letters(name) == letters)
        .or_else(|| settings::did_you_mean(typed, names()))
        .or_else(|| names().find(|name| typed.len() >= 3 && name.starts_with(typed)))
        .or_else(|| names().find(|name| typed.len() >= 4 && name.contains(typed)))?;
    known.iter().copied().find(|word| bare(word) == meant)
}

fn sorted_letters(word: &str) -> Vec<u8> {
    let mut letters = word.to_ascii_lowercase().into_bytes();
    letters.sort_unstable();
    letters
}

/// The hint to append to an error about an unknown word: `(did you mean …?)` or `(see --help)`.
pub fn hint<'a>(typed: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    closest(typed, known)
        .map_or_else(|| "(see --help)".to_owned(), |meant| format!("(did you mean {meant}?)"))
}

/// The message of argparse4j about an unknown flag, with a hint.
pub fn unrecognized<'a>(typed: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let shown = crate::secrets::without_secrets(typed);
    format!("unrecognized arguments: '{shown}' {}", hint(typed, known.into_iter().chain(["--help"])))
}

/// The message of argparse4j about an unknown subcommand, with a hint.
pub fn invalid_choice(typed: &str, known: &[&str]) -> String {
    let hint = hint(typed, known.iter().copied());
    format!("invalid choice: '{typed}' (choose from '{}') {hint}", known.join("', '"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const KNOWN: [&str; 5] = ["list", "describe", "--port", "--partitions", "--bootstrap-server"];

    #[test]
    fn every_single_slip_is_corrected() {
        for word in KNOWN {
            for at in 1..word.len() {
                let mut slips = [(); 3].map(|()| word.chars().collect::<Vec<_>>());
                slips[0].remove(at);
                slips[1].insert(at, 'é');
                slips[2].swap(at - 1, at);
                let has_moved_a_dash = at < 3 && word.starts_with('-');
                for typed in slips.iter().filter(|_| !has_moved_a_dash).map(String::from_iter) {
                    assert_eq!(closest(&typed, KNOWN), Some(word), "{typed}");
                }
            }
        }
    }

    #[test]
    fn parts_of_words_are_completed_and_other_words_are_not() {
        assert_eq!(closest("desc", KNOWN), Some("describe"));
        assert_eq!(closest("--server=h:1", KNOWN), Some("--bootstrap-server"));
        for typed in ["", "--", "=", "banana"] {
            assert_eq!(closest(typed, KNOWN), None, "{typed}");
        }
    }
}

//! "Did you mean": finds the known name that is most similar to an unknown one.

/// The most similar name in `known`, or None if more than about a third of the letters differ. Names with a very
/// different length are not compared, because that would be slow if the unknown name is a very long line.
pub fn did_you_mean<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let limit = (name.len() / 3).clamp(1, 8);
    known
        .into_iter()
        .filter(|candidate| candidate.len().abs_diff(name.len()) <= limit * char::MAX_LEN_UTF8)
        .map(|candidate| (strsim::levenshtein(name, candidate), candidate))
        .filter(|(distance, _)| *distance <= limit)
        .min()
        .map(|(_, candidate)| candidate)
}

/// Whether the names differ in at most two letters. For names that share long parts, which `did_you_mean` finds similar.
pub fn is_typo(name: &str, known: &str) -> bool {
    name.len().abs_diff(known.len()) <= 2 * char::MAX_LEN_UTF8 && strsim::levenshtein(name, known) <= 2
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_similar_name_is_suggested() {
        let names = ["listeners", "log.dirs", "num.partitions", "advertised.listeners"];
        for (typed, meant) in [
            ("listener", Some("listeners")),
            ("log.dir.s", Some("log.dirs")),
            ("num.partition", Some("num.partitions")),
            ("advertized.listeners", Some("advertised.listeners")),
            ("completely.different.thing", None),
        ] {
            assert_eq!(did_you_mean(typed, names), meant, "{typed}");
        }
    }
}

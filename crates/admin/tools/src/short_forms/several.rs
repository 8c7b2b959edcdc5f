//! Several values in a row, as in `topics delete a b` and `--config a=1 b=2`, of which Kafka's tools take only the first.

use super::Form;

/// The arguments of a short form, once for each of its names.
pub fn split(form: &Form, words: &[String]) -> Vec<Vec<String>> {
    let words = with_config_flags(words);
    let Some(first) = form.name_index(&words).filter(|_| form.takes_several()) else { return vec![words] };
    // Only the words that follow the name directly count. A word after a flag was probably meant as its value.
    let is_name = |word: &&String| !word.is_empty() && !word.starts_with('-') && !word.contains('=');
    let end = first + 1 + words[first + 1..].iter().take_while(is_name).count();
    // The files of `apply` make one plan, or each would delete what the others list.
    if form.noun == "apply" {
        let files = words[first..end].iter().flat_map(|path| ["--file".to_owned(), path.clone()]);
        return vec![[&words[..first], &Vec::from_iter(files), &words[end..]].concat()];
    }
    let with_name = |name: &String| [&words[..first], std::slice::from_ref(name), &words[end..]].concat();
    // Brokers that leave together need one plan, or replicas would move from one of them to the next.
    // Topics that are consumed together share --follow, --max and --count.
    if matches!(form.noun, "broker" | "consume") {
        return vec![with_name(&words[first..end].join(","))];
    }
    words[first..end].iter().map(with_name).collect()
}

/// In `topics create orders 3`, the number was meant as the partitions, not as a second topic.
pub fn refuse_number(form: &Form, line: &[String]) -> Result<(), String> {
    let name = form.name_index(line).map(|index| &line[index]);
    match name.filter(|name| name.parse::<u32>().is_ok()) {
        Some(number) if (form.noun, form.verb) == ("topics", "create") => Err(format!(
            "'{number}' would be a second topic. For that many partitions, write --partitions {number}"
        )),
        _ => Ok(()),
    }
}

/// Repeats `--config` before each further `key=value`.
fn with_config_flags(words: &[String]) -> Vec<String> {
    let mut all: Vec<String> = Vec::new();
    for word in words {
        let follows_config = match all.as_slice() {
            [.., last] if last.starts_with("--config=") => true,
            [.., flag, _] => flag == "--config",
            _ => false,
        };
        if follows_config && word.contains('=') && !word.starts_with('-') {
            all.push("--config".to_owned());
        }
        all.push(word.clone());
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_name_gets_all_flags() {
        for (noun, line, expected) in [
            ("topics", "delete a b --if-exists", &["a --if-exists", "b --if-exists"][..]),
            ("topics", "create --partitions 3 a b", &["--partitions 3 a", "--partitions 3 b"]),
            ("topics", "create --config a=1 b=2 c=3 t", &["--config a=1 --config b=2 --config c=3 t"]),
            ("topics", "create t --config=a=1 b=2", &["t --config=a=1 --config b=2"]),
            ("topics", "delete a --if-exists true", &["a --if-exists true"]),
            ("topics", "create t a=1", &["t a=1"]),
            ("broker", "remove 4 5 --json", &["4,5 --json"]),
            ("users", "add alice secret", &["alice secret"]),
        ] {
            let words: Vec<String> = line.split(' ').map(String::from).collect();
            let lines = split(super::super::find(noun, &words).unwrap(), &words[1..]);
            assert_eq!(lines.iter().map(|words| words.join(" ")).collect::<Vec<_>>(), expected);
        }
    }
}

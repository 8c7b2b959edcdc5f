//! The grammar of JAAS. A line is `class flag key=value ...;`. A file has sections: `name { line ... };`.

use text::Fault;

use super::tokens::{Kind, Token, Tokens};
use super::{Module, Options};

const FLAGS: [&str; 4] = ["required", "requisite", "sufficient", "optional"];
const QUOTE_IT: &str = "Write options as name=\"value\", with \\\" for a quote and \\\\ for a backslash";

/// Parses the value of `sasl.jaas.config`.
pub(super) fn modules(line: &str) -> Result<Vec<Module>, Fault> {
    modules_until(&mut Tokens::new(line), &Kind::End)
}

/// Parses a JAAS file into its sections.
pub(super) fn sections(file: &str) -> Result<Vec<(String, Vec<Module>)>, Fault> {
    let mut tokens = Tokens::new(file);
    let mut sections: Vec<(String, Vec<Module>)> = Vec::new();
    loop {
        let first = tokens.next();
        let name = match &first.kind {
            Kind::End => return Ok(sections),
            Kind::Sign(';') => continue,
            Kind::Sign(_) => {
                return Err(fault(&first, "expected the name of a section, such as KafkaServer"));
            }
            Kind::Text(name) => name.clone(),
        };
        if sections.iter().any(|(earlier, _)| *earlier == name) {
            return Err(fault(&first, "a section with this name exists already"));
        }
        let brace = tokens.next();
        if brace.kind != Kind::Sign('{') {
            return Err(fault(&brace, "expected { after the name of the section"));
        }
        sections.push((name, modules_until(&mut tokens, &Kind::Sign('}'))?));
    }
}

fn modules_until(tokens: &mut Tokens, end: &Kind) -> Result<Vec<Module>, Fault> {
    let mut modules = Vec::new();
    loop {
        let first = tokens.next();
        match first.kind {
            ref kind if kind == end => return Ok(modules),
            Kind::Text(class) => modules.push(module(class, tokens)?),
            Kind::End => return Err(fault(&first, "the section does not end with }")),
            Kind::Sign(_) => return Err(fault(&first, "expected the class name of a login module")),
        }
    }
}

fn module(class: String, tokens: &mut Tokens) -> Result<Module, Fault> {
    let flag = tokens.next();
    if !matches!(&flag.kind, Kind::Text(word) if FLAGS.iter().any(|flag| flag.eq_ignore_ascii_case(word))) {
        return Err(fault(&flag, "expected the word required after the class name of the login module"));
    }
    let mut options = Options::new();
    loop {
        let first = tokens.next();
        let key = match &first.kind {
            Kind::Sign(';') => return Ok(Module { class, options }),
            Kind::End | Kind::Sign('}') => {
                return Err(fault(&first, "a semicolon or a closing quote is missing after the last option"));
            }
            Kind::Sign(_) => {
                return Err(fault(&first, format!("expected an option or a semicolon. {QUOTE_IT}")));
            }
            Kind::Text(key) => key.clone(),
        };
        let (Kind::Sign('='), Kind::Text(value)) = (tokens.next().kind, tokens.next().kind) else {
            return Err(fault(&first, format!("this option has no value. {QUOTE_IT}")));
        };
        options.insert(key, value);
    }
}

fn fault(at: &Token, reason: impl Into<String>) -> Fault {
    Fault { line: at.line, column: at.column, reason: reason.into() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jaas::tokens::quote;

    fn value(written: &str) -> String {
        modules(&format!("a.B required key={written};")).unwrap().remove(0).options.remove("key").unwrap()
    }

    #[test]
    fn values_are_read_as_java_reads_them() {
        for (written, expected) in [
            ("word", "word"),
            ("a-b_c$d.e9", "a-b_c$d.e9"),
            ("pässwörd€", "pässwörd€"),
            (r#""a b;c=d/*e*/""#, "a b;c=d/*e*/"),
            (r#"'say "x"'"#, r#"say "x""#),
            (r#""\"\\\n\t\q\u0041""#, "\"\\\n\tqu0041"),
            (r#""\101\0\477\18""#, "A\0'7\u{1}8"),
            (r#""""#, ""),
            ("/* c */ x // d\n", "x"),
            ("x/y\n", "x"),
            ("\"open\r\n", "open"),
            ("first key=second", "second"),
        ] {
            assert_eq!(value(written), expected, "{written}");
        }
    }

    #[test]
    fn any_quoted_text_is_read_back() {
        let signs: Vec<char> = "\\\"'\n\r\t/*;={} a0é\0".chars().collect();
        let mut random = platform::Random::new(1);
        for _ in 0..2000 {
            let length = random.below(8);
            let text: String =
                (0..length).map(|_| signs[random.below(signs.len() as u64) as usize]).collect();
            assert_eq!(value(&quote(&text)), text);
        }
    }

    #[test]
    fn errors_have_a_position_and_no_word_of_the_line() {
        for (line, column, part) in [
            ("hunter2", 8, "required"),
            ("a.B hunter2;", 5, "required"),
            ("a.B required password=\"hunter2\"", 32, "semicolon"),
            ("a.B required password=\"hunter2;", 32, "closing quote"),
            ("a.B required password=x hunter2;", 25, "no value"),
            ("a.B required password=x!hunter2;", 24, "expected an option"),
            ("a.B required password=x;hunter2;", 32, "required"),
        ] {
            let fault = modules(line).err().unwrap();
            assert!(fault.reason.contains(part) && !fault.reason.contains("hunter2"), "{line}: {fault}");
            assert_eq!(fault.column, column, "{line}");
        }
    }
}

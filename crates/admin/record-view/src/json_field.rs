//! Finds a field in JSON text without building a tree, so that numbers keep their digits and a large value takes no
//! further memory.

use std::cell::OnceCell;
use std::fmt;

use serde::Deserializer;
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

const STEPS_MAX: usize = 32;

/// A path such as `user.name`, `$.items[0].id`, `items.*.id` or `["a.b"].c`.
#[derive(Debug, PartialEq, Eq)]
pub struct FieldPath(Vec<String>);

impl FieldPath {
    pub fn parse(text: &str) -> Result<FieldPath, String> {
        let invalid =
            || format!("The field is not a path of at most {STEPS_MAX} steps: write it like items[0].id");
        let mut rest = text.strip_prefix('$').filter(|rest| rest.starts_with(['.', '['])).unwrap_or(text);
        let mut steps = Vec::new();
        while !rest.is_empty() {
            if let Some((name, after)) = json_name(rest) {
                steps.push(name);
                rest = after;
                continue;
            }
            let step = if let Some(quoted) = rest.strip_prefix("[\"") {
                quoted.split_once("\"]")
            } else if let Some(index) = rest.strip_prefix('[') {
                index.split_once(']')
            } else {
                let name = rest.strip_prefix('.').unwrap_or(rest);
                name.split_at_checked(name.find(['.', '[']).unwrap_or(name.len()))
            };
            let (step, after) = step.filter(|(step, _)| !step.is_empty()).ok_or_else(invalid)?;
            steps.push(step.to_owned());
            rest = after;
        }
        FieldPath::of_steps(steps).ok_or_else(invalid)
    }

    pub fn of_steps(steps: Vec<String>) -> Option<FieldPath> {
        (steps.len() <= STEPS_MAX).then_some(FieldPath(steps))
    }

    pub fn steps(&self) -> &[String] {
        &self.0
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The JSON of the first field at this path.
    pub fn first(&self, json: &[u8]) -> Option<String> {
        if self.is_empty() {
            return serde_json::from_slice::<&RawValue>(json).ok().map(|whole| whole.get().to_owned());
        }
        let found = OnceCell::new();
        any_below(str::from_utf8(json).ok()?, &self.0, &|field| found.set(field.to_owned()).is_ok());
        found.into_inner()
    }

    /// Whether a field at this path passes the test. The test gets a string without its quotes, and other values as
    /// JSON.
    pub fn any(&self, json: &[u8], test: &dyn Fn(&str) -> bool) -> bool {
        let unquoted = |field: &str| match field.starts_with('"') {
            true => serde_json::from_str::<String>(field).is_ok_and(|text| test(&text)),
            false => test(field),
        };
        str::from_utf8(json).is_ok_and(|json| any_below(json, &self.0, &unquoted))
    }
}

/// The name in a leading `["name"]` with JSON's escapes, and the text after it.
fn json_name(text: &str) -> Option<(String, &str)> {
    let inside = text.strip_prefix('[')?;
    let mut strings = serde_json::Deserializer::from_str(inside).into_iter::<String>();
    let name = strings.next()?.ok()?;
    Some((name, inside.get(strings.byte_offset()..)?.strip_prefix(']')?))
}

fn any_below(json: &str, steps: &[String], test: &dyn Fn(&str) -> bool) -> bool {
    match steps.split_first() {
        Some((step, rest)) => serde_json::Deserializer::from_str(json)
            .deserialize_any(Step { step, rest, test })
            .unwrap_or(false),
        None => test(json),
    }
}

struct Step<'a> {
    step: &'a str,
    rest: &'a [String],
    test: &'a dyn Fn(&str) -> bool,
}

impl<'de> Visitor<'de> for Step<'_> {
    type Value = bool;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object or an array")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<bool, A::Error> {
        let mut is_found = false;
        while let Some((name, value)) = map.next_entry::<String, &RawValue>()? {
            let is_on_path = self.step == "*" || self.step == name;
            is_found = is_found || (is_on_path && any_below(value.get(), self.rest, self.test));
        }
        Ok(is_found)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<bool, A::Error> {
        let (wanted, mut index, mut is_found) = (self.step.parse::<usize>().ok(), 0, false);
        while let Some(value) = items.next_element::<&RawValue>()? {
            let is_on_path = self.step == "*" || wanted == Some(index);
            is_found = is_found || (is_on_path && any_below(value.get(), self.rest, self.test));
            index += 1;
        }
        Ok(is_found)
    }
}

/// The text with its `\uXXXX` escapes replaced by their letters. `None` if it has no such escape.
pub fn unescaped(text: &[u8]) -> Option<Vec<u8>> {
    memchr::memchr_iter(b'\\', text).find(|at| text.get(at + 1) == Some(&b'u'))?;
    let (mut rest, mut plain) = (text, Vec::with_capacity(text.len()));
    while let Some(at) = memchr::memchr(b'\\', rest) {
        plain.extend_from_slice(rest.split_off(..at)?);
        let units = rest.chunks(6).map_while(|escape| {
            u16::from_str_radix(
                str::from_utf8(escape.strip_prefix(b"\\u")?).ok().filter(|hex| hex.len() == 4)?,
                16,
            )
            .ok()
        });
        match char::decode_utf16(units).next() {
            Some(Ok(letter)) => {
                plain.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes());
                rest.split_off(..6 * letter.len_utf16())?;
            }
            _ => plain.extend_from_slice(rest.split_off(..rest.len().min(2))?),
        }
    }
    plain.extend_from_slice(rest);
    Some(plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_find_fields() {
        let json = br#"{"id": 9007199254740993, "a.b": {"c": "x\"y"}, "items": [{"n": 1}, {"n": [2]}], "$ref": null}"#;
        for (path, value, is_found) in [
            ("id", "9007199254740993", true),
            ("id", "9007199254740992", false),
            ("$.items[0].n", "1", true),
            ("items.1.n", "1", false),
            ("items[*].n", "[2]", true),
            (r#"["a.b"].c"#, "x\"y", true),
            ("$ref", "null", true),
            ("id.more", "", false),
        ] {
            assert_eq!(FieldPath::parse(path).unwrap().any(json, &|text| text == value), is_found, "{path}");
        }
        for path in ["a..b", "a[", "a[]", "a.", &"a.".repeat(40)] {
            assert!(FieldPath::parse(path).is_err(), "{path}");
        }
    }

    #[test]
    fn escapes_become_letters() {
        let plain = unescaped(br"\u4f60\u597d \ud83d\ude00 \\u0041 \ud83d \u12").unwrap();
        assert_eq!(String::from_utf8(plain).unwrap(), r"你好 😀 \\u0041 \ud83d \u12");
        assert_eq!(unescaped(br"a\nb"), None);
    }
}

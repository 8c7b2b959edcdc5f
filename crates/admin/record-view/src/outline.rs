//! The fields of a long JSON object, for a list that shows only the start of each value.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::json;
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::field::unquoted;

/// The pages offer the fields down to this depth.
const DEPTH_MAX: usize = 3;
const MEMBER_BYTES_MAX: usize = 200;
const BYTES_MAX: usize = 32 << 10;

/// A JSON object in which each long member is a string with its start.
#[derive(Debug, Default, Serialize, ToSchema)]
#[schema(as = MessageOutline)]
pub struct Outline {
    pub text: String,
    /// Whether members are left out, because there are too many.
    pub is_cut: bool,
}

impl Outline {
    /// `None` unless the text is a JSON object.
    pub fn of(json: &str) -> Option<Outline> {
        let mut outline = Outline::default();
        outline.object(json, 1)?;
        Some(outline)
    }

    fn object(&mut self, json: &str, depth: usize) -> Option<()> {
        let members: BTreeMap<String, &RawValue> = serde_json::from_str(json).ok()?;
        let mut members = Vec::from_iter(members);
        members.sort_by_key(|(_, member)| member.get().as_ptr());
        self.text.push('{');
        for (index, (name, member)) in members.into_iter().enumerate() {
            if self.text.len() + name.len() > BYTES_MAX {
                self.is_cut = true;
                break;
            }
            self.text += &format!("{}{}:", if index > 0 { "," } else { "" }, json!(name));
            let member = member.get();
            if member.len() <= MEMBER_BYTES_MAX {
                self.text += member;
            } else if depth == DEPTH_MAX || self.object(member, depth + 1).is_none() {
                let text = unquoted(member);
                let start = &text[..text.floor_char_boundary(MEMBER_BYTES_MAX)];
                let mark = if start.len() < text.len() { "…" } else { "" };
                self.text += &json!(format!("{start}{mark}")).to_string();
            }
        }
        self.text.push('}');
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_fields_stay_and_long_ones_are_cut() {
        let json = format!(r#"{{"z": {{"note": "{}", "n": 1.10}}, "a": [1]}}"#, "é".repeat(5000));
        let expected = format!(r#"{{"z":{{"note":"{}…","n":1.10}},"a":[1]}}"#, "é".repeat(100));
        assert_eq!(Outline::of(&json).unwrap().text, expected);
        let wide = serde_json::Map::from_iter((0..9000).map(|n| (n.to_string(), n.into())));
        let outline = Outline::of(&json!({ "wide": wide, "last": 1 }).to_string()).unwrap();
        assert!(outline.is_cut && outline.text.parse::<serde_json::Value>().is_ok());
        assert!(Outline::of("[1]").is_none());
    }
}

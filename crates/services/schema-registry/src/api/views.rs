//! A schema as the answers show it.

use std::borrow::Cow;

use gateway::ApiError;
use serde::Serialize;

use super::errors::{invalid_schema, no_schema_tags};
use super::{Answer, Call, Outcome, parsing, write_json};
use crate::content::Content;
use crate::record::Version;
use crate::subject;

/// Capacity for the members of an answer beside the text.
const HEAD_BYTES: usize = 256;

/// Its `Serialize` lacks the text of the schema, so answers use `View::write`.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct View<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<i32>,
    pub guid: String,
    #[serde(flatten)]
    pub content: Cow<'a, Content>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_id: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ts: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deleted: Option<bool>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<&'a str>,
}

impl View<'_> {
    pub fn reply(&self) -> Answer {
        let mut body = Vec::with_capacity(HEAD_BYTES + 2 * self.content.schema.len());
        self.write(&mut body)?;
        Ok(Outcome { body, ..Outcome::default() })
    }

    pub fn write(&self, body: &mut Vec<u8>) -> Result<(), ApiError> {
        write_json(self, body)?;
        body.pop();
        body.extend(br#","schema":"#);
        write_text(&self.content.schema, body)?;
        body.push(b'}');
        Ok(())
    }
}

/// Writes a JSON string. Every fifth byte of a schema is a quote, and serde_json stops and copies at each one, which was the
/// largest part of a look-up. This loop has no branch for them.
fn write_text(text: &str, body: &mut Vec<u8>) -> Result<(), ApiError> {
    if text.bytes().min().is_some_and(|lowest| lowest < b' ') {
        return write_json(text, body);
    }
    body.push(b'"');
    let mut end = body.len();
    body.resize(end + 2 * text.len(), b'\\');
    let buffer = body.as_mut_slice();
    for byte in text.bytes() {
        end += usize::from((byte == b'"') | (byte == b'\\'));
        buffer[end] = byte;
        end += 1;
    }
    body.truncate(end);
    body.push(b'"');
    Ok(())
}

impl<'a> Call<'a> {
    /// The version in the `format` and the `referenceFormat` that the request asks for.
    pub fn view<'b>(&self, version: &'b Version) -> Result<View<'b>, ApiError> {
        if self.request.text("findTags").is_some() {
            return Err(no_schema_tags("findTags"));
        }
        let context = subject::context(&version.subject);
        let mut content = Cow::Borrowed(&*version.content);
        if let Some(style) = self.request.text("format")
            && !schemas::is_cancelled()
        {
            let parsed = parsing::parse(self.state, context, &content)?;
            if let Some(text) = parsed.formatted(style).map_err(invalid_schema)? {
                content.to_mut().schema = text;
            }
        }
        if self.request.text("referenceFormat").is_some_and(|style| style.eq_ignore_ascii_case("qualified")) {
            for reference in &mut content.to_mut().references {
                reference.subject = subject::resolve(context, &reference.subject);
            }
        }
        Ok(View {
            subject: Some(&version.subject),
            version: Some(version.number),
            id: Some(version.id),
            guid: version.guid.to_string(),
            content,
            ts: Some(version.timestamp),
            deleted: Some(version.is_deleted),
            ..View::default()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use testkit::fuzzing::{each_seed, pick};

    #[test]
    fn a_text_is_written_as_the_library_writes_it() {
        each_seed(200, |random| {
            let text: String =
                (0..random.below(6)).map(|_| *pick(&['"', '\\', 'a', 'é', '\n', ' '], random)).collect();
            let mut body = vec![b' '];
            write_text(&text, &mut body).unwrap();
            assert_eq!(body[1..], serde_json::to_vec(&text).unwrap());
        });
    }
}

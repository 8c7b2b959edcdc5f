//! A schema as the answers show it.

use std::borrow::Cow;

use gateway::ApiError;
use serde::Serialize;

use super::errors::{invalid_schema, no_schema_tags};
use super::{Call, parsing};
use crate::content::Content;
use crate::record::Version;
use crate::subject;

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

impl<'a> Call<'a> {
    /// The version in the `format` and the `referenceFormat` that the request asks for.
    pub fn view<'b>(&self, version: &'b Version) -> Result<View<'b>, ApiError> {
        if self.request.text("findTags").is_some() {
            return Err(no_schema_tags("findTags"));
        }
        let context = subject::context(&version.subject);
        let mut content = Cow::Borrowed(&*version.content);
        if let Some(style) = self.request.text("format") {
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
            guid: self.state.guid(version).to_string(),
            content,
            ts: Some(version.timestamp),
            deleted: Some(version.is_deleted),
            ..View::default()
        })
    }
}

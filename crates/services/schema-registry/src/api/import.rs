//! Schemas that come from another registry. An import keeps the text byte for byte, because the GUID in the headers of
//! old records is its hash, and takes what that registry may hold even if it cannot be parsed here.

use gateway::ApiError;
use schemas::{Format, Schema};
use serde::de::IgnoredAny;

use super::matching::Candidate;
use super::registration::Proposal;
use super::{Call, parsing};
use crate::content::{Content, Forms};
use crate::subject;

impl Call<'_> {
    /// What an import stores under the id.
    pub fn imported(self, subject: &str, proposal: &Proposal, id: i32) -> Result<Content, ApiError> {
        let sent = self.as_sent(subject, proposal.clone())?;
        let format = parsing::format(&sent.schema_type)?;
        let is_stored_form = is_stored_form(format, &sent.schema);
        let candidate = match self.candidate(subject, proposal.clone()) {
            Ok(candidate) => candidate,
            Err(_) if is_stored_form && Schema::is_well_formed(format, &sent.schema) => return Ok(sent),
            Err(error) => return Err(error),
        };
        // An id has one text. If an earlier import has brought the schema in another spelling, that one stays.
        let context = self.state.context(subject::context(subject));
        let origin = context.and_then(|context| context.schemas.get(&id)).map(|taken| &taken.origin);
        if let Some(taken) = self.find(&candidate, origin.into_iter())
            && taken.content.metadata == sent.metadata
            && taken.content.references.is_empty() == sent.references.is_empty()
        {
            return Ok((*taken.content).clone());
        }
        Ok(if is_stored_form { sent } else { Content { schema: candidate.parsed.canonical(), ..sent } })
    }

    /// The content of a new version. If an earlier release has stored it with shorter numbers, or an import has kept the
    /// very text that is sent, the schema gets that id in other subjects too.
    pub fn known_spelling(self, subject: &str, candidate: Candidate, sent: &str) -> Content {
        let Candidate { content, parsed, is_normalized } = candidate;
        let Some(context) = self.state.context(subject::context(subject)) else { return content };
        let is_known = |content: &Content| {
            context.with_guid(content.guid()).any(|(_, registered)| *registered.origin.content == *content)
        };
        if is_known(&content) {
            return content;
        }
        let shortened = (parsed.format() == Format::Json).then(|| parsed.with_short_numbers(is_normalized));
        // A request without a text inherits one.
        let as_sent = (!is_normalized && !sent.trim().is_empty()).then(|| sent.to_owned());
        let others = shortened.into_iter().chain(as_sent).filter(|text| *text != content.schema);
        let known = others
            .map(|schema| Content { schema, forms: Forms::default(), ..content.clone() })
            .find(is_known);
        known.unwrap_or(content)
    }
}

/// False for what no registry gives out and not every client reads: a descriptor in base64, and JSON with comments.
fn is_stored_form(format: Format, text: &str) -> bool {
    match format {
        Format::Protobuf => text.contains([';', '{']) && !text.starts_with('\u{feff}'),
        Format::Avro | Format::Json => serde_json::from_str::<IgnoredAny>(text).is_ok(),
    }
}

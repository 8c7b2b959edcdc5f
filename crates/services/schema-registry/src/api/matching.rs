//! Finds the stored version that a proposed schema repeats, also if the two are written differently.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use schemas::{Format, Schema};

use super::{Call, parsing};
use crate::content::{Content, Form, Forms, Metadata, VERSION_PROPERTY};
use crate::record::Version;
use crate::subject;

/// A proposed schema in the form in which it would be stored.
pub struct Candidate {
    pub content: Content,
    pub parsed: Schema,
    pub is_normalized: bool,
}

impl<'a> Call<'a> {
    /// The newest of the versions that is the candidate. Another registry, or another `normalize`, may have stored it with
    /// another text. The classes that Avro generates have a schema without references, which finds the version with them.
    pub fn find(
        self,
        candidate: &Candidate,
        versions: impl DoubleEndedIterator<Item = &'a Version> + Clone,
    ) -> Option<&'a Version> {
        let wanted = &candidate.content;
        // Most requests have the stored text, and need no other form.
        let hash = LazyCell::new(|| Forms::hash(&compared_text(&candidate.parsed, candidate.is_normalized)));
        let references = BTreeSet::from_iter(&wanted.references);
        let may_be_inlined = references.is_empty() && candidate.parsed.format() == Format::Avro;
        let is_equivalent = |version: &Version, is_normalized: bool, hash: [u8; 16]| {
            let stored = &*version.content;
            let is_inlined = may_be_inlined && !stored.references.is_empty();
            let form = Form { is_normalized, is_inlined };
            let hash_of =
                |content: &Content| content.forms.get(form, || self.text_in(form, &version.subject, content));
            // The stored text of a JSON Schema can compare differently from the sent one: `1.5e1` is stored as `15`.
            let is_wanted = |found| {
                found == hash || (candidate.parsed.format() == Format::Json && hash_of(wanted) == Some(found))
            };
            (&stored.schema_type, &stored.rule_set) == (&wanted.schema_type, &wanted.rule_set)
                && !schemas::is_cancelled()
                && has_metadata_of(version, wanted)
                && (is_inlined || BTreeSet::from_iter(&stored.references) == references)
                && hash_of(stored).is_some_and(is_wanted)
        };
        let is_equal = |version: &&Version| *version.content == *wanted;
        // Karapace sorts what it stores, so the order in which the producers write the members is lost.
        let sorted_hash = LazyCell::new(|| Forms::hash(&compared_text(&candidate.parsed, true)));
        let is_sorted_copy = |version: &&Version| {
            version.content.has_sorted_members() && is_equivalent(version, true, *sorted_hash)
        };
        versions
            .clone()
            .rfind(is_equal)
            .or_else(|| {
                versions.clone().rfind(|version| is_equivalent(version, candidate.is_normalized, *hash))
            })
            .or_else(|| versions.rev().find(is_sorted_copy))
    }

    fn text_in(self, form: Form, subject: &str, content: &Content) -> Option<String> {
        let mut parsed = parsing::parse(self.state, subject::context(subject), content).ok()?;
        if form.is_inlined {
            parsed = Schema::parse(Format::Avro, &parsed.formatted("resolved").ok()??, &[]).ok()?;
        }
        Some(compared_text(&parsed, form.is_normalized))
    }
}

fn compared_text(schema: &Schema, is_normalized: bool) -> String {
    if is_normalized { schema.sorted() } else { schema.with_short_numbers(false) }
}

/// The number of the version counts only if the wanted metadata has one.
fn has_metadata_of(version: &Version, wanted: &Content) -> bool {
    let stored = &*version.content;
    let is_its_number = |number: &str| match stored.property(VERSION_PROPERTY) {
        Some(noted) => noted == number,
        None => number.parse() == Ok(version.number),
    };
    wanted.property(VERSION_PROPERTY).is_none_or(is_its_number)
        && Metadata::unnumbered(stored.metadata.as_deref())
            == Metadata::unnumbered(wanted.metadata.as_deref())
}

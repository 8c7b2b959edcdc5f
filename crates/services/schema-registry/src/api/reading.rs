//! The endpoints that read schemas, subjects and contexts.

use std::collections::{BTreeMap, BTreeSet};

use gateway::ApiError;
use serde_json::json;

use super::errors::{no_matching_schema, schema_not_found, subject_not_found, version_not_found};
use super::views::View;
use super::{Answer, Call, Outcome, reply};
use crate::record::Version;
use crate::state::Registered;
use crate::subject::{self, ALL_CONTEXTS, DEFAULT_CONTEXT};

const SCHEMAS_MAX: usize = 1000;
const UNLIMITED: usize = usize::MAX;

/// `None` is the latest version.
pub fn version_number(text: &str) -> Result<Option<i32>, ApiError> {
    match text.trim().parse() {
        Ok(number @ 1..) => Ok(Some(number)),
        Ok(-1) => Ok(None),
        _ if text.trim().eq_ignore_ascii_case("latest") => Ok(None),
        _ => Err(ApiError::new(
            42202,
            format!("The version '{text}' is invalid: write a number from 1 to 2^31-1, or \"latest\"."),
        )),
    }
}

fn text(view: View) -> Answer {
    Ok(Outcome { body: view.content.into_owned().schema.into_bytes(), ..Outcome::default() })
}

impl<'a> Call<'a> {
    /// Whether `deleted` and `deletedOnly` let this version be seen.
    pub fn shows(&self, version: &Version) -> bool {
        match version.is_deleted {
            true => self.request.flag("deleted") || self.request.flag("deletedOnly"),
            false => !self.request.flag("deletedOnly"),
        }
    }

    /// The versions of a subject that the request may see. There is at least one.
    pub fn visible(
        self,
        subject: &str,
    ) -> Result<impl DoubleEndedIterator<Item = &'a Version> + Clone + use<'a>, ApiError> {
        let versions = self.state.versions(subject).filter(move |version| self.shows(version));
        if versions.clone().next_back().is_none() { Err(subject_not_found(subject)) } else { Ok(versions) }
    }

    pub fn version(self, subject: &str, number: &str) -> Result<&'a Version, ApiError> {
        let wanted = version_number(number)?;
        let mut versions = self.visible(subject)?;
        let found = match wanted {
            Some(number) => {
                self.state.version(&(subject.into(), number)).filter(|version| self.shows(version))
            }
            None => versions.next_back(),
        };
        found.ok_or_else(|| version_not_found(number))
    }

    fn uses(self, registered: &'a Registered) -> impl Iterator<Item = &'a Version> {
        registered.places.iter().filter_map(move |place| self.state.version(place))
    }

    /// The view of a schema without its id. It has a subject and a version if the request names a subject that uses it.
    fn view_of(self, registered: &'a Registered) -> Result<View<'a>, ApiError> {
        let hinted = self.hinted_place(registered).and_then(|place| {
            if registered.origin.is_at(place) { Some(&registered.origin) } else { self.state.version(place) }
        });
        let version = hinted.unwrap_or(&registered.origin);
        let context =
            self.request.flag("fetchMaxId").then(|| self.state.context(subject::context(&version.subject)));
        let view =
            View { id: None, max_id: context.flatten().map(|context| context.id_max), ..self.view(version)? };
        if hinted.is_some() {
            return Ok(view);
        }
        // The copy of the first version spares most look-ups the search for the others.
        let is_origin_live = !version.is_deleted && registered.places.contains(&version.place());
        let is_deleted = !is_origin_live && self.uses(registered).all(|each| each.is_deleted);
        Ok(View { subject: None, version: None, deleted: Some(is_deleted), ..view })
    }

    pub fn by_id(self, id: &str) -> Answer {
        self.view_of(self.registered(id)?)?.reply()
    }

    pub fn text_by_id(self, id: &str) -> Answer {
        text(self.view_of(self.registered(id)?)?)
    }

    pub fn subjects_of_id(self, id: &str) -> Answer {
        let uses = self.uses(self.registered(id)?).filter(|version| self.shows(version));
        reply(self.request.page(uses.map(|version| &*version.subject).collect::<BTreeSet<_>>(), UNLIMITED)?)
    }

    pub fn versions_of_id(self, id: &str) -> Answer {
        let uses = self.uses(self.registered(id)?).filter(|version| self.shows(version));
        reply(self.request.page(
            uses.map(|version| json!({"subject": *version.subject, "version": version.number})),
            UNLIMITED,
        )?)
    }

    fn with_guid(self, guid: &str) -> Result<Vec<(&'a str, i32, &'a Registered)>, ApiError> {
        let parsed = guid.parse().map_err(|_| schema_not_found(guid))?;
        let all = self
            .state
            .contexts()
            .flat_map(|(name, context)| context.with_guid(parsed).map(move |(id, each)| (name, id, each)));
        Some(all.collect::<Vec<_>>()).filter(|found| !found.is_empty()).ok_or_else(|| schema_not_found(guid))
    }

    pub fn by_guid(self, guid: &str) -> Answer {
        self.view_of(self.with_guid(guid)?[0].2)?.reply()
    }

    pub fn ids_of_guid(self, guid: &str) -> Answer {
        reply(
            self.with_guid(guid)?
                .iter()
                .map(|(context, id, _)| json!({"context": context, "id": id}))
                .collect::<Vec<_>>(),
        )
    }

    /// `default` applies if the request has neither `subjectPrefix` nor a context in its path.
    fn prefix(self, default: &str) -> String {
        match self.request.all("subjectPrefix").next() {
            Some(prefix) if prefix.starts_with(ALL_CONTEXTS) && self.request.context == DEFAULT_CONTEXT => {
                prefix.to_owned()
            }
            None if !self.request.names_context => default.to_owned(),
            prefix => self.subject(prefix.unwrap_or_default().trim_start_matches(ALL_CONTEXTS)),
        }
    }

    pub fn subjects(self) -> Answer {
        let prefix = self.prefix(ALL_CONTEXTS);
        let mut names: Vec<&str> = self
            .state
            .with_prefix(&prefix)
            .filter(|each| self.shows(each))
            .map(|each| &*each.subject)
            .collect();
        names.dedup();
        names.retain(|name| !self.request.flag("deletedOnly") || self.state.live(name).next().is_none());
        reply(self.request.page(names, UNLIMITED)?)
    }

    pub fn schemas(self) -> Answer {
        let prefix = self.prefix("");
        let aliases = if self.request.flag("aliases") { self.aliases() } else { BTreeMap::new() };
        let mut versions: Vec<&Version> = self.state.with_prefix(&prefix).collect();
        for (target, names) in &aliases {
            let has_prefix = |name: &str| subject::has_prefix(name, &prefix);
            if !has_prefix(target) && names.iter().copied().any(has_prefix) {
                versions.extend(self.state.versions(target));
            }
        }
        if !aliases.is_empty() {
            versions.sort_by_key(|version| (&*version.subject, version.number));
        }
        versions.retain(|version| self.shows(version));
        if self.request.flag("latestOnly") {
            versions = versions
                .chunk_by(|left, right| left.subject == right.subject)
                .filter_map(|all| all.last().copied())
                .collect();
        }
        if let Some(wanted) = self.request.text("ruleType") {
            versions.retain(|version| {
                version.content.rule_set.as_ref().is_some_and(|rules| rules.has_type(wanted))
            });
        }
        let mut body = vec![b'['];
        for version in self.request.page(versions, SCHEMAS_MAX)? {
            body.extend((body.len() > 1).then_some(b','));
            let aliases = aliases.get(&*version.subject).cloned().unwrap_or_default();
            View { aliases, ..self.view(version)? }.write(&mut body)?;
        }
        body.push(b']');
        Ok(Outcome { body, ..Outcome::default() })
    }

    /// The names that stand for each subject.
    fn aliases(self) -> BTreeMap<String, Vec<&'a str>> {
        let mut aliases: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for (name, config) in &self.state.configs {
            if let Some(alias) = config.alias.as_deref().filter(|alias| !alias.is_empty()) {
                aliases.entry(subject::resolve(subject::context(name), alias)).or_default().push(name);
            }
        }
        aliases
    }

    pub fn version_numbers(self, name: &str) -> Answer {
        let subject = self.readable(name);
        let visible = self.visible(&subject)?;
        if self.request.flag("deletedAsNegative") {
            let signed =
                |each: &Version| if each.is_deleted { each.number.saturating_neg() } else { each.number };
            return reply(self.request.page(self.state.versions(&subject).map(signed), UNLIMITED)?);
        }
        reply(self.request.page(visible.map(|version| version.number), UNLIMITED)?)
    }

    pub fn by_version(self, name: &str, number: &str) -> Answer {
        self.view(self.version(&self.readable(name), number)?)?.reply()
    }

    pub fn text_by_version(self, name: &str, number: &str) -> Answer {
        text(self.view(self.version(&self.readable(name), number)?)?)
    }

    pub fn referrers(self, name: &str, number: &str) -> Answer {
        let referrers =
            self.state.referrers(self.version(&self.readable(name), number)?).filter(|each| self.shows(each));
        reply(self.request.page(referrers.map(|version| version.id).collect::<BTreeSet<_>>(), UNLIMITED)?)
    }

    pub fn by_metadata(self, name: &str) -> Answer {
        let pairs = || self.request.all("key").zip(self.request.all("value"));
        let has_all =
            |version: &&Version| pairs().all(|(key, value)| version.content.property(key) == Some(value));
        let found = self.visible(&self.readable(name))?.rev().find(has_all);
        self.view(found.ok_or_else(no_matching_schema)?)?.reply()
    }

    pub fn contexts(self) -> Answer {
        let used =
            self.state.contexts().filter(|(_, context)| context.is_listed || !context.schemas.is_empty());
        let names: BTreeSet<&str> = used.map(|(name, _)| name).chain([DEFAULT_CONTEXT]).collect();
        let prefix = super::request::context_name(self.request.text("contextPrefix").unwrap_or_default());
        reply(self.request.page(names.into_iter().filter(|name| name.starts_with(&prefix)), UNLIMITED)?)
    }
}

//! Registers a schema, and looks one up. Within a context, equal content has one id.

use std::sync::Arc;

use gateway::ApiError;
use serde::Deserialize;
use serde_json::Value;

use super::deletion::tombstone;
use super::errors::{
    invalid_rules, invalid_schema, invalid_subject, no_matching_schema, no_schema_tags, not_permitted,
};
use super::matching::Candidate;
use super::views::View;
use super::{Answer, Call, Outcome, parsing};
use crate::config::{Config, Mode};
use crate::content::{self, Content, Metadata, Reference, RuleSet, VERSION_PROPERTY, or_default};
use crate::record::{Record, Version};
use crate::subject::{self, DEFAULT_CONTEXT};

/// The body of a request. Unknown fields are ignored, because newer clients send them.
#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Proposal {
    #[serde(deserialize_with = "or_default")]
    schema: String,
    schema_type: Option<String>,
    #[serde(deserialize_with = "or_default")]
    references: Vec<Reference>,
    /// 0 is any version, and -1 says that only the latest version counts as a duplicate.
    #[serde(alias = "newVersion", deserialize_with = "version_or_any")]
    version: i32,
    #[serde(deserialize_with = "gateway::quoted::optional")]
    id: Option<i32>,
    metadata: Option<Box<Metadata>>,
    rule_set: Option<Box<RuleSet>>,
    #[serde(alias = "tagsToAdd", deserialize_with = "or_default")]
    schema_tags_to_add: Vec<Value>,
    #[serde(alias = "tagsToRemove", deserialize_with = "or_default")]
    schema_tags_to_remove: Vec<Value>,
    #[serde(deserialize_with = "or_default")]
    propagate_schema_tags: bool,
    rules_to_merge: Option<RuleSet>,
    #[serde(deserialize_with = "or_default")]
    rules_to_remove: Vec<String>,
}

fn version_or_any<'de, D: serde::Deserializer<'de>>(json: D) -> Result<i32, D::Error> {
    Ok(gateway::quoted::optional(json)?.unwrap_or(0))
}

impl Proposal {
    /// Takes what is missing from the latest version, and adds the config's metadata and rules.
    fn inheriting(mut self, latest: Option<&Content>, config: &Config) -> Proposal {
        if let Some(latest) = latest {
            if self.schema.trim().is_empty() {
                (self.schema, self.references) = (latest.schema.clone(), latest.references.clone());
                self.schema_type = Some(latest.schema_type.clone());
            }
            self.metadata = self.metadata.or_else(|| Metadata::unnumbered(latest.metadata.as_deref()));
            self.rule_set = self.rule_set.or_else(|| latest.rule_set.clone());
        }
        let (metadata, rules) = (self.metadata.as_deref(), self.rule_set.as_deref());
        self.metadata =
            Metadata::merged([config.default_metadata.as_ref(), metadata, config.override_metadata.as_ref()]);
        self.rule_set =
            RuleSet::merged([config.default_rule_set.as_ref(), rules, config.override_rule_set.as_ref()]);
        self
    }
}

impl<'a> Call<'a> {
    /// The proposal with its text untouched.
    pub fn as_sent(self, subject: &str, proposal: Proposal) -> Result<Content, ApiError> {
        let Proposal { schema, schema_type, mut references, metadata, rule_set, .. } = proposal;
        if schema.trim().is_empty() {
            return Err(invalid_schema("the field \"schema\" is empty"));
        } else if !proposal.schema_tags_to_add.is_empty() || !proposal.schema_tags_to_remove.is_empty() {
            return Err(no_schema_tags("schemaTagsToAdd and schemaTagsToRemove"));
        } else if proposal.propagate_schema_tags {
            return Err(no_schema_tags("propagateSchemaTags"));
        }
        self.check_storable(subject, &schema)?;
        let context = subject::context(subject);
        for reference in &mut references {
            reference.version = parsing::target(self.state, context, reference)?.number;
        }
        let schema_type = parsing::format(&content::schema_type(schema_type))?.name().to_owned();
        Ok(Content { schema_type, references, metadata, rule_set, schema, ..Content::default() })
    }

    pub fn candidate(self, subject: &str, proposal: Proposal) -> Result<Candidate, ApiError> {
        let mut content = self.as_sent(subject, proposal)?;
        let is_normalized =
            self.request.flag("normalize") || self.state.config(subject).normalize == Some(true);
        if is_normalized {
            content.references.sort();
            content.references.dedup();
        }
        let parsed = parsing::parse(self.state, subject::context(subject), &content)?;
        content.schema = parsing::stored_text(&parsed, is_normalized);
        Ok(Candidate { content, parsed, is_normalized })
    }

    /// The proposal as the next version of the subject.
    pub fn next_candidate(
        self,
        subject: &str,
        proposal: Proposal,
        config: &Config,
    ) -> Result<Candidate, ApiError> {
        let latest = self.state.live(subject).next_back().map(|version| &*version.content);
        self.candidate(subject, proposal.inheriting(latest, config))
    }

    pub fn look_up(self, name: &str) -> Answer {
        let subject = self.readable(name);
        let proposal: Proposal = self.request.json()?;
        let versions = self.visible(&subject)?;
        let mut found = self.find_proposal(&subject, proposal.clone(), versions.clone())?;
        if found.is_none() {
            // A registration adds inherited metadata and rules, and the same request must find its result.
            let latest = self.state.live(&subject).next_back().map(|version| &*version.content);
            let inherited = proposal.clone().inheriting(latest, &self.state.config(&subject));
            if inherited.metadata != proposal.metadata || inherited.rule_set != proposal.rule_set {
                found = self.find_proposal(&subject, inherited, versions)?;
            }
        }
        self.view(found.ok_or_else(no_matching_schema)?)?.reply()
    }

    fn find_proposal(
        self,
        subject: &str,
        proposal: Proposal,
        versions: impl DoubleEndedIterator<Item = &'a Version> + Clone,
    ) -> Result<Option<&'a Version>, ApiError> {
        match self.candidate(subject, proposal.clone()) {
            Ok(candidate) => Ok(self
                .find(&candidate, versions.clone())
                .or_else(|| self.find_rounded(subject, &proposal, &candidate, versions))),
            Err(error) => self.find_text(subject, proposal, versions).ok_or(error).map(Some),
        }
    }

    /// The version that an older release has stored for the proposal, without some of what it says.
    fn find_rounded(
        self,
        subject: &str,
        proposal: &Proposal,
        candidate: &Candidate,
        versions: impl DoubleEndedIterator<Item = &'a Version> + Clone,
    ) -> Option<&'a Version> {
        let rounded = Proposal { schema: candidate.parsed.rounded()?, ..proposal.clone() };
        self.find(&self.candidate(subject, rounded).ok()?, versions)
    }

    /// The version with the very text of the proposal. An imported schema that cannot be parsed is found only so.
    fn find_text(
        self,
        subject: &str,
        proposal: Proposal,
        mut versions: impl DoubleEndedIterator<Item = &'a Version>,
    ) -> Option<&'a Version> {
        let sent = self.as_sent(subject, proposal).ok()?;
        versions.rfind(|version| *version.content == sent)
    }

    /// The versions that a proposal may repeat.
    fn repeatable(
        self,
        subject: &str,
        proposal: &Proposal,
    ) -> impl DoubleEndedIterator<Item = &'a Version> + Clone + use<'a> {
        let latest = self.state.live(subject).next_back().map_or(0, |latest| latest.number);
        let number = if proposal.version == -1 { latest } else { proposal.version };
        let id = proposal.id.filter(|id| *id >= 0);
        self.state
            .live(subject)
            .filter(move |each| [0, each.number].contains(&number) && id.is_none_or(|id| id == each.id))
    }

    /// The version that a proposal repeats as it is, without what it would inherit.
    fn duplicate(self, subject: &str, proposal: &Proposal) -> Option<&'a Version> {
        let versions = self.repeatable(subject, proposal);
        versions.clone().next()?;
        match self.candidate(subject, proposal.clone()) {
            Ok(candidate) => self.find(&candidate, versions.clone()).or_else(|| {
                // The complete schema may follow the latest version. A producer with an older one keeps its id.
                let rounded = self.find_rounded(subject, proposal, &candidate, versions)?;
                let is_latest = self.state.live(subject).next_back()?.number == rounded.number;
                let is_writable = self.check_writable(subject).is_ok();
                (!is_latest || !is_writable).then_some(rounded)
            }),
            Err(_) => self.find_text(subject, proposal.clone(), versions),
        }
    }

    pub fn registered_before(self, name: &str) -> Option<Outcome> {
        let (subject, proposal): (_, Proposal) = (self.aliased(name), self.request.json().ok()?);
        self.registered_as(self.duplicate(&subject, &proposal)?, Vec::new()).ok()
    }

    fn registered_as(self, version: &Version, records: Vec<Record>) -> Answer {
        let ts = records.is_empty().then_some(version.timestamp);
        Ok(Outcome { records, ..View { subject: None, deleted: None, ts, ..self.view(version)? }.reply()? })
    }

    pub fn register(self, name: &str) -> Answer {
        self.registered_before(name).map_or_else(|| self.add(&self.aliased(name), self.request.json()?), Ok)
    }

    /// Registers a version again, with other metadata or rules.
    pub fn retag(self, name: &str, number: &str) -> Answer {
        let (subject, mut proposal): (_, Proposal) = (self.aliased(name), self.request.json()?);
        let Content { schema_type, references, metadata, rule_set, schema, .. } =
            (*self.version(&subject, number)?.content).clone();
        let mut rule_set = RuleSet::merged([
            proposal.rule_set.or(rule_set).as_deref(),
            proposal.rules_to_merge.as_ref(),
            None,
        ]);
        rule_set
            .iter_mut()
            .for_each(|rules| rules.remove(&proposal.rules_to_remove.iter().map(String::as_str).collect()));
        proposal.rule_set = rule_set;
        let (metadata, version) =
            (proposal.metadata.or(metadata), if proposal.version > 0 { proposal.version } else { -1 });
        self.add(
            &subject,
            Proposal { schema, schema_type: Some(schema_type), references, metadata, version, ..proposal },
        )
    }

    fn add(self, subject: &str, proposal: Proposal) -> Answer {
        if !subject::is_valid(subject) || subject::split(subject).1.is_empty() {
            return Err(invalid_subject());
        }
        let (config, given_id) = (self.state.config(subject), proposal.id.filter(|id| *id >= 0));
        let is_import = self.is_import(subject, given_id)?;
        proposal.rule_set.iter().try_for_each(|rules| rules.validate()).map_err(invalid_rules)?;
        let mut content = if let Some(id) = given_id {
            if let Some(found) = self.duplicate(subject, &proposal) {
                return self.registered_as(found, Vec::new());
            }
            self.imported(subject, &proposal, id)?
        } else {
            let candidate = self.next_candidate(subject, proposal.clone(), &config)?;
            if let Some(found) = self.find(&candidate, self.repeatable(subject, &proposal)) {
                return self.registered_as(found, Vec::new());
            }
            self.check_new(subject, &candidate, &config)?;
            self.known_spelling(subject, candidate, &proposal.schema)
        };
        let number = self.number(subject, proposal.version, is_import)?;
        if !is_import && self.notes_number(subject, &proposal, &content) {
            let metadata = content.metadata.get_or_insert_default();
            metadata.properties.insert(VERSION_PROPERTY.to_owned(), number.to_string());
        }
        let (id, content) = (self.id(subject, &content, given_id)?, Arc::new(content));
        let version = Version {
            subject: subject.into(),
            number,
            id,
            md5: None,
            guid: content.guid(),
            content,
            is_deleted: false,
            timestamp: 0,
        };
        self.registered_as(&version, self.records(&version))
    }

    /// Whether a new version gets its number into its metadata: if the request names a version, or the metadata has a number.
    fn notes_number(self, subject: &str, proposal: &Proposal, content: &Content) -> bool {
        let inherited = self.state.live(subject).next_back().filter(|_| proposal.metadata.is_none());
        let mut sources = inherited.map(|latest| &*latest.content).into_iter().chain([content]);
        proposal.version != 0 || sources.any(|source| source.property(VERSION_PROPERTY).is_some())
    }

    fn is_import(self, subject: &str, given_id: Option<i32>) -> Result<bool, ApiError> {
        self.check_writable(subject)?;
        match (self.state.mode(subject), given_id) {
            (Mode::ReadWrite, Some(_)) => Err(not_permitted(format!(
                "Subject {subject} is not in import mode, so a schema may not have an id"
            ))),
            (Mode::Import | Mode::Forward, None) => {
                Err(not_permitted(format!("Subject {subject} is in import mode, so a schema needs an id")))
            }
            (_, id) => Ok(id.is_some()),
        }
    }

    fn number(self, subject: &str, given: i32, is_import: bool) -> Result<i32, ApiError> {
        let next = self.state.versions(subject).next_back().map_or(0, |latest| latest.number).checked_add(1);
        let is_taken =
            self.state.version(&(subject.into(), given)).is_some_and(|version| !version.is_deleted);
        match next {
            _ if is_import && is_taken => Err(not_permitted(format!(
                "Version {given} of the subject {subject} exists with another schema"
            ))),
            _ if is_import && given > 0 => Ok(given),
            Some(next) if given <= 0 || given == next => Ok(next),
            Some(next) => Err(invalid_schema(format_args!(
                "the version is {given}, but the next version of the subject is {next}"
            ))),
            None => Err(not_permitted("The subject has reached the highest version")),
        }
    }

    fn id(self, subject: &str, content: &Content, given: Option<i32>) -> Result<i32, ApiError> {
        let Some(context) = self.state.context(subject::context(subject)) else {
            return Ok(given.unwrap_or(1));
        };
        let known = context
            .with_guid(content.guid())
            .find(|(_, registered)| *registered.origin.content == *content)
            .map(|(id, _)| id);
        match (given, given.and_then(|id| context.schemas.get(&id))) {
            (Some(id), Some(taken)) if *taken.origin.content != *content => {
                Err(not_permitted(format!("The id {id} belongs to another schema")))
            }
            // An import repeats the ids of another registry, which may have several for one schema.
            (Some(id), _) => Ok(id),
            (None, _) => known
                .or(context.id_max.checked_add(1))
                .ok_or_else(|| not_permitted("The context has reached the highest id")),
        }
    }

    /// The new version comes before the tombstones of its soft deleted twins, so that their id never vanishes.
    fn records(self, new: &Version) -> Vec<Record> {
        let context = subject::context(&new.subject);
        let is_new_context =
            context != DEFAULT_CONTEXT && !self.state.context(context).is_some_and(|known| known.is_listed);
        let is_twin = |old: &&Version| {
            old.is_deleted
                && old.id == new.id
                && old.number < new.number
                && self.state.referrers(old).next().is_none()
        };
        let twins = self.state.versions(&new.subject).filter(is_twin).map(tombstone);
        let listing = is_new_context.then(|| Record::Context { name: context.to_owned(), exists: true });
        listing.into_iter().chain([Record::Schema(new.clone())]).chain(twins).collect()
    }
}

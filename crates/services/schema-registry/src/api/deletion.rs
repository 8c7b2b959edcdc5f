//! Deletes versions, subjects and contexts. A soft deleted version is hidden, but its id still answers. Only a soft deleted
//! version can be deleted permanently.

use gateway::ApiError;

use super::errors::{not_permitted, subject_not_found, version_not_found};
use super::reading::version_number;
use super::request::context_name;
use super::{Answer, Call, Outcome, write};
use crate::record::{Record, Version};
use crate::subject::{self, DEFAULT_CONTEXT};

pub fn tombstone(version: &Version) -> Record {
    Record::SchemaTombstone(version.subject.clone(), version.number)
}

impl Call<'_> {
    /// Refuses if a version that `stays` refers to this one.
    pub fn check_unused(self, version: &Version, stays: impl Fn(&Version) -> bool) -> Result<(), ApiError> {
        let Some(user) = self.state.referrers(version).find(|user| stays(user)) else { return Ok(()) };
        let (number, subject) = (version.number, &version.subject);
        let text = format!(
            "Version {} of the subject {} refers to version {number} of {subject}: delete it first",
            user.number, user.subject
        );
        Err(ApiError::new(42206, text))
    }

    /// The tombstones for the config and the mode of a subject that ceases to exist.
    fn forget(self, subject: &str) -> impl Iterator<Item = Record> {
        let config =
            self.state.configs.contains_key(subject).then(|| Record::Config(subject.to_owned(), None));
        config
            .into_iter()
            .chain(self.state.modes.contains_key(subject).then(|| Record::Mode(subject.to_owned(), None)))
    }

    pub fn delete_subject(self, name: &str) -> Answer {
        let (subject, is_permanent) = (self.subject(name), self.request.flag("permanent"));
        let versions: Vec<&Version> =
            self.state.versions(&subject).filter(|each| is_permanent || !each.is_deleted).collect();
        let last = self.state.versions(&subject).next_back().ok_or_else(|| subject_not_found(&subject))?;
        self.check_writable(&subject)?;
        if versions.is_empty() {
            return Err(ApiError::new(
                40404,
                format!("Subject '{subject}' was soft deleted. Set permanent=true to delete it permanently"),
            ));
        } else if is_permanent && versions.iter().any(|version| !version.is_deleted) {
            return Err(ApiError::new(
                40405,
                format!("Subject '{subject}' must be soft deleted before it is deleted permanently"),
            ));
        }
        let stays = |user: &Version| *user.subject != subject && (is_permanent || !user.is_deleted);
        versions.iter().try_for_each(|version| self.check_unused(version, stays))?;
        let records = match is_permanent {
            true => versions.iter().rev().copied().map(tombstone).chain(self.forget(&subject)).collect(),
            false => vec![Record::DeleteSubject(subject.clone(), last.number)],
        };
        write(records, versions.iter().map(|version| version.number).collect::<Vec<_>>())
    }

    pub fn delete_version(self, name: &str, number: &str) -> Answer {
        let (subject, is_permanent, wanted) =
            (self.subject(name), self.request.flag("permanent"), version_number(number)?);
        let mut versions = self.state.versions(&subject);
        let count = versions.clone().count();
        let found = versions
            .rfind(|each| wanted.map_or(is_permanent || !each.is_deleted, |number| number == each.number));
        let version = found.ok_or_else(|| {
            if count == 0 { subject_not_found(&subject) } else { version_not_found(number) }
        })?;
        self.check_writable(&subject)?;
        let named = format!("Subject '{subject}' Version {}", version.number);
        let records = match (version.is_deleted, is_permanent) {
            (true, false) => {
                return Err(ApiError::new(
                    40406,
                    format!("{named} was soft deleted. Set permanent=true to delete it permanently"),
                ));
            }
            (false, true) => {
                return Err(ApiError::new(
                    40407,
                    format!("{named} must be soft deleted before it is deleted permanently"),
                ));
            }
            (false, false) => vec![Record::Schema(Version { is_deleted: true, ..version.clone() })],
            (true, true) => {
                [tombstone(version)].into_iter().chain(self.forget(&subject).filter(|_| count == 1)).collect()
            }
        };
        self.check_unused(version, |user| is_permanent || !user.is_deleted)?;
        write(records, version.number)
    }

    pub fn delete_context(self, name: &str) -> Answer {
        let name = context_name(name);
        let scope = subject::join(&name, "");
        if name == DEFAULT_CONTEXT {
            return Err(not_permitted("The default context cannot be deleted"));
        } else if self.state.with_prefix(&scope).next().is_some() {
            return Err(ApiError::new(
                42211,
                format!("The context {name} is not empty: delete its subjects permanently first"),
            ));
        }
        let is_listed = self.state.context(&name).is_some_and(|context| context.is_listed);
        let records = is_listed.then_some(Record::Context { name, exists: false }).into_iter().collect();
        Ok(Outcome { records, ..Outcome::default() })
    }
}

//! Keys and values that have only `data`. As in Confluent's proxy, they are written with the latest schema of the topic's
//! subject. They are base64 if there is no such subject, or if a serializer has already given them a schema id.
//! If the registry cannot say which applies, the record fails: a guess would store bytes that no consumer can read.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use barnabas_schema_client::{Error, Registry, SchemaId};
use gateway::{Access, ApiError};

use crate::with_schema::refusal;

const ABSENT_SUBJECTS_MAX: usize = 1000;

/// What decides the meaning of one key or value.
pub struct Question {
    pub is_key: bool,
    /// The schema id that the decoded bytes or their header appear to have.
    pub id: Option<SchemaId>,
}

#[derive(Clone, Copy)]
pub enum Meaning {
    Base64,
    LatestSchema,
}

/// The subjects that the registry lacked when a login last asked. Their producers go on while the registry is down.
#[derive(Default)]
struct AbsentSubjects(Mutex<HashSet<String>>);

impl AbsentSubjects {
    fn lock(&self) -> MutexGuard<'_, HashSet<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the subject exists, given what the registry has just said.
    fn exists(&self, subject: String, outcome: Result<bool, Error>) -> Result<bool, Error> {
        let mut absent = self.lock();
        match outcome {
            Ok(true) => {
                absent.remove(&subject);
                Ok(true)
            }
            Ok(false) => {
                if absent.len() == ABSENT_SUBJECTS_MAX && !absent.contains(&subject) {
                    absent.clear();
                }
                absent.insert(subject);
                Ok(false)
            }
            Err(error) if error.is_retriable() && absent.contains(&subject) => Ok(false),
            Err(error) => Err(error),
        }
    }
}

/// The meaning for each question. The registry is asked once for each subject, and once for each id that it has not confirmed yet.
pub async fn meanings(
    access: &Access,
    topic: &str,
    questions: &[Question],
) -> Vec<Result<Meaning, ApiError>> {
    let Some(registry) = access.registry() else { return vec![Ok(Meaning::Base64); questions.len()] };
    let mut subjects = HashMap::new();
    let mut meanings = Vec::with_capacity(questions.len());
    let mut unknown_ids = HashSet::new();
    for question in questions {
        if question.id.is_some_and(|id| registry.cached_schema(id, "").is_some()) {
            meanings.push(Ok(Meaning::Base64));
            continue;
        }
        let exists = match subjects.get(&question.is_key) {
            Some(known) => Result::clone(known),
            None => {
                let exists = subject_exists(access, registry, topic, question.is_key).await;
                subjects.insert(question.is_key, exists.clone());
                exists
            }
        };
        if exists == Ok(true) {
            unknown_ids.extend(question.id);
        }
        meanings.push(exists.map(|exists| if exists { Meaning::LatestSchema } else { Meaning::Base64 }));
    }
    if !unknown_ids.is_empty() {
        let registered = registry.run(move |registry| registered_among(registry, unknown_ids)).await;
        for (meaning, question) in meanings.iter_mut().zip(questions) {
            if let (Ok(Meaning::LatestSchema), Some(id)) = (&*meaning, question.id) {
                match &registered {
                    Ok(ids) if ids.contains(&id) => *meaning = Ok(Meaning::Base64),
                    Ok(_) => {}
                    Err(error) => *meaning = Err(error.clone()),
                }
            }
        }
    }
    meanings.into_iter().map(|meaning| meaning.map_err(undecided)).collect()
}

async fn subject_exists(
    access: &Access,
    registry: &Registry,
    topic: &str,
    is_key: bool,
) -> Result<bool, Error> {
    let subject = format!("{topic}-{}", if is_key { "key" } else { "value" });
    let asked = subject.clone();
    let outcome = registry.run(move |registry| has_subject(registry, &asked)).await;
    let absent: Arc<AbsentSubjects> = access.shared();
    absent.exists(subject, outcome)
}

fn has_subject(registry: &Registry, subject: &str) -> Result<bool, Error> {
    match registry.version(subject, None) {
        // The subject of another context does not count: its ids mean nothing to this topic's readers.
        Ok(latest) => Ok(latest.subject == subject),
        Err(error) if error.is_not_found() => Ok(false),
        // An imported schema may not parse. Bytes that begin with a registered id are still stored.
        Err(Error::Schema(_)) => Ok(true),
        Err(error) => Err(error),
    }
}

fn registered_among(registry: &Registry, ids: HashSet<SchemaId>) -> Result<HashSet<SchemaId>, Error> {
    let mut registered = HashSet::new();
    for id in ids {
        match registry.schema(id, "") {
            Ok(_) | Err(Error::Schema(_)) => _ = registered.insert(id),
            // Older registries lack the path for GUIDs, and answer without one of Confluent's codes.
            Err(Error::Refused { status: 404, .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(registered)
}

fn undecided(error: Error) -> ApiError {
    let error = refusal(error);
    let message = format!(
        "Data without a type needs the schema registry. For base64, add \"type\": \"BINARY\". {}",
        error.message
    );
    ApiError { message, ..error }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_subject_that_was_last_seen_absent_outlasts_an_outage() {
        let absent = AbsentSubjects::default();
        let down = Err(Error::Unavailable(String::new()));
        let forbidden = Err(Error::Refused { status: 403, code: 40301, message: String::new() });
        for (outcome, expected) in [
            (down.clone(), None),
            (Ok(false), Some(false)),
            (down.clone(), Some(false)),
            (forbidden, None),
            (Ok(true), Some(true)),
            (down, None),
        ] {
            assert_eq!(absent.exists("t-value".to_owned(), outcome).ok(), expected);
        }
    }
}

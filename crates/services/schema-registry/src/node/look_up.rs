//! Look-ups by the process that runs the registry, without HTTP and without a login. They see the default context.

use std::sync::{Arc, PoisonError};

use schemas::Schema;
use schemas::wire::SchemaId;

use super::Node;
use crate::api;
use crate::state::{Registered, State};
use crate::subject::DEFAULT_CONTEXT;

/// Reads the state of a running registry.
#[derive(Clone)]
pub struct LookUp(pub(super) Arc<Node>);

impl LookUp {
    /// The subjects that have this schema in a version that is not deleted.
    pub fn subjects(&self, id: SchemaId) -> Vec<String> {
        let state = self.0.state.read();
        let places = find(&state, id).into_iter().flat_map(|registered| &registered.places);
        let versions = places.filter_map(|place| state.version(place)).filter(|version| !version.is_deleted);
        versions.map(|version| version.subject.to_string()).collect()
    }

    /// Parses the schema, which may take long. Producers choose the ids, so only one is parsed at a time.
    pub fn schema(&self, id: SchemaId) -> Result<Schema, String> {
        let _turn = self.0.look_up_turn.lock().unwrap_or_else(PoisonError::into_inner);
        let state = self.0.state.snapshot();
        let registered = find(&state, id).pop().ok_or("the schema was deleted")?;
        api::parse(&state, DEFAULT_CONTEXT, &registered.content).map_err(|error| error.message)
    }

    /// Waits until the look-ups see all that any node has registered so far.
    pub async fn catch_up(&self) -> Result<(), String> {
        self.0.catch_up().await.map_err(|error| format!("cannot read {}: {error}", self.0.settings.topic))
    }
}

/// An import may give one schema, and so one GUID, several ids.
fn find(state: &State, id: SchemaId) -> Vec<&Registered> {
    let Some(context) = state.context(DEFAULT_CONTEXT) else { return Vec::new() };
    match id {
        SchemaId::Id(number) => context.schemas.get(&number).into_iter().collect(),
        SchemaId::Guid(guid) => context.with_guid(guid).map(|(_, registered)| registered).collect(),
    }
}

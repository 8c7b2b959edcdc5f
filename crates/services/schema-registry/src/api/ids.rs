//! Finds the schema of an id. Each context has ids of its own, so the request's path and its parameter `subject` choose one.

use std::sync::Arc;

use gateway::ApiError;

use super::Call;
use super::errors::schema_not_found;
use crate::state::{Place, Registered};
use crate::subject::{self, DEFAULT_CONTEXT};

impl<'a> Call<'a> {
    pub fn registered(self, id: &str) -> Result<&'a Registered, ApiError> {
        let number: i32 = id.parse().map_err(|_| schema_not_found(id))?;
        let name = self.request.text("subject").unwrap_or_default();
        let subject = if name.is_empty() { self.subject("") } else { self.aliased(name) };
        let context = subject::context(&subject);
        let own = self.state.context(context).and_then(|context| context.schemas.get(&number));
        let is_fixed = self.has_fixed_context(name) || context != DEFAULT_CONTEXT;
        let fits = |registered: &Registered| name.is_empty() || self.hinted_place(registered).is_some();
        let found =
            if is_fixed || own.is_some_and(fits) { own } else { self.in_any_context(number, &subject) };
        found.ok_or_else(|| schema_not_found(id))
    }

    /// The newest version with this schema in the request's `subject`, which is taken as a name in the schema's context.
    pub fn hinted_place(self, registered: &'a Registered) -> Option<&'a Place> {
        let aliased = self.aliased(self.request.text("subject")?);
        let subject: Arc<str> =
            subject::resolve(subject::context(&registered.origin.subject), &aliased).into();
        registered.places.range((subject.clone(), i32::MIN)..=(subject, i32::MAX)).next_back()
    }

    /// The best match for a subject whose name has no context, and may be empty.
    fn in_any_context(self, id: i32, name: &str) -> Option<&'a Registered> {
        let in_context = |context: &str| self.state.context(context)?.schemas.get(&id);
        let mut all = self.state.contexts().filter_map(|(_, context)| context.schemas.get(&id));
        let found = all.clone().find(|registered| self.hinted_place(registered).is_some()).or_else(|| {
            let is_in_default = self.state.versions(name).next().is_some();
            match self.state.in_other_context(name) {
                Some(other) => in_context(subject::context(&other)).or_else(|| in_context(DEFAULT_CONTEXT)),
                None if is_in_default => in_context(DEFAULT_CONTEXT),
                // A subject that no context has says nothing about the context.
                None => all.next(),
            }
        });
        let is_elsewhere = |found: &Registered| subject::context(&found.origin.subject) != DEFAULT_CONTEXT;
        self.used_other_context.set(found.is_some_and(is_elsewhere));
        found
    }
}

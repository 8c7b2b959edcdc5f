//! Authorization by the rules of Kafka's StandardAuthorizer. `rules` decides from the ACLs of the metadata image,
//! `access` is what the handlers of both actors ask, `refusals` reports what was refused, and `verdicts` keeps the
//! decisions that a connection needs for every Produce and Fetch.

mod access;
mod refusals;
mod resource;
mod rules;
#[cfg(test)]
mod tests;
mod verdicts;

pub use access::Access;
pub use refusals::Refusals;
pub use resource::{Operation, Operations, Resource, owner_of_configs};
pub use rules::{Authorizer, Client};
pub use verdicts::Verdicts;

//! The part of a cluster that the files own. A file with a `prefix` owns the names that begin with it, but only of the
//! kinds that it has a list of. If any file of a run has a prefix, the run deletes nothing that no file owns.

use std::collections::BTreeSet;

use client::ResourceType;
use text::Fault;

use super::resource::{Id, Kind};
use super::yaml::Node;

pub const KEY: &str = "prefix";

#[derive(Clone)]
struct Claim {
    prefix: String,
    kinds: BTreeSet<Kind>,
    path: String,
}

#[derive(Clone, Default)]
pub struct Prefixes(Vec<Claim>);

impl Prefixes {
    /// Adds the prefixes of a file that has lists of these kinds, and returns them alone.
    pub fn add(&mut self, path: &str, node: &Node, kinds: &BTreeSet<Kind>) -> Result<Prefixes, Fault> {
        let empty = || node.fault("the prefix is empty. To own the whole cluster, leave the key out");
        if node.items().is_empty() {
            return Err(empty());
        }
        let first = self.0.len();
        for item in node.items() {
            if item.text()?.trim().is_empty() {
                return Err(empty());
            }
            let prefix = item.name()?;
            if prefix.contains(['*', ',']) {
                return Err(
                    item.fault("a prefix is plain text, without * or commas. Write several as a list")
                );
            }
            // A team may keep its topics in one file, and its ACLs in another.
            let overlaps = |other: &&Claim| match other.prefix == prefix {
                true => !other.kinds.is_disjoint(kinds),
                false => other.prefix.starts_with(prefix) || prefix.starts_with(&other.prefix),
            };
            if let Some(other) = self.0.iter().find(overlaps) {
                return Err(item.fault(format!(
                    "the prefix {prefix:?} overlaps with {:?} in {}, so a name could have two owners. Change or \
                     remove one",
                    other.prefix, other.path
                )));
            }
            self.0.push(Claim { prefix: prefix.to_owned(), kinds: kinds.clone(), path: path.to_owned() });
        }
        Ok(Prefixes(self.0[first..].to_vec()))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn has_list_of(&self, kind: Kind) -> bool {
        self.0.iter().any(|claim| claim.kinds.contains(&kind))
    }

    fn claim(&self, id: &Id) -> Option<&Claim> {
        let name = owned_name(id)?;
        self.0.iter().find(|claim| claim.kinds.contains(&id.kind()) && name.starts_with(&claim.prefix))
    }

    /// Without a prefix, the files own everything.
    pub fn owns(&self, id: &Id) -> bool {
        self.is_empty() || self.claim(id).is_some()
    }

    /// Like `owns`, for a name of any kind.
    pub fn has_name(&self, name: &str) -> bool {
        self.is_empty() || self.0.iter().any(|claim| name.starts_with(&claim.prefix))
    }

    /// The path of the file whose prefix the resource has.
    pub fn owner(&self, id: &Id) -> Option<&str> {
        self.claim(id).map(|claim| claim.path.as_str())
    }

    /// Whether a name such as `shopping` or `team10` has the prefix `shop` or `team1`, perhaps only by accident.
    pub fn ends_inside_word(&self, id: &Id) -> bool {
        let (Some(claim), Some(name)) = (self.claim(id), owned_name(id)) else { return false };
        claim.prefix.ends_with(char::is_alphanumeric)
            && name[claim.prefix.len()..].starts_with(char::is_alphanumeric)
    }

    /// The owner of such a resource would delete it again. Users, quotas, groups and connectors often have names of their own.
    pub fn refuse_outside(&self, id: &Id) -> Result<(), String> {
        if self.owns(id) || !matches!(id.kind(), Kind::Topics | Kind::Acls | Kind::Schemas) {
            return Ok(());
        }
        let prefixes = Vec::from_iter(self.0.iter().map(|claim| format!("{:?}", claim.prefix))).join(", ");
        Err(format!(
            "{id} is outside the file's prefix {prefixes}. Correct the name, add a prefix, or move it to its owner's \
             file or to one without a prefix"
        ))
    }
}

/// The name that a prefix is compared with. An ACL belongs to the owner of its resource, not to that of its principal.
fn owned_name(id: &Id) -> Option<&str> {
    match id {
        Id::Topic(name) | Id::User(name) | Id::Group(name) | Id::Schema(name) | Id::Connector(name) => {
            Some(name)
        }
        Id::Quota(entity) => entity.get("user").or(entity.get("clientId")).map(String::as_str),
        Id::Acl(acl) => {
            let types = [ResourceType::Topic, ResourceType::Group, ResourceType::TransactionalId];
            types.contains(&acl.resource.resource_type).then_some(acl.resource.name.as_str())
        }
    }
}

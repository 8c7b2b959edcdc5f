//! The one form that all kinds of resources have, in a file and in a cluster: an id, and fields as text.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use client::{Acl, Properties};

use super::{acls, quotas};

/// In the order of their creation: a connector may need all the others, and new ACLs may restrict the caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Topics,
    Users,
    Quotas,
    Groups,
    Acls,
    Schemas,
    Connectors,
}

impl Kind {
    pub const ALL: [Kind; 7] =
        [Kind::Topics, Kind::Users, Kind::Quotas, Kind::Groups, Kind::Acls, Kind::Schemas, Kind::Connectors];

    /// The key of its list in a file.
    pub fn key(self) -> &'static str {
        ["topics", "users", "quotas", "groups", "acls", "schemas", "connectors"][self as usize]
    }

    pub fn singular(self) -> &'static str {
        self.key().trim_end_matches('s')
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Id {
    Topic(String),
    User(String),
    Quota(quotas::Entity),
    Group(String),
    Acl(Acl),
    Schema(String),
    Connector(String),
}

impl Id {
    pub fn kind(&self) -> Kind {
        match self {
            Id::Topic(_) => Kind::Topics,
            Id::User(_) => Kind::Users,
            Id::Quota(_) => Kind::Quotas,
            Id::Group(_) => Kind::Groups,
            Id::Acl(_) => Kind::Acls,
            Id::Schema(_) => Kind::Schemas,
            Id::Connector(_) => Kind::Connectors,
        }
    }

    pub fn name(&self) -> String {
        match self {
            Id::Topic(name) | Id::User(name) | Id::Group(name) | Id::Schema(name) | Id::Connector(name) => {
                name.clone()
            }
            Id::Quota(entity) => quotas::name(entity),
            Id::Acl(acl) => acls::name(acl),
        }
    }

    pub fn acl(&self) -> Option<&Acl> {
        if let Id::Acl(acl) = self { Some(acl) } else { None }
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind().singular(), self.name())
    }
}

#[derive(Clone, Default)]
pub struct Resource {
    /// The value `[hidden]` is a secret that the cluster does not tell, or that the file leaves as it is.
    pub fields: Properties,
    /// The fields that are never printed.
    pub secrets: BTreeSet<String>,
    /// Why the resource in the cluster cannot be compared with the file, or be made to match it. In a file: why a
    /// topic that has records must not get its retention.
    pub problem: Option<String>,
}

impl From<Properties> for Resource {
    fn from(fields: Properties) -> Resource {
        Resource { fields, ..Resource::default() }
    }
}

pub type Resources = BTreeMap<Id, Resource>;

/// A kind is absent if the file does not mention it, which differs from an empty list.
pub type Lists = BTreeMap<Kind, Resources>;

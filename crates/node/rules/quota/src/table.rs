//! Finds the quota of a client among the stored quotas, in Kafka's order of precedence.

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::Str;

pub const USER: &str = "user";
pub const CLIENT_ID: &str = "client-id";
pub const IP: &str = "ip";

/// Quota rates are capped at this value, so that no calculation overflows to infinity.
const RATE_MAX: f64 = 1e18;

/// The quotas by entity, as the metadata image stores them. An entity is a list of (entity type, name) pairs, sorted by
/// type. A name of `None` means the default for that type.
pub type StoredQuotas = BTreeMap<Vec<(Str, Option<Str>)>, BTreeMap<Str, f64>>;

/// The values of `connection_creation_rate` by host. The host `None` stands for the default.
pub type AddressRates = BTreeMap<Option<Str>, f64>;

/// The kinds of quota that users and client ids can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// Counts the bytes of Produce requests.
    Produce,
    /// Counts the bytes of Fetch responses.
    Fetch,
    /// Counts processor time in hundredths of a second, so that its rate is a percentage of one thread.
    Request,
    /// Counts the partitions that are created or deleted.
    Mutation,
}

impl Kind {
    pub const ALL: [Kind; 4] = [Kind::Produce, Kind::Fetch, Kind::Request, Kind::Mutation];

    pub const fn key(self) -> &'static str {
        match self {
            Kind::Produce => "producer_byte_rate",
            Kind::Fetch => "consumer_byte_rate",
            Kind::Request => "request_percentage",
            Kind::Mutation => "controller_mutation_rate",
        }
    }
}

/// The clients that share one quota. An empty `user` or `client_id` means that the quota is shared across all users or
/// all client ids, respectively.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Account {
    pub kind: Kind,
    pub user: Arc<str>,
    pub client_id: Arc<str>,
}

/// A quota account and its allowed usage per second.
#[derive(Clone, Debug, PartialEq)]
pub struct Limit {
    pub account: Account,
    pub rate: f64,
    /// True if the quota is a default. Clients can open any number of such accounts.
    pub is_default: bool,
}

/// How a quota entity specifies the user or the client id: by name, as the default, or not at all.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Named,
    Default,
    Absent,
}

/// The (user, client id) forms of quota entities, in order of precedence. The first entity that has a quota of the
/// requested kind applies.
const PRECEDENCE: [(Part, Part); 8] = [
    (Part::Named, Part::Named),
    (Part::Named, Part::Default),
    (Part::Named, Part::Absent),
    (Part::Default, Part::Named),
    (Part::Default, Part::Default),
    (Part::Default, Part::Absent),
    (Part::Absent, Part::Named),
    (Part::Absent, Part::Default),
];

#[derive(Clone, Copy)]
pub struct Table<'a>(pub &'a StoredQuotas);

impl Table<'_> {
    /// The quota of a client. `principal` has the form `User:name`.
    pub fn limit(self, kind: Kind, principal: &str, client_id: Option<&str>) -> Option<Limit> {
        let user = principal.split_once(':').map_or(principal, |(_, name)| name);
        self.find(kind, user, client_id.unwrap_or_default())
    }

    /// The rate limit currently configured for an account, or `None` if its quota has been removed.
    pub(crate) fn rate(self, account: &Account) -> Option<f64> {
        let limit = self.find(account.kind, &account.user, &account.client_id)?;
        (limit.account == *account).then_some(limit.rate)
    }

    fn find(self, kind: Kind, user: &str, client_id: &str) -> Option<Limit> {
        if self.0.is_empty() {
            return None;
        }
        PRECEDENCE.into_iter().find_map(|(user_part, client_part)| {
            let mut entity = Vec::new();
            for (entity_type, part, name) in [(CLIENT_ID, client_part, client_id), (USER, user_part, user)] {
                match part {
                    Part::Absent => {}
                    // As in Kafka, an empty user name or client id matches neither a named entity nor the default one.
                    _ if name.is_empty() => return None,
                    Part::Default => entity.push((Str::from_static(entity_type), None)),
                    Part::Named => entity.push((Str::from_static(entity_type), Some(Str::from(name)))),
                }
            }
            let rate = self.0.get(&entity)?.get(&Str::from_static(kind.key()))?.min(RATE_MAX);
            let name = |part, name: &str| Arc::from(if part == Part::Absent { "" } else { name });
            let account =
                Account { kind, user: name(user_part, user), client_id: name(client_part, client_id) };
            Some(Limit { account, rate, is_default: [user_part, client_part].contains(&Part::Default) })
        })
    }

    pub fn address_rates(self) -> AddressRates {
        let key = Str::from_static("connection_creation_rate");
        let rates = self.0.iter().filter_map(|(entity, values)| match &entity[..] {
            [(entity_type, host)] if *entity_type == IP => Some((host.clone(), *values.get(&key)?)),
            _ => None,
        });
        rates.collect()
    }
}

//! Sums activity by client. Many similar clients become one row whose names have a `*`, so a program that takes a new
//! id for each record shows as one heavy client, and displaces no other.

use std::collections::BTreeMap;

use protocol::Str;

use crate::{Activity, Client};

/// The figures by which clients are compared, as the command line spells them.
pub const MEASURES: [&str; 9] = [
    "connections",
    "new-connections",
    "requests",
    "bytes-in",
    "bytes-out",
    "producer-ids",
    "throttled",
    "failed-logins",
    "errors",
];
pub(crate) const ROWS_MAX: usize = 1000;
/// This many clients of each measure keep their names in a full table.
pub(crate) const HEAVIEST: usize = 25;
/// A client stays apart from its crowd if one of its figures is over this multiple of the crowd's median.
const OUTLIER_FACTOR: u64 = 4;
const ANY: Str = Str::from_static("*");

type Figures = [u64; MEASURES.len()];
type Generalization = fn(&Client) -> Client;

/// The clients of one user at one address are a crowd if more than this many have the same general name.
const CROWDS: [(Generalization, usize); 3] = [
    (|client| Client { client_id: without_numbers(&client.client_id), ..client.clone() }, 10),
    (|client| Client { client_id: ANY, ..client.clone() }, 50),
    (|client| Client { client_id: ANY, software: ANY, ..client.clone() }, 50),
];

/// What a full table gives up, step by step, if merging the crowds has not made enough room.
const LAST_RESORTS: [Generalization; 4] = [
    |client| Client { client_id: without_numbers(&client.client_id), address: ANY, ..client.clone() },
    |client| Grouping::User.apply(client),
    |client| Grouping::Address.apply(client),
    |_| anyone(),
];

/// The one name by which rows are added up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grouping {
    User,
    ClientId,
    Software,
    Address,
}

impl Grouping {
    pub const NAMES: [&str; 4] = ["user", "client-id", "software", "address"];

    pub fn from_name(name: &str) -> Option<Grouping> {
        let all = [Grouping::User, Grouping::ClientId, Grouping::Software, Grouping::Address];
        Grouping::NAMES.iter().position(|known| *known == name).map(|index| all[index])
    }

    fn apply(self, client: &Client) -> Client {
        match self {
            Grouping::User => Client { user: client.user.clone(), ..anyone() },
            Grouping::ClientId => Client { client_id: client.client_id.clone(), ..anyone() },
            Grouping::Software => Client { software: client.software.clone(), ..anyone() },
            Grouping::Address => Client { address: client.address.clone(), ..anyone() },
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct Table(BTreeMap<Client, Activity>);

impl Table {
    pub fn rows(&self) -> impl ExactSizeIterator<Item = (&Client, &Activity)> {
        self.0.iter()
    }

    pub fn add(&mut self, client: Client, activity: &Activity) {
        let sum = self.0.entry(client).or_default();
        sum.connections = sum.connections.saturating_add(activity.connections);
        sum.new_connections = sum.new_connections.saturating_add(activity.new_connections);
        sum.bytes_in = sum.bytes_in.saturating_add(activity.bytes_in);
        sum.bytes_out = sum.bytes_out.saturating_add(activity.bytes_out);
        sum.producer_ids = sum.producer_ids.saturating_add(activity.producer_ids);
        sum.throttled_ms = sum.throttled_ms.saturating_add(activity.throttled_ms);
        sum.failed_logins = sum.failed_logins.saturating_add(activity.failed_logins);
        for (api, count) in &activity.requests.0 {
            sum.requests.add(api, *count);
        }
        for (error, count) in &activity.errors.0 {
            sum.errors.add(error, *count);
        }
    }

    /// Like `add`, but a full table shrinks to at most half its size.
    pub fn add_bounded(&mut self, client: Client, activity: &Activity) {
        self.add(client, activity);
        if self.0.len() <= ROWS_MAX {
            return;
        }
        self.merge_crowds_up_to(self.limits_of_heaviest());
        for generalize in LAST_RESORTS {
            if self.0.len() <= ROWS_MAX / 2 {
                return;
            }
            let limits = self.limits_of_heaviest();
            self.merge(generalize, &|_| Some(limits));
        }
        debug_assert!(
            self.0.len() <= ROWS_MAX / 2,
            "the last step leaves only the heaviest and one more row"
        );
    }

    fn limits_of_heaviest(&self) -> Figures {
        ranked(&Vec::from_iter(self.0.values().map(figures)), HEAVIEST)
    }

    pub fn merge_crowds(&mut self) {
        self.merge_crowds_up_to([u64::MAX; MEASURES.len()]);
    }

    /// A row with a figure above `limits` stays, also if it resembles its crowd.
    fn merge_crowds_up_to(&mut self, limits: Figures) {
        for (generalize, size_max) in CROWDS {
            self.merge(generalize, &|group| (group.len() > size_max).then(|| limits_of_crowd(group, limits)));
        }
    }

    /// Merges the rows with the same general name, except those with a figure above the `limits` of their group.
    fn merge(&mut self, generalize: Generalization, limits: &dyn Fn(&[Figures]) -> Option<Figures>) {
        let mut groups: BTreeMap<Client, Vec<(Client, Activity)>> = BTreeMap::new();
        for (client, activity) in std::mem::take(&mut self.0) {
            groups.entry(generalize(&client)).or_default().push((client, activity));
        }
        for (general, rows) in groups {
            let all = Vec::from_iter(rows.iter().map(|(_, activity)| figures(activity)));
            let limits = limits(&all);
            let is_light = |figures: &Figures| {
                limits
                    .is_some_and(|limits| figures.iter().zip(limits).all(|(figure, limit)| *figure <= limit))
            };
            // A single row would lose its name for nothing.
            let saves_rows = all.iter().filter(|figures| is_light(figures)).count() > 1;
            for ((client, activity), figures) in rows.into_iter().zip(&all) {
                self.add(if saves_rows && is_light(figures) { general.clone() } else { client }, &activity);
            }
        }
    }

    /// Makes one row of the brokers' connections to each other, which would otherwise lead every list of a large cluster.
    pub fn merge_brokers(&mut self) {
        let generalize = |client: &Client| match is_broker(&client.client_id) {
            true => Client { client_id: "broker-*".into(), address: ANY, software: ANY, ..client.clone() },
            false => client.clone(),
        };
        self.merge(generalize, &|_| Some([u64::MAX; MEASURES.len()]));
    }

    pub fn group_by(&mut self, grouping: Grouping) {
        for (client, activity) in std::mem::take(&mut self.0) {
            self.add(grouping.apply(&client), &activity);
        }
    }

    /// The rows in descending order of the measure with this index. Without one, a row counts with its best rank in any
    /// measure, so the list begins with the first of each.
    pub fn sorted(&self, measure: Option<usize>) -> Vec<(&Client, &Activity)> {
        let all = Vec::from_iter(self.0.values().map(figures));
        let mut best_ranks = vec![usize::MAX; all.len()];
        for index in measure.map_or(0..MEASURES.len(), |index| index..index + 1) {
            let mut column = Vec::from_iter(all.iter().map(|figures| figures[index]));
            column.sort_unstable();
            for (best, figures) in best_ranks.iter_mut().zip(&all).filter(|(_, figures)| figures[index] > 0) {
                // Equal rows share the last of their ranks, so that many ordinary clients do not all come first.
                let rank = column.len() - column.partition_point(|other| *other < figures[index]);
                *best = rank.min(*best);
            }
        }
        let mut rows = Vec::from_iter(best_ranks.into_iter().zip(&self.0));
        rows.sort_by_key(|(rank, (_, activity))| (*rank, std::cmp::Reverse(activity.requests.total())));
        rows.into_iter().map(|(_, row)| row).collect()
    }
}

/// In the order of `MEASURES`.
pub(crate) fn figures(activity: &Activity) -> Figures {
    [
        activity.connections,
        activity.new_connections,
        activity.requests.total(),
        activity.bytes_in,
        activity.bytes_out,
        activity.producer_ids,
        activity.throttled_ms,
        activity.failed_logins,
        activity.errors.total(),
    ]
}

/// For each measure, the figure that follows the `count` largest.
fn ranked(rows: &[Figures], count: usize) -> Figures {
    std::array::from_fn(|index| {
        let mut column = Vec::from_iter(rows.iter().map(|figures| figures[index]));
        column.sort_unstable();
        column.into_iter().nth_back(count).unwrap_or(0)
    })
}

fn limits_of_crowd(crowd: &[Figures], limits: Figures) -> Figures {
    let medians = ranked(crowd, crowd.len() / 2);
    let heavy = ranked(crowd, HEAVIEST);
    std::array::from_fn(|index| {
        medians[index].saturating_mul(OUTLIER_FACTOR).max(heavy[index]).min(limits[index])
    })
}

fn is_broker(client_id: &str) -> bool {
    without_numbers(client_id).starts_with("broker-*-") || client_id.starts_with("barnabas-node-login")
}

fn anyone() -> Client {
    Client { user: ANY, client_id: ANY, software: ANY, address: ANY }
}

/// Replaces the words that look like counters or parts of a UUID: `producer-17` becomes `producer-*`.
pub(crate) fn without_numbers(client_id: &str) -> Str {
    let is_separator = |character: char| !character.is_alphanumeric();
    let mut general = String::new();
    let mut follows_number = false;
    for part in client_id.split_inclusive(is_separator) {
        let word = part.trim_end_matches(is_separator);
        let is_number = word.contains(|character: char| character.is_ascii_digit())
            || word.len() >= 4 && word.chars().all(|character| character.is_ascii_hexdigit());
        match (is_number, follows_number) {
            (false, _) => general.push_str(part),
            (true, false) => general.extend(["*", &part[word.len()..]]),
            (true, true) => {
                general.pop();
                general.push_str(&part[word.len()..]);
            }
        }
        follows_number = is_number;
    }
    general.into()
}

//! What the names of topics tell. Kafka Streams calls an internal topic `APPLICATION-NAME-changelog` or
//! `APPLICATION-NAME-repartition`. The coordinator of a classic group knows none of them.

use std::collections::HashMap;

use client::Str;
use cluster_view::groups::{GroupKind, Listed};

use crate::cluster::snapshot::{Layout, Snapshot};

pub(super) const CHANGELOG: &str = "-changelog";
pub(super) const REPARTITION: &str = "-repartition";
/// A foreign-key join repartitions through the last two.
const REPARTITION_ENDS: [&str; 3] =
    [REPARTITION, "-subscription-registration-topic", "-subscription-response-topic"];
/// The topics of a foreign-key join without a name have this after the application's id.
const UNNAMED_JOIN: &str = "-KTABLE-FK-JOIN-SUBSCRIPTION-";

/// The internal topics of each group that has any.
pub struct InternalTopics(HashMap<Str, Vec<Str>>);

impl InternalTopics {
    /// A topic belongs to the group with the longest id that fits, so `shop` does not get the topics of `shop-eu`.
    pub fn of(layout: &Layout) -> InternalTopics {
        let find = |id: &str| {
            let at = layout.groups.binary_search_by(|group| group.id.as_str().cmp(id)).ok()?;
            Some(&layout.groups[at]).filter(|it| matches!(it.kind, GroupKind::Classic | GroupKind::Streams))
        };
        let mut of_groups: HashMap<Str, Vec<Str>> = HashMap::new();
        for name in layout.topics.iter().map(|topic| &topic.name) {
            let stem = [CHANGELOG].iter().chain(&REPARTITION_ENDS).find_map(|end| name.strip_suffix(end));
            let Some(stem) = stem else { continue };
            if let Some(group) = stem.rmatch_indices('-').find_map(|(at, _)| find(&stem[..at])) {
                of_groups.entry(group.id.clone()).or_default().push(name.clone());
            }
        }
        InternalTopics(of_groups)
    }

    pub(super) fn of_group(&self, id: &Str) -> &[Str] {
        self.0.get(id).map_or(&[], Vec::as_slice)
    }
}

/// The groups of Streams applications. A classic group has an assignor only while it is stable, and its internal topics
/// decide at other times.
pub fn applications<'a>(
    snapshot: &'a Snapshot,
    internal: &InternalTopics,
) -> impl Iterator<Item = &'a Listed> {
    snapshot.layout.groups.iter().filter(move |group| match group.kind {
        GroupKind::Streams => true,
        GroupKind::Classic if group.state == "Stable" => {
            snapshot.lags.as_ref().is_some_and(|lags| lags.classic_applications.contains(&group.id))
        }
        GroupKind::Classic => !internal.of_group(&group.id).is_empty(),
        _ => false,
    })
}

pub(super) fn is_repartition(application: &str, topic: &str) -> bool {
    let Some(rest) = topic.strip_prefix(application) else { return false };
    rest.starts_with(UNNAMED_JOIN) || REPARTITION_ENDS.iter().any(|end| rest.ends_with(end))
}

/// The name of the store that writes this changelog.
pub(super) fn store<'a>(application: &str, changelog: &'a str) -> &'a str {
    let stem = changelog.strip_prefix(application).and_then(|rest| rest.strip_prefix('-'));
    stem.and_then(|stem| stem.strip_suffix(CHANGELOG)).unwrap_or(changelog)
}

//! The search through the names of topics, groups, Streams applications, subjects, connectors, brokers, transactional ids
//! and users. It takes the names from memory, so that it can follow each key.

use axum::Json;
use gateway::{Access, ApiError, Params};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::streams::names::{self, InternalTopics};
use super::watch::{self, Look};
use crate::list::{self, List};

const HITS_OF_KIND_MAX: usize = 8;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct SearchQuery {
    /// The words that a name must contain, in any case.
    #[serde(default)]
    q: String,
}

#[derive(Serialize, ToSchema)]
pub struct SearchHit {
    /// `topic`, `group`, `application`, `subject`, `connector`, `broker`, `transaction` or `user`.
    kind: &'static str,
    name: String,
    /// The address of a broker, or the kind of a group.
    detail: Option<String>,
}

/// Orders hits: the whole name, then its start, then any other part of it, and short names before long ones.
type Rank = (u8, usize);

struct Search {
    words: Vec<String>,
    hits: Vec<(Rank, SearchHit)>,
    total: usize,
}

/// Finds things by name: at most eight of each kind, the best first.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/search", tag = "console",
    params(("cluster_id" = String, Path), SearchQuery), responses((status = 200, body = List<SearchHit>)))]
pub async fn search_everything(
    access: Access,
    Params(query): Params<SearchQuery>,
) -> Result<Json<List<SearchHit>>, ApiError> {
    let mut search = Search { words: list::words(&query.q)?, hits: Vec::new(), total: 0 };
    let (look, subjects, connectors) = tokio::join!(
        watch::look(&access, false),
        crate::schemas::recent_subjects(&access),
        crate::connect::recent_connectors(&access)
    );
    let Look { snapshot, is_loading } = look?;
    let (layout, control) = (&snapshot.layout, &snapshot.control);
    let brokers =
        layout.brokers.all.iter().map(|one| (one.id.to_string(), format!("{}:{}", one.host, one.port)));
    let brokers = Vec::from_iter(brokers);
    search.add("topic", layout.topics.iter().map(|topic| (topic.name.as_str(), None)));
    search.add("group", layout.groups.iter().map(|group| (group.id.as_str(), Some(group.kind.name()))));
    let internal = InternalTopics::of(layout);
    search.add("application", names::applications(&snapshot, &internal).map(|one| (one.id.as_str(), None)));
    search.add("subject", subjects.iter().map(|name| (name.as_str(), None)));
    search.add("connector", connectors.iter().map(|name| (name.as_str(), None)));
    search.add("broker", brokers.iter().map(|(id, address)| (id.as_str(), Some(address.as_str()))));
    search.add("transaction", control.transactional_ids.iter().map(|id| (id.as_str(), None)));
    search.add("user", control.users.iter().map(|name| (name.as_str(), None)));
    search.hits.sort_by_key(|((closeness, _), _)| *closeness);
    let items = search.hits.into_iter().map(|(_, hit)| hit).collect();
    Ok(Json(List { items, total: search.total, loading: is_loading }))
}

impl Search {
    /// Adds the best of these names, each of which may have a detail.
    fn add<'a>(&mut self, kind: &'static str, names: impl Iterator<Item = (&'a str, Option<&'a str>)>) {
        let mut found = Vec::from_iter(names.filter_map(|(name, detail)| {
            let address = detail.filter(|_| kind == "broker");
            Some((self.rank(name).or_else(|| self.rank(address?))?, name, detail))
        }));
        self.total += found.len();
        found.sort_unstable();
        self.hits.extend(found.into_iter().take(HITS_OF_KIND_MAX).map(|(rank, name, detail)| {
            (rank, SearchHit { kind, name: name.to_owned(), detail: detail.map(str::to_owned) })
        }));
    }

    fn rank(&self, name: &str) -> Option<Rank> {
        let (name, first) = (name.to_lowercase(), self.words.first()?);
        let closeness = if name == *first { 0 } else { 2 - u8::from(name.starts_with(first)) };
        self.words.iter().all(|word| name.contains(word)).then_some((closeness, name.len()))
    }
}

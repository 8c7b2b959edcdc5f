//! The cluster's metadata as directories and files, with the names of `kafka-metadata-shell.sh` below `/image`.
//!
//! The tree is never built whole. A request walks down its path, and asks the cluster only about the directories on
//! the way. So the caller sees what its own rights allow.

mod sources;

use gateway::{Access, ApiError, Params, Routes, routes};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::list::{Answer, List, ListQuery};
use sources::Source;

pub fn routes() -> Routes {
    Routes::new().routes(routes!(list_metadata))
}

enum Node {
    File(String),
    Directory(Children),
    /// A directory whose children the cluster knows.
    Remote(Source),
}

type Children = Vec<(String, Node)>;

#[derive(Debug, Serialize, ToSchema)]
struct MetadataEntry {
    name: String,
    path: String,
    /// The content of a file. Null for a directory.
    value: Option<String>,
}
crate::columns!(MetadataEntry: name, value);

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct PathQuery {
    /// Such as `/image/topics/byName`. In a name, `%2F` stands for `/`, and `%25` for `%`. An empty name is `%`.
    path: Option<String>,
}

fn segment(name: &str) -> String {
    if name.is_empty() { "%".to_owned() } else { name.replace('%', "%25").replace('/', "%2F") }
}

fn entry(parent: &str, (name, node): (String, Node)) -> MetadataEntry {
    let value = if let Node::File(value) = node { Some(value) } else { None };
    MetadataEntry { path: format!("{parent}/{}", segment(&name)), name, value }
}

/// Lists a directory of the metadata. The path of a file lists that file.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/metadata",
    params(("cluster_id" = String, Path), PathQuery, ListQuery), responses((status = 200, body = List<MetadataEntry>)))]
async fn list_metadata(
    access: Access,
    Params(PathQuery { path }): Params<PathQuery>,
    Params(query): Params<ListQuery>,
) -> Result<Answer<MetadataEntry>, ApiError> {
    let (path, admin) = (path.unwrap_or_default(), access.admin());
    let steps: Vec<&str> = path.split('/').filter(|step| !step.is_empty()).collect();
    let mut steps = steps.into_iter().peekable();
    let (mut children, mut parent) = (sources::root(), String::new());
    while let Some(step) = steps.next() {
        let missing =
            || ApiError::not_found(format!("{parent}/{step} does not exist, or you may not see it."));
        children = match children.into_iter().find(|(name, _)| segment(name) == step).ok_or_else(missing)? {
            (_, Node::Directory(children)) => children,
            (_, Node::Remote(source)) => source.children(&admin, steps.peek().copied()).await?,
            file if steps.peek().is_none() => return query.answer("metadata", vec![entry(&parent, file)]),
            _ => return Err(ApiError::not_found(format!("{parent}/{step} is a file."))),
        };
        parent = format!("{parent}/{step}");
    }
    children.sort_by_cached_key(|(name, _)| (name.parse::<i64>().ok(), name.clone()));
    query.answer("metadata", children.into_iter().map(|child| entry(&parent, child)).collect())
}

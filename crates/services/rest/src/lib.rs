//! The REST API, with the paths of Confluent's REST Proxy. Every handler is a client of the cluster with the caller's
//! login.
//!
//! `v3` administers and produces, `v2` produces and consumes in groups, `stream` sends a topic as one long response, and
//! `queues` consumes in share groups. `instances` and `peers` keep and find the members of both kinds of groups.
//! Only `formats` and `with_schema` convert between JSON and the bytes of records.

mod document;
mod errors;
mod formats;
#[cfg(test)]
mod fuzz;
mod groups;
mod instances;
mod isolation;
mod limits;
mod lookup;
mod peers;
mod producing;
mod queues;
mod request;
mod stream;
mod typed_records;
mod v2;
mod v3;
mod with_schema;

use axum::{Extension, Router};
use gateway::Routes;

pub use limits::Limits;

/// All routes, with the default limits.
pub fn routes() -> Routes {
    routes_with(Limits::default())
}

/// All routes. The OpenAPI document lists v3 once, although it also answers below `/kafka`.
pub fn routes_with(limits: Limits) -> Routes {
    let v3 = document::complete(v3::routes(), "v3");
    let (below_kafka, _) = v3.clone().split_for_parts();
    v3.merge(Router::new().nest("/kafka", below_kafka).into())
        .merge(document::complete(v2::routes(), "v2"))
        .merge(document::complete(stream::routes(), "stream"))
        .merge(document::complete(queues::routes(), "queues"))
        .layer(Extension(limits))
}

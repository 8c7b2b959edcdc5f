//! The web console: its pages and the API behind them.
//!
//! A handler gets its caller's connections from crate `gateway`, and sends Kafka's requests. Lists of the
//! whole cluster come from a snapshot that `cluster/watch` keeps for each user while a page is open. All
//! handlers share one thread, so searches in records run on workers (`messages/scan`). Another thread
//! (`watch`) takes a sample once a minute for the history and the alerts. Each route is declared with its
//! part of the OpenAPI document, and `pages/README.md` is the guide to the pages.

pub mod cluster;
pub mod list;

mod access;
mod alerts;
mod connect;
mod events;
mod history;
mod messages;
mod pages;
mod recent;
mod rights;
mod schemas;
mod setup;
mod tree;
mod watch;

use gateway::Routes;

pub use alerts::Alerts;
pub use cluster::backups::{BackupReport, BackupRow};
pub use events::{EventRow, NodeEvents};
pub use setup::Setup;
pub use watch::{Watching, record_history, watch};

/// The pages, their API and the REST API.
pub fn routes() -> Routes {
    let areas = [
        // One line for each area.
        pages::routes(),
        alerts::routes(),
        events::routes(),
        history::routes(),
        rest::routes(),
        cluster::routes(),
        messages::routes(),
        access::routes(),
        rights::routes(),
        schemas::routes(),
        connect::routes(),
        setup::routes(),
        tree::routes(),
    ];
    areas
        .into_iter()
        .fold(Routes::new(), Routes::merge)
        .layer(axum::middleware::from_fn(rights::explain_denial))
}

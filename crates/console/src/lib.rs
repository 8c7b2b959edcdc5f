//! The web console: its pages and the API behind them.

pub mod cluster;
pub mod list;

mod pages;

use gateway::Routes;

/// The pages, their API and the REST API.
pub fn routes() -> Routes {
    let areas = [
        // One line for each area.
        pages::routes(),
        rest::routes(),
        cluster::routes(),
    ];
    areas.into_iter().fold(Routes::new(), Routes::merge)
}

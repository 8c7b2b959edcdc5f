//! Counts page views by region and hour. `page-views` has a user and a page in each record, and `user-regions` the
//! region of each user. The count of an hour goes to `views-by-region` as JSON, once, when views that are five minutes
//! late have arrived too.
//!
//! `cargo run --release -p barnabas-streams --example page_views -- localhost:9092`

use std::time::Duration;

use barnabas_streams::{
    Config, Grouped, Materialized, Result, RunError, StreamsBuilder, TimeWindows, Topology, json_data,
};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Views {
    hour_start_ms: i64,
    count: i64,
}

json_data!(Views);

const MINUTE: Duration = Duration::from_secs(60);

fn topology() -> Result<Topology> {
    let builder = StreamsBuilder::new();
    let regions = builder.table::<String, String>("user-regions");
    builder
        .stream::<String, String>("page-views")
        .left_join_table(&regions, |_page, region| region.cloned().unwrap_or("unknown".into()))
        .group_by_with(|_user, region| region.clone(), Grouped::named("by-region"))
        .windowed_by(TimeWindows::tumbling(60 * MINUTE).grace(5 * MINUTE))
        .emit_on_window_close()
        .count_with(Materialized::named("hourly-views"))
        .to_stream()
        .map(|hour, count| (hour.key, Views { hour_start_ms: hour.start, count }))
        .to("views-by-region");
    builder.build()
}

fn main() -> Result<(), RunError> {
    let bootstrap = std::env::args().nth(1).unwrap_or("localhost:9092".into());
    barnabas_streams::run(topology()?, Config::new("page-views", &bootstrap))
}

#[test]
fn an_hour_comes_out_once_after_its_grace() -> Result<()> {
    let driver = barnabas_streams::TestDriver::new(&topology()?)?;
    let (views, output) =
        (driver.input_topic::<String, String>("page-views"), driver.output_topic("views-by-region"));
    driver.input_topic::<String, String>("user-regions").pipe("ada", "europe")?;
    for (user, minute) in [("ada", 10), ("bob", 20), ("ada", 64), ("ada", 59)] {
        views.pipe_at(user, "/index.html", minute * 60_000)?;
    }
    assert!(output.is_empty());

    views.pipe_at("ada", "/index.html", 65 * 60_000)?;
    views.pipe_at("ada", "/too-late.html", 30 * 60_000)?;
    let first_hour = |region: &str, count| (region.to_owned(), Views { hour_start_ms: 0, count });
    assert_eq!(output.read_key_values()?, [first_hour("europe", 2), first_hour("unknown", 1)]);
    Ok(())
}

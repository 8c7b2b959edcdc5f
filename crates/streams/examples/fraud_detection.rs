//! Raises an alert when a card pays in two countries without a pause of ten minutes. `payments` has the card as its
//! key. All values are JSON.
//!
//! `cargo run --release -p barnabas-streams --example fraud_detection -- localhost:9092`

use std::collections::BTreeSet;
use std::time::Duration;

use barnabas_streams::{
    Config, Materialized, Result, RunError, SessionWindows, StreamsBuilder, Topology, json_data,
};
use serde::{Deserialize, Serialize};

#[derive(Clone, Serialize, Deserialize)]
struct Payment {
    country: String,
    cents: i64,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Spree {
    countries: BTreeSet<String>,
    cents: i64,
}

json_data!(Payment, Spree);

impl Spree {
    fn merge(mut self, other: Spree) -> Spree {
        self.countries.extend(other.countries);
        Spree { cents: self.cents.saturating_add(other.cents), ..self }
    }
}

const MINUTE: Duration = Duration::from_secs(60);

fn topology() -> Result<Topology> {
    let builder = StreamsBuilder::new();
    builder
        .stream::<String, Payment>("payments")
        .group_by_key()
        .windowed_by(SessionWindows::of_inactivity_gap(10 * MINUTE).grace(30 * MINUTE))
        .aggregate_with(
            Spree::default,
            |_card, payment, spree| {
                spree.merge(Spree { countries: [payment.country.clone()].into(), cents: payment.cents })
            },
            |_card, one, other| one.merge(other),
            // An alert must not wait in the cache for the next commit.
            Materialized::named("sprees").without_caching(),
        )
        .to_stream_with_deletions()
        // A session that merges into a longer one is deleted, which is no alert.
        .flat_map(|session, spree| {
            spree.filter(|spree| spree.countries.len() > 1).map(|spree| (session.key, spree))
        })
        .to("fraud-alerts");
    builder.build()
}

fn main() -> Result<(), RunError> {
    let bootstrap = std::env::args().nth(1).unwrap_or("localhost:9092".into());
    barnabas_streams::run(topology()?, Config::new("fraud-detection", &bootstrap))
}

#[test]
fn a_late_payment_that_closes_the_pause_raises_an_alert() -> Result<()> {
    let driver = barnabas_streams::TestDriver::new(&topology()?)?;
    let (payments, alerts) = (
        driver.input_topic::<String, Payment>("payments"),
        driver.output_topic::<String, String>("fraud-alerts"),
    );
    let pay = |card: &str, country: &str, minute: i64| {
        payments.pipe_at(card, Payment { country: country.into(), cents: 100 }, minute * 60_000)
    };
    pay("visa", "FR", 0)?;
    pay("amex", "BR", 1)?;
    pay("visa", "JP", 15)?;
    assert!(alerts.is_empty());

    pay("visa", "FR", 8)?;
    assert_eq!(
        alerts.read_key_values()?,
        [("visa".into(), r#"{"countries":["FR","JP"],"cents":300}"#.into())]
    );
    Ok(())
}

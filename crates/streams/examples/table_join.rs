//! Adds the customer's address to each order. `orders` has the order's number as its key, and `customers` the
//! customer's id. All values are JSON. An order of an unknown customer gives no shipment.
//!
//! `cargo run --release -p barnabas-streams --example table_join -- localhost:9092`

use barnabas_streams::{Config, Result, RunError, StreamsBuilder, Topology, json_data};
use serde::{Deserialize, Serialize};

#[derive(Clone, Serialize, Deserialize)]
struct Order {
    customer: String,
    item: String,
}

#[derive(Clone, Serialize, Deserialize)]
struct Customer {
    address: String,
}

#[derive(Clone, Serialize, Deserialize)]
struct Shipment {
    item: String,
    address: String,
}

json_data!(Order, Customer, Shipment);

fn topology() -> Result<Topology> {
    let builder = StreamsBuilder::new();
    let customers = builder.table::<String, Customer>("customers");
    builder
        .stream::<String, Order>("orders")
        .select_key_nullable(|_, order| Some(order?.customer.clone()))
        .join_table(&customers, |order, customer| Shipment {
            item: order.item.clone(),
            address: customer.address.clone(),
        })
        .to("shipments");
    builder.build()
}

fn main() -> Result<(), RunError> {
    let bootstrap = std::env::args().nth(1).unwrap_or("localhost:9092".into());
    barnabas_streams::run(topology()?, Config::new("shipments", &bootstrap))
}

#[test]
fn an_order_goes_to_the_current_address() -> Result<()> {
    let driver = barnabas_streams::TestDriver::new(&topology()?)?;
    let (customers, orders) =
        (driver.input_topic::<String, String>("customers"), driver.input_topic::<String, String>("orders"));
    customers.pipe("ada", r#"{"address": "London"}"#)?;
    orders.pipe("1", r#"{"customer": "ada", "item": "pen"}"#)?;
    customers.pipe("ada", r#"{"address": "Turin"}"#)?;
    orders.pipe("2", r#"{"customer": "ada", "item": "ink"}"#)?;
    customers.pipe_tombstone("ada")?;
    orders.pipe("3", r#"{"customer": "ada", "item": "paper"}"#)?;
    assert_eq!(
        driver.output_topic::<String, String>("shipments").read_values()?,
        [r#"{"item":"pen","address":"London"}"#, r#"{"item":"ink","address":"Turin"}"#]
    );
    Ok(())
}

//! The built-in schemas. They have the names and the fields that tutorials use.

use connect_api::{Error, Result};

pub struct Quickstart {
    pub name: &'static str,
    pub key: &'static str,
    pub schema: &'static str,
}

pub const ALL: [Quickstart; 6] = [
    Quickstart { name: "inventory", key: "id", schema: include_str!("schemas/inventory.avsc") },
    Quickstart { name: "orders", key: "orderid", schema: include_str!("schemas/orders.avsc") },
    Quickstart { name: "pageviews", key: "viewtime", schema: include_str!("schemas/pageviews.avsc") },
    Quickstart { name: "ratings", key: "rating_id", schema: include_str!("schemas/ratings.avsc") },
    Quickstart { name: "stock_trades", key: "symbol", schema: include_str!("schemas/stock_trades.avsc") },
    Quickstart { name: "users", key: "userid", schema: include_str!("schemas/users.avsc") },
];

pub fn find(name: &str) -> Result<Quickstart> {
    ALL.into_iter().find(|quickstart| quickstart.name.eq_ignore_ascii_case(name)).ok_or_else(|| {
        let names = ALL.map(|quickstart| quickstart.name).join(", ");
        Error::config(format_args!("'{name}' is none of {names}. Give any other schema as schema.filename"))
    })
}

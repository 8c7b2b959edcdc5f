//! The rules of client quotas: which quota applies to a client (`table`), and how long a client must wait after it
//! has used too much (`bucket`, `ledger`). This crate knows no connections and no clock.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

mod bucket;
mod ledger;
mod table;
mod usage;

pub use bucket::{Bucket, Windows};
pub use ledger::{Ledger, Report};
pub use table::{Account, AddressRates, CLIENT_ID, IP, Kind, Limit, StoredQuotas, Table, USER};
pub use usage::Usage;

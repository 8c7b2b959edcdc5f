//! The tests that need no real server.

mod contract;
mod directory;
mod faults;
mod fuzz;
mod locations;
mod mock;

use std::time::{Duration, SystemTime};

use bytes::Bytes;

use crate::{Content, Error, Location, Properties, Store};
use contract::{TIMEOUT, check_contract, mixed_content, open, properties};

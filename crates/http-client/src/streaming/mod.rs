//! The async client, on hyper. It follows no redirect, and no error quotes a URL.

mod connection;
mod pool;
mod single;

pub use pool::{Pool, PoolOptions};
pub use single::send;

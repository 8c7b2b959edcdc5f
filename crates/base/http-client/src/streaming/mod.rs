//! The async client, on hyper. It follows no redirect, and no error quotes a URL.

mod connection;
mod pool;
mod progress;
mod single;

pub use pool::{Pool, PoolOptions};
pub use progress::Progress;
pub use single::send;

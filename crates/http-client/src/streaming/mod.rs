//! The async client, on hyper. It uses no proxy and follows no redirect, and no error quotes a URL.

mod connection;
mod pool;
mod single;

pub use pool::Pool;
pub use single::send;

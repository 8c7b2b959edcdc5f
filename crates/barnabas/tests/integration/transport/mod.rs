//! Tests what secures connections with real nodes: certificates that change, and a cluster that becomes secure while it
//! runs.

mod certificates;
mod node;
mod rolling;

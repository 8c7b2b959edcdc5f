//! The REST API, with the paths of Confluent's REST Proxy.

pub fn routes() -> gateway::Routes {
    gateway::Routes::new()
}

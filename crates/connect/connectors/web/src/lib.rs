//! The connectors of Elasticsearch, OpenSearch and HTTP. `docs/connect/elasticsearch.md` and `docs/connect/http.md` describe them.

mod confluent;
mod delivery;
mod json_size;
mod keys;
mod long_numbers;
mod poll;
mod search;
mod sink;
mod template;
mod tombstones;
mod transport;
mod webhook;

use connect_api::Plugins;

/// Adds all connectors of this crate to a catalog.
pub fn register(plugins: &mut Plugins) {
    plugins.add_sink::<search::ElasticsearchSink>();
    plugins.add_sink::<search::OpenSearchSink<3>>();
    plugins.add_sink::<search::OpenSearchSink<4>>();
    plugins.add_sink::<sink::ConfluentHttpSink>();
    plugins.add_sink::<sink::AivenHttpSink>();
    plugins.add_source::<poll::HttpSource>();
    plugins.add_source::<webhook::WebhookSource>();
}

#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod loss_tests;
#[cfg(test)]
mod tests;

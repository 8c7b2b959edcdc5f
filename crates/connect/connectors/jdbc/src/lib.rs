//! The source that queries tables, and the sink that writes them. `docs/connect/jdbc.md` describes them.

mod calendar;
mod database;
mod keys;
mod sink;
mod source;

use connect_api::Plugins;

/// Adds all connectors of this crate to a catalog.
pub fn register(plugins: &mut Plugins) {
    plugins.add_source::<source::ConfluentSource>();
    plugins.add_source::<source::AivenSource>();
    plugins.add_sink::<sink::ConfluentSink>();
    plugins.add_sink::<sink::AivenSink>();
    plugins.add_sink::<sink::DebeziumSink>();
}

#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod tests;

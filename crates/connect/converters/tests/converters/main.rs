//! The tests of the crate. `cargo xtask fuzz` runs those in `fuzz` with more seeds.

mod binary_data;
mod changes;
mod fuzz;
mod kafka;
mod notation;
mod registry;
mod times;

use std::sync::LazyLock;

use connect_api::testing::{properties, run};
use connect_api::{Bytes, Converter, Data, Health, Loss, PluginKind, Plugins, Result, Role};
use testkit::TestNode;

static PLUGINS: LazyLock<Plugins> = LazyLock::new(|| {
    let mut plugins = Plugins::default();
    connect_converters::register(&mut plugins);
    plugins
});

static SERVER: LazyLock<(schema_registry::Registry, TestNode)> = LazyLock::new(|| {
    let node = TestNode::start_with(&[("group.initial.rebalance.delay.ms", "0")]);
    let settings = schema_registry::Settings::from_properties(&node.registry_properties(&[])).unwrap();
    (schema_registry::Registry::start(settings).unwrap(), node)
});

fn registry_url() -> String {
    SERVER.0.urls()[0].to_string()
}

/// The health of a connector that accepts every loss.
fn accepting() -> Health {
    let health = Health::default();
    health.accept_losses(Loss::ALL.iter().map(|(loss, ..)| *loss).collect());
    health
}

/// A converter for one topic.
struct Subject {
    converter: Box<dyn Converter>,
    topic: String,
    headers: Vec<client::Header>,
}

impl Subject {
    fn new(name: &str, topic: &str, config: &[(&str, &str)]) -> Subject {
        Subject::with_role(Role::Value, name, topic, config)
    }

    fn with_role(role: Role, name: &str, topic: &str, config: &[(&str, &str)]) -> Subject {
        let plugin = PLUGINS.find(PluginKind::Converter, name).unwrap();
        let mut config = properties(config);
        if plugin.config_def().get("schema.registry.url").is_some() {
            config.entry("schema.registry.url".to_owned()).or_insert_with(registry_url);
        }
        assert_eq!(plugin.config_def().unknown(&config), []);
        Subject {
            converter: plugin.new_converter(&config, role).unwrap(),
            topic: topic.to_owned(),
            headers: Vec::new(),
        }
    }

    fn encode(&mut self, data: &Data) -> Result<Option<Bytes>> {
        run(self.converter.encode(&self.topic, &mut self.headers, data))
    }

    fn decode(&mut self, bytes: impl Into<Bytes>) -> Result<Data> {
        run(self.converter.decode(&self.topic, &self.headers, Some(&bytes.into())))
    }

    fn round_trip(&mut self, data: &Data) -> Data {
        let bytes = self.encode(data).unwrap().unwrap();
        self.decode(bytes).unwrap()
    }
}

#[test]
fn the_manual_has_every_class() {
    let page = include_str!("../../../../../docs/reference/connectors/converters.md");
    for plugin in PLUGINS.iter() {
        assert!(page.contains(plugin.simple_name()), "{}", plugin.class);
    }
}

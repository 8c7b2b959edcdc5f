//! The catalog of plugins, by Java class name. Each crate of plugins fills it in its `register` function.

use std::marker::PhantomData;
use std::sync::{Arc, OnceLock};

use crate::erased::{AnyConnector, Class, SinkClass, SourceClass};
use crate::{
    Config, ConfigDef, Converter, Error, HeaderConverter, Predicate, Properties, Result, Role, SinkConnector,
    SourceConnector, Transform,
};

/// The version of a plugin that does what Kafka's class of the same name does.
pub const KAFKA_VERSION: &str = "4.3.1";

/// The version of every other built-in plugin.
pub const BARNABAS_VERSION: &str = env!("CARGO_PKG_VERSION");

/// What a plugin is for. One class can be a converter and a header converter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PluginKind {
    /// A sink connector.
    Sink,
    /// A source connector.
    Source,
    /// A converter of keys and values.
    Converter,
    /// A converter of headers.
    HeaderConverter,
    /// A single message transform.
    Transformation,
    /// A predicate of transforms.
    Predicate,
}

impl PluginKind {
    /// The `type` in `/connector-plugins`.
    pub fn name(self) -> &'static str {
        match self {
            PluginKind::Sink => "sink",
            PluginKind::Source => "source",
            PluginKind::Converter => "converter",
            PluginKind::HeaderConverter => "header_converter",
            PluginKind::Transformation => "transformation",
            PluginKind::Predicate => "predicate",
        }
    }

    /// The end of a class name that an alias may leave out.
    fn suffix(self) -> &'static str {
        match self {
            PluginKind::Sink | PluginKind::Source => "Connector",
            PluginKind::Converter => "Converter",
            PluginKind::HeaderConverter => "HeaderConverter",
            PluginKind::Transformation => "Transformation",
            PluginKind::Predicate => "Predicate",
        }
    }
}

type Make<T> = Arc<dyn Fn(&Config) -> Result<Box<T>> + Send + Sync>;
type MakeConverter = Arc<dyn Fn(&Config, Role) -> Result<Box<dyn Converter>> + Send + Sync>;

#[derive(Clone)]
enum Factory {
    Sink(Arc<dyn SinkClass>),
    Source(Arc<dyn SourceClass>),
    Converter(MakeConverter),
    HeaderConverter(Make<dyn HeaderConverter>),
    Transformation(Make<dyn Transform>),
    Predicate(Make<dyn Predicate>),
}

/// One class of one kind. Cloning it is cheap.
#[derive(Clone)]
pub struct Plugin {
    /// The full class name.
    pub class: Arc<str>,
    /// The version that the REST API shows.
    pub version: &'static str,
    define: fn() -> ConfigDef,
    /// Built at the first use, so that a worker starts without building the keys of every plugin.
    config_def: Arc<OnceLock<ConfigDef>>,
    factory: Factory,
}

impl Plugin {
    /// What the plugin is for.
    pub fn kind(&self) -> PluginKind {
        match self.factory {
            Factory::Sink(_) => PluginKind::Sink,
            Factory::Source(_) => PluginKind::Source,
            Factory::Converter(_) => PluginKind::Converter,
            Factory::HeaderConverter(_) => PluginKind::HeaderConverter,
            Factory::Transformation(_) => PluginKind::Transformation,
            Factory::Predicate(_) => PluginKind::Predicate,
        }
    }

    /// The class name without its package. Of a nested class such as `Cast$Key`, Java's simple name is `Key`.
    pub fn simple_name(&self) -> &str {
        self.class.rsplit(['.', '$']).next().unwrap_or(&self.class)
    }

    /// The simple name without the suffix of its kind: `FileStreamSink`, `Json`.
    pub fn short_name(&self) -> &str {
        let simple = self.simple_name();
        simple.rfind(self.kind().suffix()).filter(|at| *at > 0).map_or(simple, |at| &simple[..at])
    }

    /// The plugin's keys.
    pub fn config_def(&self) -> &ConfigDef {
        self.config_def.get_or_init(self.define)
    }

    /// The plugin as a source connector.
    pub fn source(&self) -> Option<&dyn SourceClass> {
        if let Factory::Source(class) = &self.factory { Some(&**class) } else { None }
    }

    /// The plugin as a sink connector.
    pub fn sink(&self) -> Option<&dyn SinkClass> {
        if let Factory::Sink(class) = &self.factory { Some(&**class) } else { None }
    }

    /// A connector's `task.class`.
    pub fn task_class(&self) -> Option<&'static str> {
        self.source().map(SourceClass::task_class).or_else(|| self.sink().map(SinkClass::task_class))
    }

    /// A source or sink connector that is not started.
    pub fn new_connector(&self) -> Result<Box<dyn AnyConnector>> {
        let connector = self.source().map(SourceClass::new_connector);
        connector
            .or_else(|| self.sink().map(SinkClass::new_connector))
            .ok_or_else(|| self.is_not("connector"))
    }

    /// A converter. `config` has its keys without the prefix, as do the next three.
    pub fn new_converter(&self, config: &Properties, role: Role) -> Result<Box<dyn Converter>> {
        let Factory::Converter(make) = &self.factory else { return Err(self.is_not("converter")) };
        make(&self.config_def().parse(config)?, role)
    }

    /// A header converter.
    pub fn new_header_converter(&self, config: &Properties) -> Result<Box<dyn HeaderConverter>> {
        let Factory::HeaderConverter(make) = &self.factory else {
            return Err(self.is_not("header converter"));
        };
        make(&self.config_def().parse(config)?)
    }

    /// A transform.
    pub fn new_transform(&self, config: &Properties) -> Result<Box<dyn Transform>> {
        let Factory::Transformation(make) = &self.factory else { return Err(self.is_not("transformation")) };
        make(&self.config_def().parse(config)?)
    }

    /// A predicate.
    pub fn new_predicate(&self, config: &Properties) -> Result<Box<dyn Predicate>> {
        let Factory::Predicate(make) = &self.factory else { return Err(self.is_not("predicate")) };
        make(&self.config_def().parse(config)?)
    }

    fn is_not(&self, wanted: &str) -> Error {
        Error::config(format_args!("{} is not a {wanted}: its type is {}", self.class, self.kind().name()))
    }
}

/// All plugins of a worker. A later plugin replaces an earlier one of the same class and kind.
#[derive(Clone, Default)]
pub struct Plugins(Vec<Plugin>);

impl Plugins {
    /// Adds a source connector.
    pub fn add_source<C: SourceConnector>(&mut self) {
        self.add(C::CLASS, C::VERSION, C::config_def, Factory::Source(Arc::new(Class::<C>(PhantomData))));
    }

    /// Adds a sink connector.
    pub fn add_sink<C: SinkConnector>(&mut self) {
        self.add(C::CLASS, C::VERSION, C::config_def, Factory::Sink(Arc::new(Class::<C>(PhantomData))));
    }

    /// Adds a converter of keys and values.
    pub fn add_converter(
        &mut self,
        class: &str,
        version: &'static str,
        config_def: fn() -> ConfigDef,
        make: impl Fn(&Config, Role) -> Result<Box<dyn Converter>> + Send + Sync + 'static,
    ) {
        self.add(class, version, config_def, Factory::Converter(Arc::new(make)));
    }

    /// Adds a converter of headers.
    pub fn add_header_converter(
        &mut self,
        class: &str,
        version: &'static str,
        config_def: fn() -> ConfigDef,
        make: impl Fn(&Config) -> Result<Box<dyn HeaderConverter>> + Send + Sync + 'static,
    ) {
        self.add(class, version, config_def, Factory::HeaderConverter(Arc::new(make)));
    }

    /// Adds a transform. `Cast$Key` and `Cast$Value` are two.
    pub fn add_transform(
        &mut self,
        class: &str,
        version: &'static str,
        config_def: fn() -> ConfigDef,
        make: impl Fn(&Config) -> Result<Box<dyn Transform>> + Send + Sync + 'static,
    ) {
        self.add(class, version, config_def, Factory::Transformation(Arc::new(make)));
    }

    /// Adds a predicate.
    pub fn add_predicate(
        &mut self,
        class: &str,
        version: &'static str,
        config_def: fn() -> ConfigDef,
        make: impl Fn(&Config) -> Result<Box<dyn Predicate>> + Send + Sync + 'static,
    ) {
        self.add(class, version, config_def, Factory::Predicate(Arc::new(make)));
    }

    fn add(&mut self, class: &str, version: &'static str, define: fn() -> ConfigDef, factory: Factory) {
        let plugin = Plugin { class: class.into(), version, define, config_def: Arc::default(), factory };
        match self
            .0
            .binary_search_by(|other| (other.kind(), &other.class).cmp(&(plugin.kind(), &plugin.class)))
        {
            Ok(at) => self.0[at] = plugin,
            Err(at) => self.0.insert(at, plugin),
        }
    }

    /// All plugins, by kind and then by class, as `/connector-plugins` lists them.
    pub fn iter(&self) -> impl Iterator<Item = &Plugin> {
        self.0.iter()
    }

    /// The full class name for a class name or an alias. An alias is a simple or short name that only one class has.
    pub fn resolve(&self, name: &str) -> Option<&str> {
        let name = name.trim();
        if let Some(plugin) = self.iter().find(|plugin| &*plugin.class == name) {
            return Some(&plugin.class);
        }
        let mut named =
            self.iter().filter(|plugin| plugin.simple_name() == name || plugin.short_name() == name);
        let first = named.next()?;
        named.all(|other| other.class == first.class).then_some(&first.class)
    }

    /// The plugin of any kind with this class name or alias.
    pub fn find_any(&self, name: &str) -> Option<&Plugin> {
        let class = self.resolve(name)?;
        self.iter().find(|plugin| &*plugin.class == class)
    }

    /// The plugin of this kind with this class name or alias. The error lists the classes that exist.
    pub fn find(&self, kind: PluginKind, name: &str) -> Result<&Plugin> {
        self.find_among(&[kind], kind.suffix(), name)
    }

    /// The source or sink connector with this class name or alias. The error lists the classes that exist.
    pub fn connector(&self, name: &str) -> Result<&Plugin> {
        self.find_among(&[PluginKind::Source, PluginKind::Sink], "Connector", name)
    }

    fn find_among(&self, kinds: &[PluginKind], interface: &str, name: &str) -> Result<&Plugin> {
        let class = self.resolve(name);
        let candidates = || self.iter().filter(|plugin| kinds.contains(&plugin.kind()));
        candidates().find(|plugin| Some(&*plugin.class) == class).ok_or_else(|| {
            let classes: Vec<&str> = candidates().map(|plugin| &*plugin.class).collect();
            Error::config(format_args!(
                "Failed to find any class that implements {interface} and which name matches {name}, available {}s are: {}. {}",
                interface.to_lowercase(),
                classes.join(", "),
                self.advice(kinds, name)
            ))
        })
    }

    /// What to do about a name that stands for no class of these kinds.
    #[doc(hidden)]
    pub fn advice(&self, kinds: &[PluginKind], name: &str) -> String {
        let name = name.trim();
        // Another project's class of the same name may do something else: with the keys of Debezium's Filter, Kafka's
        // drops all records.
        let is_related = |plugin: &&Plugin| {
            !name.contains('.') || settings::suggestion::is_typo(project(name), project(&plugin.class))
        };
        let candidates = || self.iter().filter(|plugin| kinds.contains(&plugin.kind())).filter(is_related);
        let with_alias = |alias: &str| {
            let named =
                candidates().filter(|plugin| plugin.simple_name() == alias || plugin.short_name() == alias);
            named.map(|plugin| &*plugin.class).collect::<Vec<_>>().join(" or ")
        };
        let ambiguous = with_alias(name);
        if !ambiguous.is_empty() {
            return format!("Several classes have this name. Write it in full: {ambiguous}.");
        }
        // Whole names share so much that two different connectors of one maker would be similar.
        let simple_name = name.rsplit('.').next().unwrap_or(name);
        let aliases = candidates().flat_map(|plugin| [plugin.simple_name(), plugin.short_name()]);
        let close = aliases.filter(|alias| settings::suggestion::is_typo(simple_name, alias));
        let suggestion = settings::did_you_mean(simple_name, close)
            .map(|alias| format!("Did you mean {}? ", with_alias(alias)))
            .unwrap_or_default();
        format!(
            "{suggestion}Barnabas loads no Java plugins: run the connector on Kafka's Java worker alongside Barnabas, as docs/connect/java-connectors.md describes."
        )
    }
}

/// The first three parts of a class's package, such as `org.apache.kafka`.
fn project(class: &str) -> &str {
    let package = class.rsplit_once('.').map_or("", |(package, _)| package);
    package.match_indices('.').nth(2).map_or(package, |(end, _)| &package[..end])
}

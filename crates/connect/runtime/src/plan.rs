//! Checks the settings of a worker or of MirrorMaker before anything starts.

use std::io::Write;
use std::path::PathBuf;
use std::sync::{Arc, mpsc};

use client::{ClientKind, Properties};
use connect_api::Plugins;
use connect_cluster::DistributedConfig;
use connect_worker::{Mode, NodeRegistry, WorkerSettings};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::flow::{Flow, Purpose};
use crate::settings::{self, Headers, Listeners, Logins};
use crate::{Connect, NewConnector, rest};

/// What a worker starts with.
pub struct Options {
    /// Standalone or distributed.
    pub mode: Mode,
    /// Kafka's worker properties.
    pub properties: Properties,
    /// The plugins that connectors may name.
    pub plugins: Plugins,
    /// The connectors that a standalone worker creates. One that is refused ends the worker.
    pub connectors: Vec<NewConnector>,
    /// Set for a worker inside a node: the client properties with which callers log in there. Such a worker starts again
    /// after a failure, and takes the next free port if its default one is taken.
    pub node_callers: Option<Properties>,
    /// What else a node gives its worker.
    pub node: NodeResources,
}

/// What a worker knows of the node in which it runs. The default is for any other worker.
#[derive(Default)]
pub struct NodeResources {
    /// The node's own schema registry, which converters use unless they name another.
    pub registry: Option<NodeRegistry>,
    /// The directories of the node's data, which no config from the REST API may name.
    pub data_directories: Vec<PathBuf>,
    /// Whether the cluster is sure to give the worker's sources transactions.
    pub has_transactions: bool,
}

impl Options {
    /// A worker with the built-in plugins and no connector.
    pub fn new(mode: Mode, properties: Properties) -> Options {
        Options {
            mode,
            properties,
            plugins: crate::built_in_plugins(),
            connectors: Vec::new(),
            node_callers: None,
            node: NodeResources::default(),
        }
    }
}

/// Settings that are checked. No port is bound yet.
pub struct Plan {
    /// One text for each setting that has no effect, or whose effect may surprise.
    pub warnings: Vec<String>,
    /// Gets the log levels that requests have set, as directives of `tracing_subscriber::EnvFilter`.
    pub set_log_directives: Option<fn(&str)>,
    pub(crate) flows: Vec<Flow>,
    /// `None` if the process has no port.
    pub(crate) listeners: Option<Listeners>,
    pub(crate) logins: Logins,
    pub(crate) shows_secrets: bool,
    pub(crate) headers: Headers,
    pub(crate) is_in_node: bool,
}

impl Plan {
    /// The error names the property that is wrong.
    pub fn worker(options: Options) -> Result<Plan, String> {
        let Options { mode, properties, plugins, connectors, node_callers, node } = options;
        if mode == Mode::Distributed && !connectors.is_empty() {
            return Err(
                "a distributed worker takes no connector files. Create connectors with POST /connectors"
                    .to_owned(),
            );
        }
        let is_in_node = node_callers.is_some();
        let purpose = Purpose::Worker { connectors, starts_again: is_in_node };
        let (mut flow, mut warnings) = flow(&properties, mode, Arc::new(plugins), purpose)?;
        let properties = &flow.settings.properties;
        // Callers trust what the worker trusts, and get nothing of its login.
        let mut callers = flow.settings.client_properties(ClientKind::Admin, "caller");
        callers.retain(|key, _| !key.starts_with("sasl.") && !key.starts_with("ssl.key"));
        let logins = Logins::read(properties, node_callers.unwrap_or(callers))?;
        let (listeners, headers) = (checked_listeners(properties)?, Headers::read(properties)?);
        warnings.extend(listener_warnings(&listeners, &logins));
        warnings.extend(loopback_warning(&listeners, &flow));
        let shows_secrets = settings::shows_secrets(properties)?;
        flow.settings.node_registry = node.registry;
        flow.settings.prefers_transactions =
            node.has_transactions && !flow.settings.properties.contains_key("exactly.once.source.support");
        flow.settings.allowed_paths.has_authentication = logins.are_needed();
        flow.settings.allowed_paths.denied = node.data_directories;
        let (flows, listeners) = (vec![flow], Some(listeners));
        Ok(Plan {
            warnings,
            set_log_directives: None,
            flows,
            listeners,
            logins,
            shows_secrets,
            headers,
            is_in_node,
        })
    }

    /// Takes the properties of an `mm2.properties`. Unless `targets` is empty, only the flows into these clusters run.
    pub fn mirror_maker(file: &Properties, targets: &[String]) -> Result<Plan, String> {
        let plan = connect_mirror::plan_mirroring(file, targets)?;
        let (mut warnings, mut flows, plugins) =
            (plan.warnings, Vec::new(), Arc::new(crate::built_in_plugins()));
        for it in plan.flows {
            let name = format!("{}->{}", it.source, it.target);
            let prefix = format!("{}/{}/", rest::escape(&it.source), rest::escape(&it.target));
            let purpose = Purpose::Mirror { name: name.clone(), prefix, connectors: it.connectors };
            let (flow, more) = flow(&it.worker, Mode::Distributed, Arc::clone(&plugins), purpose)
                .map_err(|error| format!("{name}: {error}"))?;
            warnings.extend(more.into_iter().map(|warning| format!("{name}: {warning}")));
            flows.push(flow);
        }
        let resolved = plan.internal_rest.as_ref().map(client::resolve_properties).transpose();
        let rest =
            resolved.map_err(|error| error.to_string())?.map(|(properties, _)| properties.into_owned());
        if rest.as_ref().is_some_and(|rest| rest.contains_key("rest.extension.classes")) {
            warnings.push(
                "rest.extension.classes has no effect: MirrorMaker's port takes only signed requests"
                    .to_owned(),
            );
        }
        let listeners = rest.as_ref().map(checked_listeners).transpose()?;
        warnings
            .extend(listeners.iter().flat_map(|it| flows.iter().find_map(|flow| loopback_warning(it, flow))));
        let headers = Headers::read(&rest.unwrap_or_default())?;
        let logins = Logins::None;
        Ok(Plan {
            warnings,
            set_log_directives: None,
            flows,
            listeners,
            logins,
            shows_secrets: false,
            headers,
            is_in_node: false,
        })
    }

    /// Calls `action` on another thread once the worker, or each flow of MirrorMaker, has reached its cluster, has stored
    /// its connectors and handles requests.
    #[doc(hidden)]
    pub fn on_ready(&mut self, action: impl FnOnce() + Send + 'static) {
        let (sender, messages) = mpsc::channel();
        for flow in &mut self.flows {
            flow.ready = Some(sender.clone());
        }
        let count = self.flows.len();
        std::thread::spawn(move || {
            if messages.iter().take(count).count() == count {
                action();
            }
        });
    }

    /// Prints the warnings and the address to standard error, and runs until SIGINT or SIGTERM. Standard output is left to
    /// the connectors.
    pub fn run(self) -> Result<(), String> {
        let say = |text: String| drop(writeln!(std::io::stderr(), "{text}"));
        self.warnings.iter().for_each(|warning| say(format!("barnabas: warning: {warning}")));
        let flows: Vec<String> = self.flows.iter().filter_map(Flow::mirror_name).map(str::to_owned).collect();
        // Each task has connections of its own.
        let files = getrlimit(Resource::Nofile);
        let _ = setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files });
        let connect = Connect::start(self)?;
        match connect.url() {
            Some(url) if flows.is_empty() => say(format!("Kafka Connect: {url}")),
            _ => say(format!("MirrorMaker: {}", flows.join(", "))),
        }
        connect.run_until_signal()
    }
}

fn flow(
    properties: &Properties,
    mode: Mode,
    plugins: Arc<Plugins>,
    purpose: Purpose,
) -> Result<(Flow, Vec<String>), String> {
    let is_distributed = mode == Mode::Distributed;
    let is_read_here = |key: &str| settings::knows(key) || is_distributed && DistributedConfig::knows(key);
    let settings =
        WorkerSettings::read(properties, mode, &is_read_here).map_err(|error| error.to_string())?;
    let group = is_distributed.then(|| DistributedConfig::from_properties(&settings.properties));
    let group = group.transpose().map_err(|error| error.to_string())?;
    let warnings = settings.warnings.clone();
    Ok((Flow { settings, group, plugins, purpose, ready: None }, warnings))
}

fn checked_listeners(properties: &Properties) -> Result<Listeners, String> {
    let listeners = Listeners::read(properties)?;
    for listener in listeners.all.iter().filter(|listener| listener.has_tls) {
        rest::security(listeners.tls_of(listener)).map_err(|error| format!("{listener}: {error}"))?;
    }
    Ok(listeners)
}

fn listener_warnings(listeners: &Listeners, logins: &Logins) -> Vec<String> {
    let open = || listeners.all.iter().filter(|it| !it.is_on_loopback());
    let mut warnings = Vec::new();
    if logins.are_needed() {
        let plain = open().find(|it| !it.has_tls);
        warnings.extend(plain.map(|it| format!("{it} has no TLS, so the network sees passwords")));
    } else {
        for (is_admin, danger) in
            [(false, "read and write this user's files"), (true, "change the log levels")]
        {
            let found = open().find(|it| it.is_admin == is_admin && !listeners.needs_certificate(it));
            let advice = "Set authentication.method=BASIC or rest.extension.classes: see docs/connect/kafka-connect.md";
            warnings.extend(found.map(|it| {
                format!("other machines can call {it} without authentication, and so {danger}. {advice}")
            }));
        }
    }
    let is_unused =
        listeners.all.iter().all(|it| !it.has_tls) && listeners.tls.contains_key("ssl.client.auth");
    let unused = is_unused.then(|| "ssl.client.auth has no effect without an https listener".to_owned());
    warnings.into_iter().chain(unused).collect()
}

/// The workers of a group are probably on several machines if its brokers are on another one.
fn loopback_warning(listeners: &Listeners, flow: &Flow) -> Option<String> {
    let servers = flow.settings.properties.get("bootstrap.servers").filter(|_| flow.group.is_some())?;
    let hosts =
        servers.split(',').filter_map(|server| Some(server.rsplit_once(':')?.0.rsplit('/').next()?.trim()));
    let is_remote = hosts.into_iter().any(|host| !settings::is_loopback(host.trim_matches(['[', ']'])));
    (is_remote && listeners.is_default && listeners.all[0].is_on_loopback()).then(|| {
        "the REST API is on loopback only, so callers and workers on other machines cannot reach it. Set listeners or \
         rest.advertised.host.name"
            .to_owned()
    })
}

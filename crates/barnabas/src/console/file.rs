//! The file of `barnabas console`: the console's own settings, and Kafka's client properties for each cluster.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result, bail, ensure};
use client::{ClientKind, Properties};
use console::{Alerts, Setup};
use gateway::{RestClients, SingleSignOn, Target, TargetConnect, TargetRegistry};

use super::{AUTO, Plan, read_properties};

const KEYS: [&str; 7] = ["clusters", "listener", "hosts", "peers", "read.only", "history.dir", "alerts.file"];
/// Names the client properties with which the console takes samples, where callers bring their own logins.
const OWN_LOGIN: &str = "own.login.file";

/// Returns the plan, and warnings about settings without effect.
pub fn plan(mut all: Properties) -> Result<(Plan, Vec<String>)> {
    let [clusters, listener, hosts, peers, read_only, history, alerts] = KEYS.map(|key| all.remove(key));
    let mut names = list(clusters);
    ensure!(
        !names.is_empty(),
        "clusters must name a cluster, for example: clusters=test and test.bootstrap.servers=localhost:9092"
    );
    let order = names.clone();
    // The settings of `a.b` also begin with `a.`, so the longer name takes its own first.
    names.sort_by_key(|name| (std::cmp::Reverse(name.len()), name.clone()));
    ensure!(names.windows(2).all(|pair| pair[0] != pair[1]), "clusters has a name twice");
    let mut warnings = Vec::new();
    let mut targets = Vec::new();
    for name in &names {
        let own = take_prefixed(&mut all, &format!("{name}."));
        targets.push(target(name, own, &mut warnings).with_context(|| format!("cluster {name}"))?);
    }
    targets.sort_by_key(|target| order.iter().position(|name| *name == target.name));
    let (keys, unknown): (Properties, Properties) =
        all.into_iter().partition(|(key, _)| key.starts_with("ssl."));
    if let Some(key) = unknown.keys().next() {
        // A misspelled `read.only` would allow changes.
        match tools::spelling::closest(key, KEYS) {
            Some(meant) => bail!("unknown setting {key} (did you mean {meant}?)"),
            None => bail!(
                "unknown setting {key}. The settings of a cluster begin with its name: {}.{key}",
                order[0]
            ),
        }
    }
    alerts.iter().for_each(crate::mistakes::warn);
    let alerts =
        alerts.filter(|path| !path.is_empty()).map(|path| Alerts::read(Path::new(&path))).transpose();
    let plan = Plan {
        address: listener.unwrap_or_else(|| AUTO.to_owned()),
        own_host: None,
        targets,
        keys: Some(keys).filter(|keys| !keys.is_empty()),
        hosts: list(hosts),
        peers: list(peers).iter().map(|url| url.trim_end_matches('/').to_owned()).collect(),
        is_read_only: match read_only.map(|text| text.to_ascii_lowercase()).as_deref() {
            Some("true") => true,
            Some("false") | None => false,
            Some(other) => bail!("read.only must be true or false, not '{other}'"),
        },
        may_share_login: false,
        is_rest_proxy: false,
        history_folder: history_folder(history),
        alerts: alerts.map_err(anyhow::Error::msg)?,
        records_history: true,
        setup: Setup::Alone,
        events: None,
    };
    if plan.alerts.is_some() {
        let unwatched =
            plan.targets.iter().filter(|target| target.needs_login() && target.own_login.is_none());
        warnings.extend(
            unwatched.map(|it| format!("cluster {0} gets no alerts without {0}.{OWN_LOGIN}", it.name)),
        );
    }
    Ok((plan, warnings))
}

fn list(text: Option<String>) -> Vec<String> {
    let text = text.unwrap_or_default();
    text.split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect()
}

fn take_prefixed(all: &mut Properties, prefix: &str) -> Properties {
    let own = all.extract_if(.., |key, _| key.starts_with(prefix));
    own.map(|(key, value)| (key[prefix.len()..].to_owned(), value)).collect()
}

fn target(name: &str, mut properties: Properties, warnings: &mut Vec<String>) -> Result<Target> {
    ensure!(properties.contains_key("bootstrap.servers"), "{name}.bootstrap.servers is missing");
    properties.get(OWN_LOGIN).into_iter().for_each(crate::mistakes::warn);
    let own_login = properties.remove(OWN_LOGIN).map(|path| read_properties(Path::new(&path))).transpose()?;
    let mut target = Target::new(name, properties.clone())?;
    // The target has the warnings about these names.
    client::remove_librdkafka_names(&mut properties);
    if target.needs_login() {
        properties.remove("sasl.mechanism");
    }
    let registry = TargetRegistry::take(&mut properties)?;
    TargetConnect::take(&mut properties).map_err(anyhow::Error::msg)?;
    properties.retain(|key, _| !SingleSignOn::has_key(key) && !RestClients::has_key(key));
    // The producers and consumers of the REST API use these two.
    let has_rack = properties.remove("client.rack").is_some_and(|rack| !rack.trim().is_empty());
    let rack_aware = properties.remove("partitioner.rack.aware");
    if !has_rack && rack_aware.is_some_and(|flag| flag.trim().eq_ignore_ascii_case("true")) {
        warnings.push(format!("cluster {name}: partitioner.rack.aware has no effect without client.rack"));
    }
    let mut found = client::check_properties(&[ClientKind::Admin], &properties)?;
    found.extend(registry.iter().flat_map(|registry| registry.client.warnings()).cloned());
    warnings.extend(found.into_iter().map(|warning| format!("cluster {name}: {warning}")));
    if let Some(own) = own_login {
        properties.extend(own);
        let removed = client::remove_librdkafka_names(&mut properties);
        warnings.extend(removed.into_iter().map(|warning| format!("{name}.{OWN_LOGIN}: {warning}")));
        client::ClientConfig::from_properties(&properties).context(OWN_LOGIN)?;
        target.own_login = Some(Arc::new(move || Ok(properties.clone())));
    }
    Ok(target)
}

fn history_folder(given: Option<String>) -> Option<PathBuf> {
    match given {
        Some(folder) => Some(folder).filter(|folder| !folder.is_empty()).map(PathBuf::from),
        None => Some(default_history_folder()),
    }
}

pub fn default_history_folder() -> PathBuf {
    server::configuration::data_folder().with_file_name("barnabas-console")
}

#[cfg(test)]
mod tests {
    use testkit::manual;

    use super::*;

    fn plan_of(text: &str) -> Result<Plan> {
        let (plan, _) = plan(client::parse_properties(text.as_bytes())?)?;
        plan.check()?;
        Ok(plan)
    }

    #[test]
    fn each_cluster_gets_the_settings_with_its_name() {
        let text = "clusters = a, a.b\r\na.bootstrap.servers=x:1\r\na.b.bootstrap.servers=y:2\r\n\
                    a.b.security.protocol=sasl_plaintext\r\nread.only=TRUE";
        let plan = plan_of(text).unwrap();
        let found: Vec<_> =
            plan.targets.iter().map(|it| (&*it.name, &*it.bootstrap[0], it.needs_login())).collect();
        assert_eq!(found, [("a", "x:1", false), ("a.b", "y:2", true)]);
        assert!(plan.is_read_only);
    }

    #[test]
    fn a_login_under_the_names_of_librdkafka_is_not_shared() {
        let text = "clusters=a\na.bootstrap.servers=x:1\na.security.protocol=sasl_plaintext\n\
                    a.sasl.mechanisms=PLAIN\na.sasl.username=u\na.sasl.password=p";
        let plan = plan_of(text).unwrap();
        assert!(plan.targets[0].needs_login());
        assert_eq!(plan.check().unwrap().iter().filter(|warning| warning.contains("librdkafka")).count(), 3);
    }

    #[test]
    fn visitors_from_other_machines_control_connect_only_with_a_login_or_by_permission() {
        for (more, is_limited) in [
            ("", false),
            ("listener=0.0.0.0:8080", true),
            ("listener=0.0.0.0:8080\na.connect.allow.anonymous=true", false),
            ("listener=0.0.0.0:8080\na.security.protocol=SASL_PLAINTEXT", false),
        ] {
            let mut plan =
                plan_of(&format!("clusters=a\na.bootstrap.servers=x:1\na.connect.url=http://y\n{more}"))
                    .unwrap();
            plan.guard_connect().unwrap();
            assert_eq!(plan.targets[0].connect.as_ref().unwrap().shows_only_states, is_limited, "{more}");
        }
    }

    #[test]
    fn a_client_certificate_counts_as_authentication() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../base/tls/testdata/openssl");
        for (mode, warnings) in [("requested", 1), ("required", 0)] {
            let text = format!(
                "clusters=a\na.bootstrap.servers=x:1\nlistener=0.0.0.0:8080\nssl.client.auth={mode}\n\
                 ssl.keystore.type=PEM\nssl.keystore.location={folder}/pkcs8-plain.pem\n\
                 ssl.truststore.type=PEM\nssl.truststore.location={folder}/ca.crt"
            );
            assert_eq!(plan_of(&text).unwrap().check().unwrap().len(), warnings, "{mode}");
        }
    }

    #[test]
    fn mistakes_are_refused_by_name() {
        let shared = "a.security.protocol=SASL_PLAINTEXT\na.sasl.mechanism=PLAIN\n\
            a.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=u password=p;";
        let one = "clusters=a\na.bootstrap.servers=x:1\n";
        assert!(plan_of(&format!("{one}{shared}")).is_ok());
        for (text, expected) in [
            (String::new(), "clusters must name a cluster"),
            ("clusters=a".to_owned(), "a.bootstrap.servers is missing"),
            (format!("{one}readonly=true"), "did you mean read.only?"),
            (format!("{one}security.protocol=SSL"), "a.security.protocol"),
            (format!("{one}a.schema.registry.url=y:8081"), "must be URLs"),
            (
                format!("{one}a.schema.registry.url=http://u:p@y\nlistener=0.0.0.0:8080"),
                "would get the credentials",
            ),
            (format!("{one}a.connect.java.url=http://y"), "name them in connect.url"),
            (format!("{one}a.connect.url=http://x\na.connect.java.url=y"), "connect.java.url must be URLs"),
            (format!("{one}a.connect.url=y:8083"), "must be URLs"),
            (format!("{one}a.connect.url=http://u:p@y"), "must not have credentials"),
            (
                format!(
                    "{one}a.connect.url=http://y\na.connect.basic.auth.user.info=u:p\nlistener=0.0.0.0:8080"
                ),
                "would get the credentials",
            ),
            (
                format!(
                    "{one}a.oidc.issuer.url=https://y\na.oidc.client.id=c\na.oidc.redirect.url=https://z/ui/sso"
                ),
                "needs a listener with SASL and the mechanism OAUTHBEARER",
            ),
            (format!("{one}read.only=yes"), "true or false"),
            (format!("{one}listener=8080"), "neither auto nor host:port"),
            (format!("{one}peers=node-2:8080"), "is not a URL"),
            (format!("{one}{shared}\nlistener=0.0.0.0:8080"), "would get the credentials"),
        ] {
            let error = format!("{:#}", plan_of(&text).err().unwrap());
            assert!(error.contains(expected), "{text}: {error}");
        }
    }

    /// The table of the manual.
    const SETTINGS: &[manual::Setting] = &[
        [
            "clusters",
            "",
            "The clusters' names. A request whose path names no cluster, as in REST v2, goes to the first.",
        ],
        [
            "NAME.*",
            "",
            "A cluster's client properties, such as `NAME.bootstrap.servers` and `NAME.client.rack`. They \
             include those of its [schema registry](schema-settings.md#registry-client), \
             [Connect](#connect) and [single sign-on](security-settings.md#single-sign-on).",
        ],
        [
            "NAME.consumer.*, NAME.producer.*",
            "",
            "[Properties of the REST API's clients](../guides/rest-api.md#configure-its-clients).",
        ],
        [
            "NAME.own.login.file",
            "",
            "The client properties with which the console samples its history and checks alerts. Set it if \
             users log in with their own credentials.",
        ],
        ["listener", "auto", "The address, as host:port. `auto` is 127.0.0.1:8080 or the next free port."],
        ["ssl.*", "", "A key store for HTTPS."],
        ["hosts, peers, read.only, alerts.file", "", "As [in a node](#in-a-node)."],
        [
            "history.dir",
            "",
            "The directory for the charts' history, by default `~/.local/share/barnabas-console`. An empty \
             value keeps no history.",
        ],
    ];

    #[test]
    fn the_manual_lists_each_setting() {
        manual::assert_settings("reference/console-settings.md", "Standalone console", SETTINGS);
        manual::assert_mentions_keys(SETTINGS, &format!("{KEYS:?} {OWN_LOGIN:?}"));
        assert_eq!(manual::defaults(SETTINGS)["listener"], AUTO);
    }
}

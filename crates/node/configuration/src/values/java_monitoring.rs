//! Warns of the ways in which Kafka's JVM is monitored, and names their replacements. Without a warning, an operator
//! who swaps the broker would find out from an empty dashboard. Only a port is taken from a variable's value, because
//! JVM options can contain passwords.

use super::{ConfigurationValues, METRICS_LISTENER};

/// The variables from which Kafka's scripts, the images or the JVM itself take options.
const OPTIONS: [&str; 10] = [
    "EXTRA_ARGS",
    "JAVA_OPTS",
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_OPTS",
    "_JAVA_OPTIONS",
];
/// Of Kafka's scripts, and of Apache's, Confluent's and Debezium's images.
const JMX_PORTS: [&str; 3] = ["JMX_PORT", "KAFKA_JMX_PORT", "JMXPORT"];
/// With `true`, Strimzi's images load the JMX exporter at `STRIMZI_PORT`.
const STRIMZI_SWITCHES: [&str; 2] = ["KAFKA_JMX_EXPORTER_ENABLED", "KAFKA_METRICS_ENABLED"];
const STRIMZI_PORT: u16 = 9404;
const USUAL_PORT: u16 = 9464;
const REPORTERS: &str = "metric.reporters";

/// What a variable would start in a JVM.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JavaMonitoring {
    Jmx,
    Jolokia,
    Exporter { port: Option<u16>, is_local: bool },
}

impl JavaMonitoring {
    pub(crate) fn of_variable(name: &str, value: &str) -> Option<JavaMonitoring> {
        let value = value.trim();
        if JMX_PORTS.contains(&name) {
            return (!value.is_empty()).then_some(JavaMonitoring::Jmx);
        }
        if STRIMZI_SWITCHES.contains(&name) {
            let exporter = JavaMonitoring::Exporter { port: Some(STRIMZI_PORT), is_local: false };
            return (value == "true").then_some(exporter);
        }
        if !OPTIONS.contains(&name) {
            return None;
        }
        let options = value.split_whitespace().map(|option| option.trim_matches(['"', '\'']));
        // The exporter comes first, because its port is the one to keep.
        options.filter_map(of_option).max_by_key(|found| matches!(found, JavaMonitoring::Exporter { .. }))
    }
}

fn of_option(option: &str) -> Option<JavaMonitoring> {
    if option.starts_with("-Dcom.sun.management.jmxremote.port=") {
        return Some(JavaMonitoring::Jmx);
    }
    let agent = option.strip_prefix("-javaagent:")?;
    let (path, arguments) = agent.split_once('=').unwrap_or((agent, ""));
    let path = path.to_ascii_lowercase();
    let jar = path.rsplit('/').next().unwrap_or_default();
    if jar.contains("jolokia") {
        return Some(JavaMonitoring::Jolokia);
    }
    // People rename the jar, and then its directory often tells what it is.
    if !["prometheus", "jmx-exporter", "jmx_exporter", "jmxexporter"].iter().any(|word| path.contains(word)) {
        return None;
    }
    // The arguments are `[HOST:]PORT:FILE`, or only the file.
    let address = arguments.rsplit_once(':').map_or("", |(address, _)| address);
    let (host, port) = address.rsplit_once(':').unwrap_or(("", address));
    let is_local = !host.is_empty() && super::is_loopback(host.trim_matches(['[', ']']));
    Some(JavaMonitoring::Exporter { port: port.parse().ok(), is_local })
}

impl ConfigurationValues {
    pub(crate) fn note_java_monitoring(&mut self, name: &str, value: &str) {
        if let Some(found) = JavaMonitoring::of_variable(name, value) {
            self.java_monitoring.insert(name.to_owned(), found);
        }
    }

    pub(super) fn java_monitoring_warnings(&self) -> Vec<String> {
        let replacement = match self.filled(METRICS_LISTENER) {
            Some(address) => format!("Scrape /metrics at {address} instead, as set in {METRICS_LISTENER}"),
            None => format!("For Prometheus metrics, set {METRICS_LISTENER}={}", self.suggested_listener()),
        };
        let mut warnings = Vec::new();
        for (name, found) in &self.java_monitoring {
            let what = match found {
                JavaMonitoring::Jmx => "no JMX port opens",
                JavaMonitoring::Jolokia => "the Jolokia agent is not loaded",
                JavaMonitoring::Exporter { .. } => "the JMX exporter's -javaagent is not loaded",
            };
            warnings.push(format!(
                "environment variable {name}: {what}, because Barnabas has no JVM. {replacement}"
            ));
        }
        let keys: Vec<&str> =
            self.values.keys().map(String::as_str).filter(|key| self.is_of_cruise_control(key)).collect();
        if !keys.is_empty() {
            warnings.push(format!(
                "{}: {}: no effect. Cruise Control's metrics reporter is not loaded, so Cruise Control gets no data \
                 from this node. Use the built-in balancer instead: `barnabas cluster balance`, or \
                 barnabas.balancer.mode",
                self.place_text(keys.last().copied()),
                keys.join(", ")
            ));
        }
        warnings
    }

    /// The exporter's address, so that Prometheus keeps its targets.
    fn suggested_listener(&self) -> String {
        for found in self.java_monitoring.values() {
            if let JavaMonitoring::Exporter { port: Some(port), is_local } = found {
                return format!("{}:{port}", if *is_local { "127.0.0.1" } else { "0.0.0.0" });
            }
        }
        format!("0.0.0.0:{USUAL_PORT}")
    }

    /// Whether a key loads or configures Cruise Control's reporter.
    pub(super) fn is_of_cruise_control(&self, key: &str) -> bool {
        let has_reporter = |classes: &str| classes.contains("CruiseControlMetricsReporter");
        key.starts_with("cruise.control.") || (key == REPORTERS && self.filled(key).is_some_and(has_reporter))
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use platform::Random;

    use super::*;

    const AGENT: &str = "-javaagent:/opt/jmx_prometheus_javaagent-1.0.1.jar";

    fn warnings(lines: &str, variables: &[(&str, &str)]) -> Vec<String> {
        let mut given = ConfigurationValues::file(Path::new("f"), lines.as_bytes()).unwrap();
        given.add_environment(variables.iter().map(|(name, value)| (name.to_string(), value.to_string())));
        given.warnings()
    }

    #[test]
    fn a_variable_is_named_with_its_replacement() {
        let exporter = "the JMX exporter's -javaagent is not loaded";
        for (name, value, expected) in [
            ("JMX_PORT", "9999".to_owned(), Some(("no JMX port opens", "0.0.0.0:9464"))),
            ("KAFKA_JMX_PORT", "9101".to_owned(), Some(("no JMX port opens", "0.0.0.0:9464"))),
            ("JMX_PORT", String::new(), None),
            ("KAFKA_OPTS", format!("-Dkey=canary {AGENT}=7071:/k.yml"), Some((exporter, "0.0.0.0:7071"))),
            ("EXTRA_ARGS", format!("\"{AGENT}=localhost:1234:k.yml\""), Some((exporter, "127.0.0.1:1234"))),
            ("JAVA_TOOL_OPTIONS", format!("{AGENT}=[::]:7:k.yml"), Some((exporter, "0.0.0.0:7"))),
            ("KAFKA_OPTS", format!("{AGENT}=/k.yml"), Some((exporter, "0.0.0.0:9464"))),
            ("KAFKA_OPTS", "-javaagent:/jmx-exporter/a.jar=8:k".to_owned(), Some((exporter, "0.0.0.0:8"))),
            (
                "KAFKA_JMX_OPTS",
                format!("{AGENT}=9:k.yml -Dcom.sun.management.jmxremote.port=1"),
                Some((exporter, "0.0.0.0:9")),
            ),
            (
                "KAFKA_OPTS",
                "-javaagent:/jolokia-jvm.jar=password=canary".to_owned(),
                Some(("the Jolokia agent is not loaded", "0.0.0.0:9464")),
            ),
            ("KAFKA_JMX_EXPORTER_ENABLED", "true".to_owned(), Some((exporter, "0.0.0.0:9404"))),
            ("KAFKA_METRICS_ENABLED", "false".to_owned(), None),
            ("KAFKA_OPTS", "-javaagent:/debugger.jar -Xmx1g".to_owned(), None),
            ("NOTES", format!("{AGENT}=7071:k.yml"), None),
        ] {
            let expected = expected.map(|(what, address)| {
                format!(
                    "environment variable {name}: {what}, because Barnabas has no JVM. For Prometheus metrics, set \
                     barnabas.metrics.listener={address}"
                )
            });
            assert_eq!(warnings("", &[(name, &value)]), Vec::from_iter(expected), "{name}={value}");
        }
    }

    #[test]
    fn a_listener_that_is_set_is_the_replacement() {
        let found = warnings("barnabas.metrics.listener=a:1", &[("JMX_PORT", "9999")]);
        assert!(found[0].ends_with("Scrape /metrics at a:1 instead, as set in barnabas.metrics.listener"));
    }

    #[test]
    fn cruise_control_gets_one_warning_that_names_the_balancer() {
        let reporter = "com.linkedin.kafka.cruisecontrol.metricsreporter.CruiseControlMetricsReporter";
        let lines = format!("cruise.control.metrics.topic.auto.create=true\nmetric.reporters={reporter}");
        for (found, start) in [
            (warnings(&lines, &[]), "f:2: cruise.control.metrics.topic.auto.create, metric.reporters: no"),
            (warnings("", &[("KAFKA_METRIC_REPORTERS", reporter)]), "environment variable KAFKA_METRIC_REP"),
        ] {
            let [warning] = found.as_slice() else { panic!("{found:?}") };
            assert!(warning.starts_with(start) && warning.contains("barnabas cluster balance"), "{warning}");
        }
        assert!(warnings("metric.reporters=a.B", &[])[0].ends_with("served on barnabas.metrics.listener"));
    }

    #[test]
    fn fuzz_other_options_neither_hide_the_exporter_nor_appear_in_the_warning() {
        let pieces = ["-javaagent:", "jolokia", "canary", "=", ":", "/", "[", "]", " ", "\"", "7", "é", "\n"];
        let mut random = Random::new(1);
        let mut noise = || -> String {
            (0..random.below(12)).map(|_| pieces[random.below(pieces.len() as u64) as usize]).collect()
        };
        for _ in 0..1000 {
            let value = format!("{} {AGENT}=7071:k.yml {}", noise(), noise());
            let found = warnings("", &[("KAFKA_OPTS", &value)]).concat();
            assert!(found.ends_with("=0.0.0.0:7071") && !found.contains("canary"), "{value}: {found}");
            JavaMonitoring::of_variable("KAFKA_OPTS", &format!("{AGENT}{}", noise()));
        }
    }
}

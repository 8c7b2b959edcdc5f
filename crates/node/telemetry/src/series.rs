//! The values of a client's last push, under names that are valid in Prometheus. All limits for one client are here.

use std::collections::BTreeMap;

use types::Uuid;

use crate::subscription::{Client, Terms};

/// The largest number of data points that are taken from one push.
const POINTS_MAX: usize = 2000;
/// The memory for the series of one client.
const CLIENT_BYTES_MAX: usize = 2 << 20;
/// The largest number of labels that a client may give to one series.
const LABELS_MAX: usize = 12;
/// The longest name of a metric, and the longest name or value of a label, in bytes.
const TEXT_MAX: usize = 256;
/// The memory used by a series or a label, not counting its strings.
const OVERHEAD_BYTES: usize = 128;

/// The labels that the broker sets. A client cannot override them.
const IDENTITY: [&str; 5] =
    ["client_id", "client_instance_id", "client_software_name", "client_software_version", "principal"];

/// Names and values, sorted by name.
pub type Labels = Vec<(String, String)>;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Series {
    /// The metric name. It ends in `_total` if and only if the series is a counter.
    pub name: String,
    pub labels: Labels,
}

/// The last push of one client.
#[derive(Debug, Default)]
pub struct Pushed {
    /// The labels that identify the client. They apply to each of its series.
    pub identity: Labels,
    pub values: BTreeMap<Series, f64>,
    /// An estimate of the memory that this push uses.
    pub(crate) bytes: usize,
}

/// A metric as the client describes it.
pub(crate) struct Metric<'a> {
    pub name: &'a str,
    pub is_counter: bool,
    pub is_delta: bool,
}

/// Collects the data points of one push.
pub(crate) struct Builder<'a> {
    terms: &'a Terms,
    previous: &'a Pushed,
    bytes_max: usize,
    points: usize,
    pushed: Pushed,
    /// The number of data points that are not kept.
    pub dropped: u64,
}

impl<'a> Builder<'a> {
    pub fn new(
        id: Uuid,
        client: &Client,
        terms: &'a Terms,
        previous: &'a Pushed,
        bytes_max: usize,
    ) -> Builder<'a> {
        let id = id.to_string();
        let values: [&str; 5] =
            [&client.id, &id, &client.software_name, &client.software_version, &client.principal];
        let shortened = values.map(|value| value[..value.floor_char_boundary(TEXT_MAX)].to_owned());
        let identity: Labels = IDENTITY.map(str::to_owned).into_iter().zip(shortened).collect();
        let pushed = Pushed { bytes: bytes_of(&identity), identity, values: BTreeMap::new() };
        Builder { terms, previous, bytes_max, points: 0, pushed, dropped: 0 }
    }

    /// Counts a data point, and returns whether it should be decoded.
    pub fn admit(&mut self, metric: &Metric<'_>) -> bool {
        let is_admitted =
            self.points < POINTS_MAX && metric.name.len() <= TEXT_MAX && self.terms.asks_for(metric.name);
        self.points += usize::from(is_admitted);
        is_admitted
    }

    pub fn add(&mut self, metric: &Metric<'_>, mut labels: Labels, mut value: f64) {
        labels.shrink_to_fit();
        let series = Series { name: exported_name(metric), labels };
        let bytes = self.pushed.bytes + OVERHEAD_BYTES + series.name.len() + bytes_of(&series.labels);
        if bytes > self.bytes_max.min(CLIENT_BYTES_MAX) {
            self.dropped += 1;
            return;
        }
        if metric.is_delta {
            let total = self.pushed.values.get(&series).or_else(|| self.previous.values.get(&series));
            // Ignore a NaN or infinite delta, which would corrupt the total permanently.
            value = total.unwrap_or(&0.0) + if value.is_finite() { value } else { 0.0 };
        }
        if self.pushed.values.insert(series, value).is_none() {
            self.pushed.bytes = bytes;
        }
    }

    pub fn finish(self) -> Pushed {
        if self.pushed.values.is_empty() { Pushed::default() } else { self.pushed }
    }
}

/// Adds or replaces a label. Returns false if the label is beyond the limits.
pub(crate) fn add_label(labels: &mut Labels, key: &str, value: String) -> bool {
    if key.len() > TEXT_MAX || value.len() > TEXT_MAX {
        return false;
    }
    // Prefix a name that does not start with a letter: Prometheus rejects names that start with a digit, and reserves
    // those that start with underscores.
    let start = if key.starts_with(|first: char| first.is_ascii_alphabetic()) { "" } else { "key_" };
    let name = format!("{start}{}", sanitized(key));
    // Skip an empty label, which Prometheus treats as absent, and any label that the broker sets itself.
    if value.is_empty() || IDENTITY.contains(&name.as_str()) {
        return true;
    }
    match labels.binary_search_by(|(other, _)| other.cmp(&name)) {
        Ok(at) => labels[at].1 = value,
        Err(at) => labels.insert(at, (name, value)),
    }
    labels.len() <= LABELS_MAX
}

/// The name under which a client metric is exported. It always starts with `kafka_client_`, so that no client can
/// overwrite a broker metric.
fn exported_name(metric: &Metric<'_>) -> String {
    let own = metric.name.strip_prefix("org.apache.kafka.").unwrap_or(metric.name);
    let name = format!("kafka_client_{}", sanitized(own));
    match (metric.is_counter, name.ends_with("_total")) {
        (true, false) => name + "_total",
        (false, true) => name + "_value",
        _ => name,
    }
}

fn sanitized(name: &str) -> String {
    name.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_")
}

fn bytes_of(labels: &Labels) -> usize {
    labels.iter().map(|(name, value)| OVERHEAD_BYTES + name.len() + value.len()).sum()
}

//! The settings `barnabas.balancer.*`: the cluster's dynamic value, or else that of the node's file.

use balancer::state::{Key, Mode};

use crate::configs::{Properties, Scope, lookup};
use crate::image::{ConfigResource, MetadataImage};

pub(super) const PREFIX: &str = "barnabas.balancer.";

#[derive(Clone, Copy, Debug)]
pub struct BalancerSettings {
    pub mode: Mode,
    /// False only if the operator has turned the balancer off.
    pub grows_topics: bool,
    pub bytes_per_second: u64,
    pub moves_per_broker: usize,
    pub disk_percent_max: u8,
    pub join_delay_ms: i64,
    pub interval_ms: i64,
    /// `None` if the replicas of a broker that is down are never replaced.
    pub broker_gone_ms: Option<i64>,
}

impl BalancerSettings {
    pub fn read(image: &MetadataImage, file: &Properties) -> BalancerSettings {
        let layers = [image.properties(&ConfigResource::cluster()), file];
        let given = |name: &'static str| layers.iter().filter_map(move |layer| layer.get(name));
        // A Kafka controller stores any text, so a value may be invalid.
        let number = |name: &'static str| {
            let row = lookup(Scope::Broker, name)?;
            let mut texts = given(name).map(String::as_str).chain(row.default_text());
            texts.find_map(|text| row.parse(text).ok()?.as_i64())
        };
        let positive = |name| number(name).unwrap_or(1).unsigned_abs();
        let default_mode =
            if image.balancer_state().has(Key::NewCluster) { Mode::Scaling } else { Mode::Off };
        let mode = given("barnabas.balancer.mode").find_map(|text| Mode::parse(text.trim()));
        BalancerSettings {
            mode: mode.unwrap_or(default_mode),
            grows_topics: mode != Some(Mode::Off),
            bytes_per_second: positive("barnabas.balancer.bytes.per.second"),
            moves_per_broker: positive("barnabas.balancer.moves.per.broker") as usize,
            disk_percent_max: positive("barnabas.balancer.disk.max.percent") as u8,
            join_delay_ms: number("barnabas.balancer.join.delay.ms").unwrap_or(0),
            interval_ms: number("barnabas.balancer.interval.ms").unwrap_or(i64::MAX),
            broker_gone_ms: number("barnabas.balancer.broker.gone.ms").filter(|ms| *ms >= 0),
        }
    }
}

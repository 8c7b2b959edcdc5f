//! The series of each broker. Kafka's protocol tells no processor time and no memory, so a console has those only of
//! its own node.

use std::collections::BTreeMap;

use super::frame::{Series, Values};
use crate::cluster::{LeaderSample, Sample};

/// The node to which a console belongs.
#[derive(Clone, Copy)]
pub struct OwnNode {
    pub id: i32,
    pub process_id: u32,
}

#[derive(Default)]
pub struct BrokerRecorder {
    own: Option<OwnNode>,
    last_leaders: BTreeMap<i32, LeaderSample>,
    last_cpu_seconds: Option<f64>,
}

impl BrokerRecorder {
    pub fn new(own: Option<OwnNode>) -> BrokerRecorder {
        BrokerRecorder { own, ..BrokerRecorder::default() }
    }

    /// `seconds` have passed since the last sample.
    pub fn entries(&mut self, sample: &Sample, seconds: f32) -> Vec<(u64, Values)> {
        let mut entries = Vec::new();
        let before = std::mem::replace(&mut self.last_leaders, sample.leaders.clone());
        for &broker in sample.brokers_online.iter().chain(&sample.brokers_offline) {
            let added = match (sample.leaders.get(&broker), before.get(&broker)) {
                (Some(now), Some(then)) if now.partitions_hash == then.partitions_hash => {
                    now.end_offsets.zip(then.end_offsets).map(|(now, then)| now - then)
                }
                _ => None,
            };
            let rate = added.filter(|added| *added >= 0).map_or(f32::NAN, |added| added as f32 / seconds);
            let disks = || sample.disks.iter().filter(|disk| disk.broker == broker);
            let size = disks().map(|disk| disk.size as f32).reduce(|a, b| a + b).unwrap_or(f32::NAN);
            let used = disks().filter_map(|disk| Some(1.0 - disk.usable? as f32 / disk.total? as f32));
            entries.push((Series::BrokerTraffic(broker).key(), [rate, size]));
            entries.push((Series::BrokerDisk(broker).key(), [used.fold(f32::NAN, f32::max); 2]));
        }
        if let Some(own) = self.own {
            let usage = usage(own.process_id);
            let earlier = std::mem::replace(&mut self.last_cpu_seconds, usage.map(|usage| usage.0));
            let cores = usage.zip(earlier).map_or(f32::NAN, |(now, then)| (now.0 - then) as f32 / seconds);
            entries.push((
                Series::BrokerProcess(own.id).key(),
                [cores, usage.map_or(f32::NAN, |it| it.1 as f32)],
            ));
        }
        entries
    }
}

/// The processor time in seconds and the resident bytes of a process.
fn usage(process_id: u32) -> Option<(f64, u64)> {
    let text = std::fs::read_to_string(format!("/proc/{process_id}/stat")).ok()?;
    // The name is in parentheses, and may contain spaces.
    let fields: Vec<&str> = text.rsplit_once(')')?.1.split_whitespace().collect();
    let number = |index: usize| fields.get(index)?.parse::<u64>().ok();
    let ticks = number(11)? + number(12)?;
    let resident_bytes = number(21)? * rustix::param::page_size() as u64;
    Some((ticks as f64 / rustix::param::clock_ticks_per_second() as f64, resident_bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_that_moves_is_no_traffic() {
        let mut recorder = BrokerRecorder::default();
        let rates = [(1, 100), (1, 700), (2, 90_000), (2, 90_060)].map(|(partitions_hash, end)| {
            let leaders = [(1, LeaderSample { partitions_hash, end_offsets: Some(end) })].into();
            let entries =
                recorder.entries(&Sample { brokers_online: vec![1], leaders, ..Sample::default() }, 60.0);
            Some(entries[0].1[0]).filter(|rate| !rate.is_nan())
        });
        assert_eq!(rates, [None, Some(10.0), None, Some(1.0)]);
    }
}

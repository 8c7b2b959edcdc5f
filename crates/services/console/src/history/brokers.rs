//! The series of each broker.

use std::collections::BTreeMap;

use protocol::extensions::status::ProcessUsage;

use super::frame::{Series, Values};
use crate::cluster::{LeaderSample, Sample};

pub type Processes = BTreeMap<i32, ProcessUsage>;

#[derive(Default)]
pub struct BrokerRecorder {
    last_leaders: BTreeMap<i32, LeaderSample>,
    last_processes: Processes,
}

impl BrokerRecorder {
    /// `seconds` have passed since the last sample.
    pub fn entries(&mut self, sample: &Sample, processes: Processes, seconds: f32) -> Vec<(u64, Values)> {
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
        for (&broker, now) in &processes {
            // The time begins at 0 again after a restart.
            let used_ms =
                self.last_processes.get(&broker).and_then(|then| now.cpu_ms.checked_sub(then.cpu_ms));
            let cores = used_ms.map_or(f32::NAN, |ms| ms as f32 / 1000.0 / seconds);
            entries.push((Series::BrokerProcess(broker).key(), [cores, now.resident_bytes as f32]));
        }
        self.last_processes = processes;
        entries
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_that_moves_is_no_traffic() {
        let mut recorder = BrokerRecorder::default();
        let rates = [(1, 100), (1, 700), (2, 90_000), (2, 90_060)].map(|(partitions_hash, end)| {
            let leaders = [(1, LeaderSample { partitions_hash, end_offsets: Some(end) })].into();
            let entries = recorder.entries(
                &Sample { brokers_online: vec![1], leaders, ..Sample::default() },
                Processes::new(),
                60.0,
            );
            Some(entries[0].1[0]).filter(|rate| !rate.is_nan())
        });
        assert_eq!(rates, [None, Some(10.0), None, Some(1.0)]);
    }

    #[test]
    fn a_restart_leaves_a_gap_in_the_cpu_time() {
        let mut recorder = BrokerRecorder::default();
        let cores = [1000, 31_000, 500, 60_500].map(|cpu_ms| {
            let processes = [(2, ProcessUsage { cpu_ms, resident_bytes: 7 })].into();
            let (key, [cores, bytes]) = recorder.entries(&Sample::default(), processes, 60.0)[0];
            assert_eq!((key, bytes), (Series::BrokerProcess(2).key(), 7.0));
            Some(cores).filter(|cores| !cores.is_nan())
        });
        assert_eq!(cores, [None, Some(0.5), None, Some(1.0)]);
    }
}

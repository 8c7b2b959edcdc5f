//! The course of traffic, size, lag and health over the last week, for the charts.

mod brokers;
mod frame;
mod routes;
mod store;

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::cluster::Sample;
use brokers::{BrokerRecorder, Processes};
use frame::{Frame, Series};
pub use routes::routes;
pub use store::History;

/// Turns samples into frames.
pub struct Recorder {
    history: Arc<History>,
    last_ms: i64,
    /// The sum of each topic's end offsets in the last sample, by the key of its series.
    last_ends: BTreeMap<u64, i64>,
    brokers: BrokerRecorder,
    has_failed: bool,
}

impl Recorder {
    pub fn new(history: Arc<History>) -> Recorder {
        let brokers = BrokerRecorder::default();
        Recorder { history, last_ms: 0, last_ends: BTreeMap::new(), brokers, has_failed: false }
    }

    pub fn record(&mut self, now_ms: i64, sample: &Sample, processes: Processes) {
        let frame = self.frame(now_ms, sample, processes);
        let outcome = self.history.add(frame);
        if let (Err(error), false) = (&outcome, self.has_failed) {
            tracing::warn!("the charts get no history: {}: {error}", self.history.path().display());
        }
        self.has_failed = outcome.is_err();
    }

    fn frame(&mut self, now_ms: i64, sample: &Sample, processes: Processes) -> Frame {
        let known = |value: Option<i64>| value.map_or(f32::NAN, |value| value as f32);
        let seconds = (now_ms - std::mem::replace(&mut self.last_ms, now_ms)) as f32 / 1000.0;
        let before = std::mem::take(&mut self.last_ends);
        let mut entries = self.brokers.entries(sample, processes, seconds);
        let mut traffic = [if before.is_empty() && !sample.topics.is_empty() { f32::NAN } else { 0.0 }, 0.0];
        for topic in &sample.topics {
            let key = Series::Topic(&topic.name).key();
            // Offsets that go back belong to a topic that was deleted and made again.
            let added =
                topic.end_offsets.zip(before.get(&key)).map(|(end, last)| end - last).filter(|it| *it >= 0);
            let values = [known(added.filter(|_| seconds > 0.0)) / seconds, known(topic.size)];
            self.last_ends.extend(topic.end_offsets.map(|end| (key, end)));
            traffic[0] += if topic.is_internal { 0.0 } else { values[0].max(0.0) };
            traffic[1] += values[1].max(0.0);
            entries.push((key, values));
        }
        entries.extend(sample.groups.iter().map(|it| (Series::Group(&it.id).key(), [known(it.lag); 2])));
        let brokers = sample.brokers_online.len() - sample.brokers_unreachable;
        let health = [sample.under_replicated_partitions as f32, sample.offline_partitions as f32];
        // A gap is better than a drop that has not happened.
        entries.push((
            Series::Traffic.key(),
            if sample.brokers_unreachable > 0 { [f32::NAN; 2] } else { traffic },
        ));
        entries.push((Series::Consumers.key(), [brokers as f32, known(sample.lag)]));
        entries.push((Series::Health.key(), health));
        Frame::new(now_ms, entries)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::TopicSample;

    #[test]
    fn a_broker_that_does_not_respond_leaves_gaps() {
        let mut recorder = Recorder::new(Arc::new(History::new("unused".as_ref(), "")));
        let sample = Sample { brokers_online: vec![1, 2], brokers_unreachable: 1, ..Sample::default() };
        let frame = recorder.frame(60_000, &sample, Processes::new());
        let [brokers, lag] = frame.get(Series::Consumers.key());
        assert_eq!(brokers, 1.0);
        assert!(lag.is_nan() && frame.get(Series::Traffic.key()).iter().all(|value| value.is_nan()));
    }

    #[test]
    fn a_rate_needs_two_samples_of_the_same_topic() {
        let mut recorder = Recorder::new(Arc::new(History::new("unused".as_ref(), "")));
        let ends = [Some(100), Some(700), None, Some(900), Some(5), Some(5)];
        let rates = ends.into_iter().zip(1..).map(|(end_offsets, minute)| {
            let topic = TopicSample { name: "t".to_owned(), is_internal: false, end_offsets, size: Some(1) };
            let frame = recorder.frame(
                minute * 60_000,
                &Sample { topics: vec![topic], ..Sample::default() },
                Processes::new(),
            );
            Some(frame.get(Series::Topic("t").key())[0]).filter(|rate| !rate.is_nan())
        });
        assert_eq!(rates.collect::<Vec<_>>(), [None, Some(10.0), None, None, None, Some(0.0)]);
    }
}

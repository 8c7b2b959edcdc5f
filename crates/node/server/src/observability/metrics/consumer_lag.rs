//! The offsets and the lag of groups. A group's coordinator serves all of its series, so each exists once in the
//! cluster. It takes a partition's high watermark from its own in-sync replica, or else asks the leader.

use std::io;

use actor::metrics::GroupRow;
use protocol::Str;

use super::Scrape;
use super::leaders::{HighWatermarks, Wanted};
use super::text::{Exposition, Label};

/// The high watermarks of the partitions for which this node's groups have offsets.
pub struct Ends<'a> {
    scrape: &'a Scrape,
    of_leaders: &'a HighWatermarks,
}

impl<'a> Ends<'a> {
    /// Blocks while the leaders are asked. Requests that share a scrape share the responses.
    pub fn of(scrape: &'a Scrape) -> Ends<'a> {
        let ask = || match (&scrape.leader_client, &scrape.metrics.image) {
            (Some(client), Some(image)) => client.high_watermarks(image, wanted(scrape)),
            _ => HighWatermarks::new(),
        };
        Ends { scrape, of_leaders: scrape.high_watermarks.get_or_init(ask) }
    }

    /// Never negative, although a commit can be newer than the high watermark that this node knows.
    fn lag(&self, topic: &Str, partition: i32, committed: i64) -> Option<i64> {
        let of_leader = || self.of_leaders.get(&(topic.clone(), partition)).copied();
        let end = own_high_watermark(self.scrape, topic, partition).or_else(of_leader)?;
        // A client can commit -1, which stands for no offset.
        (committed >= 0).then(|| end.saturating_sub(committed).max(0))
    }

    /// The partitions whose leaders have not responded.
    fn unknown_count(&self) -> usize {
        let asked = wanted(self.scrape).into_values().flatten().map(|(_, partitions)| partitions.len());
        asked.sum::<usize>().saturating_sub(self.of_leaders.len())
    }
}

/// The groups of an isolated node have probably moved, and their lag would count twice.
fn groups(scrape: &Scrape) -> &[GroupRow] {
    if scrape.metrics.is_isolated { &[] } else { &scrape.metrics.groups }
}

fn own_high_watermark(scrape: &Scrape, topic: &str, partition: i32) -> Option<i64> {
    let rows = &scrape.metrics.partitions;
    let found = rows.binary_search_by(|row| (&*row.topic, row.partition).cmp(&(topic, partition)));
    let row = rows.get(found.ok()?).filter(|row| row.is_in_sync && !row.is_offline)?;
    Some(row.high_watermark)
}

/// The partitions that have a leader, and no in-sync replica on this node.
fn wanted(scrape: &Scrape) -> Wanted {
    let mut wanted = Wanted::new();
    let Some(image) = &scrape.metrics.image else { return wanted };
    for (topic, index, _) in groups(scrape).iter().flat_map(|group| &group.offsets) {
        if own_high_watermark(scrape, topic, *index).is_none()
            && let Some(partition) = image.topics.by_name(topic).and_then(|topic| topic.partitions.get(index))
            && partition.leader >= 0
        {
            wanted.entry(partition.leader).or_default().entry(topic.clone()).or_default().insert(*index);
        }
    }
    wanted
}

/// The value for a topic, a partition and a committed offset.
type Value<'a> = &'a dyn Fn(&Str, i32, i64) -> Option<i64>;

pub fn write(ends: &Ends<'_>, out: &mut Exposition<'_>) -> io::Result<()> {
    let scrape = ends.scrape;
    let lag: Value<'_> = &|topic, partition, offset| ends.lag(topic, partition, offset);
    // The project's alerts and dashboard use these three, which no setting turns off.
    members("barnabas_consumergroup_members", scrape, out)?;
    out.family("barnabas_consumergroup_lag", "gauge", "Lag of a group in a topic, in records.")?;
    by_topic(scrape, lag, out)?;
    out.gauge(
        "barnabas_consumergroup_lag_unknown_partitions",
        "Partitions that the lag leaves out, because their leaders did not tell this node their ends.",
        ends.unknown_count(),
    )?;
    if !scrape.has_exporter_names {
        return Ok(());
    }
    let offset: Value<'_> = &|_, _, offset| Some(offset);
    members("kafka_consumergroup_members", scrape, out)?;
    out.family("kafka_consumergroup_current_offset", "gauge", "Committed offset.")?;
    by_partition(scrape, offset, out)?;
    out.family("kafka_consumergroup_lag", "gauge", "Records from the committed offset to the end.")?;
    by_partition(scrape, lag, out)?;
    out.family("kafka_consumergroup_current_offset_sum", "gauge", "Committed offsets of a topic, added up.")?;
    by_topic(scrape, offset, out)?;
    out.family("kafka_consumergroup_lag_sum", "gauge", "Lag of a topic, added up.")?;
    by_topic(scrape, lag, out)
}

fn members(name: &str, scrape: &Scrape, out: &mut Exposition<'_>) -> io::Result<()> {
    out.family(name, "gauge", "Members of the group.")?;
    for group in groups(scrape) {
        out.sample(&[("consumergroup", &group.group)], group.members)?;
    }
    Ok(())
}

fn by_partition(scrape: &Scrape, value: Value<'_>, out: &mut Exposition<'_>) -> io::Result<()> {
    for group in groups(scrape) {
        for (topic, partition, offset) in &group.offsets {
            if let Some(value) = value(topic, *partition, *offset) {
                let labels: [Label<'_>; 3] =
                    [("consumergroup", &group.group), ("topic", topic), ("partition", partition)];
                out.sample(&labels, value)?;
            }
        }
    }
    Ok(())
}

fn by_topic(scrape: &Scrape, value: Value<'_>, out: &mut Exposition<'_>) -> io::Result<()> {
    for group in groups(scrape) {
        for offsets in group.offsets.chunk_by(|a, b| a.0 == b.0) {
            let values =
                offsets.iter().filter_map(|(topic, partition, offset)| value(topic, *partition, *offset));
            // Clients choose the offsets, so their sum can overflow.
            let sum = values.fold(0, i64::saturating_add);
            if let Some((topic, _, _)) = offsets.first() {
                out.sample(&[("consumergroup", &group.group), ("topic", topic)], sum)?;
            }
        }
    }
    Ok(())
}

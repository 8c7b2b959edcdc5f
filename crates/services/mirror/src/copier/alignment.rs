//! Finds out where the copy of a partition ends, and whether the source continues from there.

use std::collections::BTreeMap;

use client::{ErrorCode, TopicPartition};
use mirror_rules::command::{Command, Written};
use mirror_rules::copying::Cursor;
use mirror_rules::{Alignment, SourceLog, align};
use tokio::time::Instant;

use super::fetcher::Fetcher;
use super::track::Track;
use crate::contents;
use crate::requests::{self, Asked, Bound};
use crate::{Error, Result};

impl Fetcher {
    /// Gives a cursor to each partition of this fetcher that lacks one.
    pub(super) async fn align(&self) {
        let asked: Asked<u64> = self.select(|track| track.cursor.is_none().then_some(track.generation));
        if asked.is_empty() {
            return;
        }
        let mut found = self.compare(&asked).await;
        for (name, (_, generation)) in &asked {
            let found = match &mut found {
                Ok(found) => found.remove(name).expect("each partition has a result"),
                Err(error) => Err(error.clone()),
            };
            self.copier.update(name, *generation, |track| self.start_cursor(name, track, found?));
        }
    }

    async fn compare(
        &self,
        asked: &Asked<u64>,
    ) -> Result<BTreeMap<TopicPartition, Result<(Written, SourceLog)>>> {
        let source = self.source_connection().await?;
        let describe = bytes::Bytes::from(Command::Describe.encode(&[]));
        let commands = asked.keys().map(|name| (name.clone(), (-1, describe.clone()))).collect();
        let own = self.own_connection().await?;
        let copies = requests::run_commands(&own, &commands).await;
        let mut epochs = Asked::new();
        let mut lasts = Asked::new();
        for (name, copy) in &copies {
            if let Ok(copy) = copy
                && copy.position.epoch >= 0
            {
                epochs.insert(name.clone(), (asked[name].0, copy.position.epoch));
                lasts.extend(copy.last_committed().map(|offset| (name.clone(), (-1, offset))));
            }
        }
        let (starts, ends, mut epoch_ends, mut originals, mut copied) = tokio::join!(
            requests::offsets(&source, asked, Bound::Start),
            requests::offsets(&source, asked, Bound::HighWatermark),
            requests::epoch_ends(&source, &epochs),
            contents::digests(&source, &lasts),
            contents::digests(&own, &lasts)
        );
        // A copy can have a newer epoch than the leader if the source was restored, or if that leader was replaced.
        let ahead = epochs.iter().filter(|(_, (leader_epoch, copy_epoch))| leader_epoch < copy_epoch);
        let ahead: Vec<_> = ahead.map(|(name, _)| name.clone()).collect();
        let confirmation = self.source.confirm_leaders(&ahead).await;
        let mut found = BTreeMap::new();
        for (name, copy) in copies {
            let mut source_log = |digest| -> std::result::Result<SourceLog, client::Error> {
                if ahead.binary_search(&name).is_ok() {
                    confirmation.clone()?;
                    if self.source.known_leader_epoch(&name).is_some_and(|epoch| epoch > asked[&name].0) {
                        return Err(client::Error::Broker(ErrorCode::NotLeaderOrFollower, None));
                    }
                }
                let offsets = starts[&name].clone()?..ends[&name].clone()?;
                let epoch_end = epoch_ends.remove(&name).transpose()?;
                let original = originals.remove(&name).transpose()?.flatten();
                Ok(SourceLog { offsets, epoch_end, has_other_record: contents::differ(digest, original) })
            };
            let both = copy.map_err(Error::from).and_then(|copy| {
                let digest = copied.remove(&name).transpose()?.flatten();
                Ok((copy, source_log(digest).map_err(Error::Source)?))
            });
            found.insert(name, both);
        }
        Ok(found)
    }

    fn start_cursor(
        &self,
        name: &TopicPartition,
        track: &mut Track,
        (copy, source): (Written, SourceLog),
    ) -> Result<()> {
        let position = copy.position;
        track.on_committed(copy.high_watermark.max(source.offsets.start));
        track.on_source_end(source.offsets.end);
        let Alignment::From(fetch_offset) = align(position, &source) else {
            track.has_diverged = true;
            return Err(self.copier.divergence(name));
        };
        if position.end_offset <= source.offsets.start {
            track.complete_at = Some(Instant::now());
        }
        track.cursor = Some(Cursor { position, fetch_offset });
        Ok(())
    }
}

//! Sliding windows (KIP-450). A record at time t defines two windows of the size d: its left window [t - d, t], and its
//! right window [t + 1, t + 1 + d], which exists once it has a record. The timestamp of a row is that of its newest
//! record, so the rows near t tell where the record before t lies, and no record has to be stored.

use streams_topology::{Item, Outcome, Timestamped};

use super::Arrival;
use super::fixed::{WindowContext, Windows};

/// What the stored windows of a key say about the surroundings of a record.
struct Neighbors<A> {
    starts: Vec<i64>,
    /// The time of the newest record before this one, if its right window may be missing.
    previous_time: Option<i64>,
    /// The last window that starts at or before the record and ends after it. Its later records are those of the right
    /// window.
    latest: Option<Timestamped<A>>,
}

impl<K: Item, A: Item> Windows<K, A> {
    pub(super) fn slide(
        &self,
        context: &mut WindowContext<K, A>,
        arrival: &Arrival<K, A>,
        size: i64,
    ) -> Outcome {
        let time = arrival.record.timestamp;
        let (left_start, mut before) = (time - size, None);
        let mut near = Neighbors { starts: Vec::new(), previous_time: None, latest: None };
        let rows =
            self.store.fetch(context, &arrival.key, (left_start - size).max(0), time.saturating_add(1));
        for row in rows.backward() {
            let (window, row) = row?;
            near.starts.push(window.start);
            if window.start > time {
                continue;
            }
            if window.start < left_start {
                near.previous_time = Some(row.timestamp);
                before = (row.timestamp >= left_start).then_some(row.value);
                break;
            }
            if window.start > left_start {
                near.latest.get_or_insert_with(|| row.clone());
            } else if row.timestamp < time {
                near.previous_time = Some(row.timestamp);
            } else {
                // An earlier record had the same time, so all windows exist.
                return self.update(context, arrival, window.start, Some(row));
            }
            self.update(context, arrival, window.start, Some(row))?;
        }
        near.previous_time = near.previous_time.filter(|previous| previous + 1 >= left_start);
        self.create_right_of_previous(context, arrival, &near)?;
        if !near.starts.contains(&left_start) {
            self.create(context, arrival, left_start, before)?;
        }
        self.create_right(context, arrival, &near)
    }

    /// The left window of this record would start before 1970. All such records share the window that starts at 0.
    pub(super) fn slide_early(&self, context: &mut WindowContext<K, A>, arrival: &Arrival<K, A>) -> Outcome {
        let (time, mut shared) = (arrival.record.timestamp, None);
        let mut near = Neighbors { starts: Vec::new(), previous_time: None, latest: None };
        for row in self.store.fetch(context, &arrival.key, 0, time + 1) {
            let (window, row) = row?;
            near.starts.push(window.start);
            if window.start > time {
                break;
            }
            near.latest = Some(row.clone());
            if window.start == 0 {
                near.previous_time = Some(row.timestamp).filter(|previous| *previous < time);
                shared = Some(row);
            } else {
                self.update(context, arrival, window.start, Some(row))?;
            }
        }
        self.create_right(context, arrival, &near)?;
        self.create_right_of_previous(context, arrival, &near)?;
        self.update(context, arrival, 0, shared)
    }

    fn create_right_of_previous(
        &self,
        context: &mut WindowContext<K, A>,
        arrival: &Arrival<K, A>,
        near: &Neighbors<A>,
    ) -> Outcome {
        match near.previous_time.map(|previous| previous + 1) {
            Some(start) if !near.starts.contains(&start) => self.create(context, arrival, start, None),
            _ => Ok(()),
        }
    }

    fn create_right(
        &self,
        context: &mut WindowContext<K, A>,
        arrival: &Arrival<K, A>,
        near: &Neighbors<A>,
    ) -> Outcome {
        let time = arrival.record.timestamp;
        match &near.latest {
            Some(latest) if latest.timestamp > time && !near.starts.contains(&(time + 1)) => {
                self.write(context, arrival, time + 1, latest.timestamp, (Some(latest.value.clone()), None))
            }
            _ => Ok(()),
        }
    }
}

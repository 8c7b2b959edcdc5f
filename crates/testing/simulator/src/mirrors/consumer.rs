//! The group's consumer of one partition. It reads and commits in the source, and after the ending continues in the
//! destination from the offset that it finds there. It has no membership, so nothing protects the group's offsets.
//! It reads up to the last stable offset, but takes aborted records too, so that the checks cover every offset.

use std::cell::Cell;

use records::Batches;

use super::Side;
use super::requests::{Bound, FetchOptions};
use super::task::{Task, until};
use crate::invariants::mirrors::values;
use crate::world::SECOND;

struct Consumer<'a> {
    task: &'a Task,
    partition: usize,
    position: Cell<i64>,
}

pub async fn run(task: &Task, partition: usize) {
    let consumer = Consumer { task, partition, position: Cell::new(0) };
    until(|| task.is_stopped(), consumer.run_in_source()).await;
    task.wait_for(|| task.is_stopped()).await;
    task.sleep(task.below(2 * SECOND)).await;
    let offset =
        task.retry(async || task.group_offsets(Side::Destination).await).await[partition].unwrap_or(0);
    task.log_line(|| format!("the group continues partition {partition} at {offset}"));
    let mut is_excused = false;
    task.check(|checks| checks.on_group_moved(partition, offset).map(|excused| is_excused = excused));
    if is_excused {
        task.count("older offset from a second coordinator");
    }
    consumer.position.set(offset);
    loop {
        consumer.read(Side::Destination).await;
        task.sleep_about_ms(50).await;
    }
}

impl Consumer<'_> {
    async fn run_in_source(&self) {
        let task = self.task;
        let pause_ms = [30, 100, 400][task.below(3) as usize];
        let commit = async || {
            let position = self.position.get();
            task.commit(Side::Source, self.partition, position).await?;
            task.checks.borrow_mut().on_source_commit(self.partition, position);
            Some(())
        };
        while task.now() < task.schedule.consumers_stop_at {
            if self.read(Side::Source).await.is_some() && !task.one_in(3) {
                commit().await;
            }
            task.sleep_about_ms(pause_ms).await;
        }
        task.retry(commit).await;
    }

    async fn read(&self, side: Side) -> Option<()> {
        let task = self.task;
        let replica = task.replica(side, self.partition)?;
        let position = self.position.get();
        let bytes_max = if side == Side::Source { 600 } else { 1 << 20 };
        let options = FetchOptions { bytes_max, wait_ms: 200, reads_committed: true };
        let Some(fetched) = task.fetch(replica, position, options).await? else {
            let start = task.offset(replica, Bound::Start).await?;
            self.move_to(side, start.max(position));
            return Some(());
        };
        for batch in Batches::new(&fetched.batches).map_while(Result::ok) {
            let new = values(&batch).into_iter().filter(|(offset, _)| *offset >= position);
            task.checks.borrow_mut().on_delivered(new.map(|(_, value)| value));
            self.move_to(side, batch.next_offset().0);
        }
        Some(())
    }

    fn move_to(&self, side: Side, position: i64) {
        self.position.set(position);
        self.task.checks.borrow_mut().on_position(side, self.partition, position);
    }
}

//! Counts the values that records cannot hold exactly. Every row may have one, so the status gets the counts once a poll.

use std::cell::RefCell;

use connect_api::Health;

use crate::{READ_AGAIN, TableId};

/// Beyond this many columns with the same loss, the others share one warning.
const COLUMNS_MAX: usize = 10;

/// One way in which a record differs from its row.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Loss {
    /// The end of a sentence about the column.
    pub effect: &'static str,
    /// What keeps later values exact.
    pub remedy: Option<&'static str>,
}

struct Tally {
    loss: Loss,
    /// `None` stands for all further columns.
    column: Option<(TableId, String)>,
    /// The values since the last report.
    count: u64,
}

/// The losses of one task.
#[derive(Default)]
pub struct Losses(RefCell<Vec<Tally>>);

impl Losses {
    /// Counts one value.
    pub fn count(&self, table: &TableId, column: &str, loss: Loss) {
        let mut tallies = self.0.borrow_mut();
        let mut others = 0;
        for tally in tallies.iter_mut().filter(|tally| tally.loss == loss) {
            if tally.column.as_ref().is_none_or(|(id, name)| name == column && id == table) {
                tally.count += 1;
                return;
            }
            others += 1;
        }
        let column = (others < COLUMNS_MAX).then(|| (table.clone(), column.to_owned()));
        tallies.push(Tally { loss, column, count: 1 });
    }

    pub(crate) fn report(&self, health: &Health) {
        for tally in self.0.borrow_mut().iter_mut().filter(|tally| tally.count > 0) {
            let Loss { effect, remedy } = tally.loss;
            let finding = match &tally.column {
                Some((table, column)) => format!("The column {table}.{column} {effect}"),
                None => format!("At least one further column {effect}"),
            };
            let remedy = remedy.map(|remedy| format!(" {remedy} {READ_AGAIN}")).unwrap_or_default();
            health.count_loss(&finding, std::mem::take(&mut tally.count), format_args!("{finding}{remedy}"));
        }
    }
}

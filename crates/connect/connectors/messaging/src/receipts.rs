//! The messages that a source has given to the worker and has not yet acknowledged to its server. Kafka confirms the
//! records of different partitions in any order, but the receipts leave in the order of their arrival.

use std::collections::VecDeque;
use std::time::Duration;

use connect_api::Acknowledgement;

/// The member of a source offset that holds a receipt's number.
pub const SEQUENCE: &str = "sequence";

pub struct Receipts<T> {
    /// The number of the first receipt in `open`.
    first: i64,
    /// Each receipt, and whether Kafka has its record.
    open: VecDeque<(T, bool)>,
}

impl<T> Receipts<T> {
    pub fn new() -> Receipts<T> {
        Receipts { first: 0, open: VecDeque::new() }
    }

    /// Returns the number that the record's offset must have as its [`SEQUENCE`].
    pub fn add(&mut self, receipt: T) -> i64 {
        self.open.push_back((receipt, false));
        self.first + self.open.len() as i64 - 1
    }

    pub fn any(&self, test: impl Fn(&T) -> bool) -> bool {
        self.open.iter().any(|(receipt, _)| test(receipt))
    }

    /// Notes that the worker is done with a record.
    pub fn settle(&mut self, acknowledgement: Acknowledgement<'_>) {
        let number = acknowledgement.position.and_then(|position| position.offset.get_i64(SEQUENCE));
        let index = number.and_then(|number| usize::try_from(number - self.first).ok());
        if let Some((_, is_settled)) = index.and_then(|index| self.open.get_mut(index)) {
            *is_settled = true;
        }
    }

    /// The oldest receipt, if Kafka has its record.
    pub fn pop(&mut self) -> Option<T> {
        let (receipt, _) = self.open.pop_front_if(|(_, is_settled)| *is_settled)?;
        self.first += 1;
        Some(receipt)
    }

    /// A receipt is valid only on the connection that brought its message. The server sends the messages again.
    pub fn forget(&mut self) {
        self.first += self.open.len() as i64;
        self.open.clear();
    }

    /// How long a poll may wait for a message. The worker reports Kafka's answers only between polls, and the server
    /// may send nothing until it gets acknowledgements.
    pub fn poll_time(&self) -> Duration {
        Duration::from_millis(if self.open.is_empty() { 1000 } else { 10 })
    }
}

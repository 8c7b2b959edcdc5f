//! The values of the two internal topics of a join by a foreign key. The top bit of the version says that there is no
//! hash.
//!
//! ```text
//! subscription: version 1, instruction, hash, primary key, partition i32 (not in version 0)
//! response:     version 0, hash, value of the right table (nothing if it has none)
//! ```

use bytes::{BufMut, Bytes};
use streams_topology::{BoxError, Destination, Item, Origin, Outcome, Serde, SerdeOf};

const NO_HASH: u8 = 0x80;

/// What the right side does with a subscription.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Instruction {
    Delete,
    DeleteAndAnswer,
    AnswerAlways,
    AnswerIfFound,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Subscription {
    /// The hash of the left row, or `None` if the row is deleted. It tells whether an answer is for the current row.
    pub hash: Option<u128>,
    pub instruction: Instruction,
    pub primary_key: Bytes,
    /// The partition of the left row.
    pub partition: Option<i32>,
}

impl Subscription {
    fn encode(&self, out: &mut Vec<u8>) {
        out.put_u8(version(self.partition.is_some().into(), self.hash));
        out.put_u8(self.instruction as u8);
        out.extend(self.hash.iter().flat_map(|hash| hash.to_be_bytes()));
        out.put_slice(&self.primary_key);
        out.extend(self.partition.iter().flat_map(|partition| partition.to_be_bytes()));
    }

    fn decode(bytes: &[u8]) -> Option<Subscription> {
        use Instruction::{AnswerAlways, AnswerIfFound, Delete, DeleteAndAnswer};
        let [version, instruction, rest @ ..] = bytes else { return None };
        let instruction =
            *[Delete, DeleteAndAnswer, AnswerAlways, AnswerIfFound].get(usize::from(*instruction))?;
        let (hash, rest) = split_hash(*version, rest)?;
        let (primary_key, partition) = match version & !NO_HASH {
            0 => (rest, None),
            1 => {
                rest.split_last_chunk().map(|(key, partition)| (key, Some(i32::from_be_bytes(*partition))))?
            }
            _ => return None,
        };
        Some(Subscription { hash, instruction, primary_key: Bytes::copy_from_slice(primary_key), partition })
    }
}

fn version(number: u8, hash: Option<u128>) -> u8 {
    if hash.is_some() { number } else { number | NO_HASH }
}

fn split_hash(version: u8, bytes: &[u8]) -> Option<(Option<u128>, &[u8])> {
    if version & NO_HASH != 0 {
        return Some((None, bytes));
    }
    bytes.split_first_chunk().map(|(hash, rest)| (Some(u128::from_be_bytes(*hash)), rest))
}

pub(super) struct SubscriptionSerde;

impl Serde<Subscription> for SubscriptionSerde {
    fn serialize(&self, _: &mut Destination, subscription: &Subscription, out: &mut Vec<u8>) -> Outcome {
        subscription.encode(out);
        Ok(())
    }

    fn deserialize(&self, _: &Origin, bytes: &[u8]) -> Result<Subscription, BoxError> {
        Ok(Subscription::decode(bytes)
            .ok_or("the record is not a subscription of a join by a foreign key in version 0 or 1")?)
    }
}

#[derive(Clone)]
pub(super) struct Response<V> {
    pub hash: Option<u128>,
    pub value: Option<V>,
    /// The partition that the response goes to. It is not part of the bytes.
    pub partition: Option<i32>,
}

pub(super) struct ResponseSerde<V>(pub SerdeOf<V>);

impl<V: Item> Serde<Response<V>> for ResponseSerde<V> {
    fn serialize(&self, to: &mut Destination, response: &Response<V>, out: &mut Vec<u8>) -> Outcome {
        out.put_u8(version(0, response.hash));
        out.extend(response.hash.iter().flat_map(|hash| hash.to_be_bytes()));
        response.value.as_ref().map_or(Ok(()), |value| self.0.serialize(to, value, out))
    }

    fn deserialize(&self, from: &Origin, bytes: &[u8]) -> Result<Response<V>, BoxError> {
        let parts = bytes.split_first().filter(|(version, _)| *version & !NO_HASH == 0);
        let parts = parts.and_then(|(version, rest)| split_hash(*version, rest));
        let (hash, value) =
            parts.ok_or("the record is not a response of a join by a foreign key in version 0")?;
        let value = (!value.is_empty()).then(|| self.0.deserialize(from, value)).transpose()?;
        Ok(Response { hash, value, partition: None })
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_subscription_that_can_be_read_is_written_as_it_was(
            version in prop_oneof![Just(0_u8), Just(1), Just(2), Just(0x80), Just(0x81)],
            instruction in 0..5_u8,
            rest in vec(any::<u8>(), 0..30),
        ) {
            let (bytes, mut written) = ([&[version, instruction], &rest[..]].concat(), Vec::new());
            let needed = if version & NO_HASH == 0 { 16 } else { 0 } + 4 * usize::from(version & 1);
            let subscription = Subscription::decode(&bytes);
            prop_assert_eq!(subscription.is_some(), version != 2 && instruction < 4 && rest.len() >= needed);
            if let Some(subscription) = subscription {
                subscription.encode(&mut written);
                prop_assert_eq!(written, bytes);
            }
        }
    }
}

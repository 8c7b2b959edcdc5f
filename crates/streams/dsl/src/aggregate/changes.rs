//! The values in the repartition topic of a grouped table. The last byte says what precedes it: 0 the old value; 1 the
//! new value; 2 the length of the new value as a zigzag varint, the new value and the old value. 3 to 5 are the same
//! with one more byte before the last, which says whether the row is the latest. The JVM reads but never writes those.

use streams_topology::{BoxError, Change, Destination, Item, Origin, Outcome, Serde, SerdeOf};

pub(super) struct ChangeSerde<V>(pub SerdeOf<V>);

impl<V: Item> Serde<Change<V>> for ChangeSerde<V> {
    fn serialize(&self, to: &mut Destination, change: &Change<V>, out: &mut Vec<u8>) -> Outcome {
        let start = out.len();
        if let Some(new) = &change.new {
            self.0.serialize(to, new, out)?;
        }
        if let Some(old) = &change.old {
            if change.new.is_some() {
                insert_length(out, start);
            }
            self.0.serialize(to, old, out)?;
        }
        out.push(u8::from(change.new.is_some()) + u8::from(change.new.is_some() && change.old.is_some()));
        Ok(())
    }

    fn deserialize(&self, from: &Origin, bytes: &[u8]) -> Result<Change<V>, BoxError> {
        let Change { new, old, is_latest } =
            split(bytes).ok_or("the record is not the change of a grouped table")?;
        let read = |bytes: Option<&[u8]>| bytes.map(|bytes| self.0.deserialize(from, bytes)).transpose();
        Ok(Change { new: read(new)?, old: read(old)?, is_latest })
    }
}

/// Puts the length of the bytes from `start` in front of them.
fn insert_length(out: &mut Vec<u8>, start: usize) {
    let (end, mut rest) = (out.len(), (out.len() - start) << 1);
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
    let added = out.len() - end;
    out[start..].rotate_right(added);
}

fn split(bytes: &[u8]) -> Option<Change<&[u8]>> {
    let (layout, is_latest, values) = match bytes {
        [values @ .., layout @ 0..=2] => (*layout, true, values),
        [values @ .., is_latest @ 0..=1, layout @ 3..=5] => (layout - 3, *is_latest == 1, values),
        _ => return None,
    };
    let (new, old) = match layout {
        0 => (None, Some(values)),
        1 => (Some(values), None),
        _ => {
            let (varint, values) = values.split_at(values.iter().take(5).position(|byte| *byte < 0x80)? + 1);
            let zigzag = varint.iter().rev().fold(0_u64, |number, byte| number << 7 | u64::from(byte & 0x7f));
            let length = usize::try_from(zigzag >> 1).ok().filter(|_| zigzag & 1 == 0)?;
            let (new, old) = values.split_at_checked(length)?;
            (Some(new), Some(old))
        }
    };
    Some(Change { new, old, is_latest })
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn both_values_are_read_back(new in vec(any::<u8>(), 0..300), old in vec(any::<u8>(), 0..9)) {
            let mut bytes = [b"before", &new[..]].concat();
            insert_length(&mut bytes, 6);
            bytes.extend([&old[..], &[2]].concat());
            let change = split(&bytes[6..]).unwrap();
            prop_assert_eq!((change.new, change.old), (Some(&new[..]), Some(&old[..])));
        }
    }

    #[test]
    fn a_change_can_say_that_it_is_not_the_latest() {
        let change = split(b"v\x00\x04").unwrap();
        assert_eq!((change.new, change.old, change.is_latest), (Some(&b"v"[..]), None, false));
        assert!(
            [&b""[..], b"v\x06", b"v\x02\x03", b"\x04v\x02", b"\x01v\x02"]
                .iter()
                .all(|bytes| split(bytes).is_none())
        );
    }
}

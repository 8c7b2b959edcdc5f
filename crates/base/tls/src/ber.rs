//! Walks ASN.1 values in BER, which includes DER. It takes bytes from peers, so no input may make it panic. The crate
//! `yasna` is not used for that reason: a huge length overflows in it.

use x509_parser::asn1_rs::{Any, FromBer};

const INTEGER: u8 = 0x02;
pub(crate) const SEQUENCE: u8 = 0x30;
pub(crate) const SET: u8 = 0x31;
const OBJECT_IDENTIFIER: u8 = 0x06;
const CONSTRUCTED: u8 = 0x20;
/// An explicit `[0]`.
const FIRST_CONTEXT: u8 = 0xa0;

#[derive(Debug)]
pub(crate) struct Malformed;

#[derive(Clone, Copy)]
pub(crate) struct Value<'a> {
    /// The first byte of the encoding.
    pub tag: u8,
    pub content: &'a [u8],
    /// The tag, the length and the content.
    pub encoded: &'a [u8],
}

impl<'a> Value<'a> {
    /// Reads one value that fills `bytes`.
    pub fn whole(bytes: &'a [u8]) -> Result<Value<'a>, Malformed> {
        Value::first(bytes).ok().filter(|value| value.encoded.len() == bytes.len()).ok_or(Malformed)
    }

    /// Reads the value at the start of `bytes`.
    pub fn first(bytes: &'a [u8]) -> Result<Value<'a>, Malformed> {
        let (rest, any) = Any::from_ber(bytes).map_err(|_| Malformed)?;
        let encoded = bytes.get(..bytes.len() - rest.len()).ok_or(Malformed)?;
        Ok(Value { tag: *encoded.first().ok_or(Malformed)?, content: any.data, encoded })
    }

    /// The values inside this one, which must have `tag`.
    pub fn items(self, tag: u8) -> Result<Vec<Value<'a>>, Malformed> {
        let mut rest = self.expect(tag)?;
        let mut items = Vec::new();
        while !rest.is_empty() {
            let item = Value::first(rest)?;
            rest = rest.get(item.encoded.len()..).ok_or(Malformed)?;
            items.push(item);
        }
        Ok(items)
    }

    /// The first `N` fields of a sequence, and the optional ones after them.
    pub fn fields<const N: usize>(self) -> Result<([Value<'a>; N], Vec<Value<'a>>), Malformed> {
        let items = self.items(SEQUENCE)?;
        let (required, optional) = items.split_first_chunk().ok_or(Malformed)?;
        Ok((*required, optional.to_vec()))
    }

    /// The value inside an explicit `[0]`.
    pub fn unwrapped(self) -> Result<Value<'a>, Malformed> {
        self.explicit(FIRST_CONTEXT)
    }

    /// The value inside an explicit `tag`.
    pub fn explicit(self, tag: u8) -> Result<Value<'a>, Malformed> {
        Value::whole(self.expect(tag)?)
    }

    /// The bytes of an octet string with any tag. Bouncy Castle and NSS write long strings in pieces.
    pub fn octets(self) -> Result<Vec<u8>, Malformed> {
        if self.tag & CONSTRUCTED == 0 {
            return Ok(self.content.to_vec());
        }
        Ok(self.items(self.tag)?.iter().flat_map(|piece| piece.content).copied().collect())
    }

    /// An integer that is not negative. One that is too large becomes `u64::MAX`.
    pub fn number(self) -> Result<u64, Malformed> {
        let add = |number: u64, byte: &u8| number.saturating_mul(256).saturating_add(u64::from(*byte));
        Ok(self.expect(INTEGER)?.iter().fold(0, add))
    }

    /// An object identifier in the form `1.2.840`.
    pub fn oid(self) -> Result<String, Malformed> {
        let mut arcs = Vec::new();
        for digits in self.expect(OBJECT_IDENTIFIER)?.split_inclusive(|byte| byte & 0x80 == 0) {
            let add = |arc: u128, byte: &u8| Some(arc.checked_mul(128)? | u128::from(byte & 0x7f));
            let arc = digits.iter().try_fold(0, add).ok_or(Malformed)?;
            // The first number holds two arcs.
            let root = (arc / 40).min(2);
            arcs.push(if arcs.is_empty() { format!("{root}.{}", arc - 40 * root) } else { arc.to_string() });
        }
        Ok(arcs.join("."))
    }

    fn expect(self, tag: u8) -> Result<&'a [u8], Malformed> {
        if self.tag == tag { Ok(self.content) } else { Err(Malformed) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn indefinite_lengths_and_strings_in_pieces_are_read() {
        let bytes =
            [0x30, 0x80, 6, 3, 0x88, 0x37, 3, 0xa0, 0x80, 0x24, 0x80, 4, 1, 7, 4, 2, 8, 9, 0, 0, 0, 0, 0, 0];
        let ([oid, content], _) = Value::whole(&bytes).unwrap().fields().unwrap();
        assert_eq!(oid.oid().unwrap(), "2.999.3");
        assert_eq!(content.unwrapped().unwrap().octets().unwrap(), [7, 8, 9]);
        assert!((0..bytes.len()).all(|length| Value::whole(&bytes[..length]).is_err()));
        assert!(Value::whole(&[0x30, 0x80].repeat(100_000)).is_err());
    }
}

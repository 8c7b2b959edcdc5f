//! Tells how much memory JSON takes when it is parsed. Two bytes of text can stand for a value of a hundred bytes.

/// About the size of one value in a tree, with its share of the containers' spare room.
pub const VALUE_BYTES: usize = 100;
/// Real responses have ten bytes or more for each value.
const TEXT_BYTES_FOR_EACH_VALUE: usize = 8;
/// So many values are allowed in a text of any size.
const VALUES_ALWAYS_ALLOWED: usize = 1 << 20;

/// At least the number of values in the text. It takes no memory, and accepts any text.
pub fn count_values(text: &[u8]) -> usize {
    let mut count = 1;
    let mut is_in_string = false;
    let mut bytes = text.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => is_in_string = !is_in_string,
            b'\\' if is_in_string => drop(bytes.next()),
            b',' | b'[' | b'{' if !is_in_string => count += 1,
            _ => {}
        }
    }
    count
}

/// Whether a response of at most `bytes_max` has more values than such a response may have.
pub fn has_too_many_values(text: &[u8], bytes_max: usize) -> bool {
    let values_max = VALUES_ALWAYS_ALLOWED.max(bytes_max / TEXT_BYTES_FOR_EACH_VALUE);
    text.len() > values_max && count_values(text) > values_max
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_counted_outside_of_strings() {
        for (text, count) in [("1", 1), ("[1,2]", 3), (r#"{"a":"[,\",{","b":[0]}"#, 4), (r#"["\\",1]"#, 3)] {
            assert_eq!(count_values(text.as_bytes()), count, "{text}");
        }
    }

    #[test]
    fn the_limit_for_values_grows_with_the_limit_for_bytes() {
        let dense = "0,".repeat(1 << 20);
        assert!(!has_too_many_values(&dense.as_bytes()[2..], 8 << 20));
        assert!(has_too_many_values(dense.as_bytes(), 8 << 20));
        assert!(!has_too_many_values(dense.as_bytes(), 9 << 20));
    }
}

//! Hardware-accelerated CRC-32C, and a fast way to update a checksum when only a few bytes near the start of the data
//! have changed.

use crc_fast::CrcAlgorithm::Crc32Iscsi;

/// The CRC-32C polynomial. Like all polynomials in this file, it is bit-reversed: the lowest coefficient is in the
/// highest bit.
const POLYNOMIAL: u32 = 0x82f6_3b78;
/// The factors by which a checksum is multiplied if one, two, four, ... more bytes follow: x^8, x^16, x^32, ...
const SHIFTS: [u32; 40] = shifts();

/// CRC-32C (Castagnoli) of `bytes`.
pub fn crc32c(bytes: &[u8]) -> u32 {
    crc_fast::checksum(Crc32Iscsi, bytes) as u32
}

/// Updates `checksum` after the first bytes of the data have changed from `old` to `new`. `bytes_after` is the number
/// of unchanged bytes that follow them.
///
/// Because a CRC is linear, the unchanged bytes do not have to be read, so setting LogAppendTime needs no second pass
/// over the payload. `checksum_combine` from the `crc_fast` crate is not used because it took 53 microseconds, which is
/// longer than reading a megabyte again.
pub fn update_crc32c(checksum: u32, old: &[u8], new: &[u8], bytes_after: u64) -> u32 {
    let factors = SHIFTS.iter().enumerate().filter(|(bit, _)| bytes_after >> bit & 1 == 1);
    checksum ^ factors.fold(crc32c(old) ^ crc32c(new), |product, (_, shift)| multiply(product, *shift))
}

/// Multiplies two polynomials modulo `POLYNOMIAL`.
const fn multiply(left: u32, right: u32) -> u32 {
    let (mut left, mut right, mut product) = (left, right, 0);
    while left != 0 {
        if left & 1 << 31 != 0 {
            product ^= right;
        }
        left <<= 1;
        right = if right & 1 == 1 { right >> 1 ^ POLYNOMIAL } else { right >> 1 };
    }
    product
}

const fn shifts() -> [u32; 40] {
    let mut out = [0; 40];
    let mut power = 1 << 23; // x^8
    let mut index = 0;
    while index < out.len() {
        out[index] = power;
        power = multiply(power, power);
        index += 1;
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn castagnoli() {
        assert_eq!(crc32c(b"123456789"), 0xe306_9283);
        assert_eq!(crc32c(b""), 0);
    }

    #[test]
    fn updated_checksum_equals_the_computed_one() {
        for size in [22usize, 23, 61, 1000, 100_003, 1 << 20] {
            let old: Vec<u8> = (0..size).map(|i| (i * 31 + 7) as u8).collect();
            let mut new = old.clone();
            new[..22].iter_mut().for_each(|byte| *byte = byte.wrapping_mul(3) ^ 0x5a);
            let changed = update_crc32c(crc32c(&old), &old[..22], &new[..22], (size - 22) as u64);
            assert_eq!(changed, crc32c(&new), "{size}");
        }
    }
}

//! MurmurHash3 for 64-bit machines with 128 bits of output, as Kafka Streams seeds it. Internal topics hold these
//! hashes.

const SEED: u64 = 104_729;
const C1: u64 = 0x87c3_7b91_1142_53d5;
const C2: u64 = 0x4cf5_ad43_2745_937f;

pub(super) fn hash(bytes: &[u8]) -> u128 {
    let (mut first, mut second) = (SEED, SEED);
    let (blocks, rest) = bytes.as_chunks::<16>();
    for block in blocks {
        let (low, high) = scramble(*block);
        first = (first ^ low).rotate_left(27).wrapping_add(second).wrapping_mul(5).wrapping_add(0x52dc_e729);
        second =
            (second ^ high).rotate_left(31).wrapping_add(first).wrapping_mul(5).wrapping_add(0x3849_5ab5);
    }
    let mut last = [0; 16];
    last[..rest.len()].copy_from_slice(rest);
    let ((low, high), length) = (scramble(last), bytes.len() as u64);
    let (first, second) = add_crosswise(first ^ low ^ length, second ^ high ^ length);
    let (first, second) = add_crosswise(avalanche(first), avalanche(second));
    u128::from(first) << 64 | u128::from(second)
}

fn scramble(block: [u8; 16]) -> (u64, u64) {
    let block = u128::from_le_bytes(block);
    let (low, high) = (block as u64, (block >> 64) as u64);
    (
        low.wrapping_mul(C1).rotate_left(31).wrapping_mul(C2),
        high.wrapping_mul(C2).rotate_left(33).wrapping_mul(C1),
    )
}

fn add_crosswise(first: u64, second: u64) -> (u64, u64) {
    let first = first.wrapping_add(second);
    (first, second.wrapping_add(first))
}

fn avalanche(half: u64) -> u64 {
    let half = (half ^ half >> 33).wrapping_mul(0xff51_afd7_ed55_8ccd);
    let half = (half ^ half >> 33).wrapping_mul(0xc4ce_b9fe_1a85_ec53);
    half ^ half >> 33
}

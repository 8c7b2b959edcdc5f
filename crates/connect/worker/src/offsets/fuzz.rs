//! A damaged offsets file is refused or read, and what is read survives another round through the file.

use super::java_file::{decode, encode};
use super::table::OffsetTable;
use testkit::fuzzing::{each_seed, mutate, peak_of};

#[test]
fn damaged_offsets_files() {
    each_seed(2000, |random| {
        let file = mutate(include_bytes!("../../testdata/offsets.bin"), random);
        let (entries, peak) = peak_of(|| decode(&file));
        assert!(peak < 64 << 10);
        let mut table = OffsetTable::default();
        entries.into_iter().flatten().for_each(|(key, value)| table.apply(&key, Some(&value), 0));
        let _ = table.of_connector("c", None);
        assert_eq!(decode(&encode(&table.entries())), Some(table.entries()));
    });
}

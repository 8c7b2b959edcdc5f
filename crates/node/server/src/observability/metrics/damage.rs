//! The logs that are damaged, or were since the node started. A healthy node has no such series.

use std::io;

use actor::metrics::DamagedLog;

use super::text::Exposition;

pub fn write(logs: &[DamagedLog], out: &mut Exposition<'_>) -> io::Result<()> {
    out.family(
        "barnabas_log_damaged_offsets",
        "gauge",
        "Offsets from the first to the last damaged batch of a replica.",
    )?;
    for DamagedLog { topic, partition, directory, offsets, is_repaired } in logs {
        out.sample(
            &[
                ("topic", topic),
                ("partition", partition),
                ("logDirectory", &directory.display()),
                ("firstOffset", &offsets.start),
                ("repaired", is_repaired),
            ],
            offsets.end - offsets.start,
        )?;
    }
    Ok(())
}

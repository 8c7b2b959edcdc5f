//! What the two programs share: `PROGRAM BOOTSTRAP LOAD TOPIC RECORDS BYTES BATCH_BYTES`. A program runs the load on
//! partition 0, and prints the CPU seconds of all its threads, in user and kernel mode. It fails if a record is missing.

use anyhow::{Result, bail, ensure};
use rustix::time::{ClockId, clock_gettime};

/// How many records a producer may have sent without knowing their outcome.
pub const UNACKNOWLEDGED_MAX: usize = 10_000;

pub struct Load {
    pub name: String,
    pub topic: String,
    pub records: usize,
    bootstrap: String,
    batch_bytes: String,
    value: Vec<u8>,
}

impl Load {
    pub fn from_arguments() -> Result<Load> {
        let arguments: Vec<String> = std::env::args().skip(1).collect();
        let Ok([bootstrap, name, topic, records, bytes, batch_bytes]) = <[String; 6]>::try_from(arguments)
        else {
            bail!("usage: BOOTSTRAP LOAD TOPIC RECORDS BYTES BATCH_BYTES");
        };
        let value = vec![b'x'; bytes.parse()?];
        Ok(Load { name, topic, records: records.parse()?, bootstrap, batch_bytes, value })
    }

    pub fn producer_settings(&self) -> Vec<(&str, &str)> {
        vec![
            ("bootstrap.servers", &self.bootstrap),
            ("acks", "all"),
            ("enable.idempotence", "true"),
            ("linger.ms", "5"),
            ("batch.size", &self.batch_bytes),
        ]
    }

    pub fn consumer_settings(&self) -> Vec<(&str, &str)> {
        vec![
            ("bootstrap.servers", &self.bootstrap),
            ("group.id", "bench"),
            ("enable.auto.commit", "false"),
            ("check.crcs", "true"),
            ("isolation.level", "read_uncommitted"),
        ]
    }

    /// A new buffer for each record, as a serializer returns it.
    pub fn value(&self) -> Vec<u8> {
        self.value.clone()
    }

    /// Fails unless a consumer has got a whole value at the expected offset.
    pub fn check(&self, expected: usize, offset: i64, value: Option<&[u8]>) -> Result<()> {
        ensure!(offset == expected as i64, "got offset {offset} instead of {expected}");
        ensure!(value.map(<[u8]>::len) == Some(self.value.len()), "the value at {offset} has another size");
        Ok(())
    }
}

pub fn print_cpu_seconds() {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    println!("{}.{:09}", time.tv_sec, time.tv_nsec);
}

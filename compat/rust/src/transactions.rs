//! The checks `transactions` and `values`.

use anyhow::{Context, Result};
use rdkafka::consumer::Consumer;
use rdkafka::producer::{FutureProducer, FutureRecord, Producer};
use rdkafka::{Message, Offset, TopicPartitionList};

use crate::client::{Client, MINUTE};
use crate::records::PARTITIONS;

impl Client {
    pub async fn transactions(&self, topic: &str) -> Result<String> {
        let group = self.consumer(&[("group.id", topic)])?.group_metadata().context("no group")?;
        let old = self.transactional(topic)?;
        for p in 0..PARTITIONS as i32 {
            write(&old, topic, &format!("t{p}")).await?;
            let mut offsets = TopicPartitionList::new();
            offsets.add_partition_offset(topic, p, Offset::Offset(1))?;
            old.send_offsets_to_transaction(&offsets, &group, MINUTE)?;
            if p == 1 { old.abort_transaction(MINUTE)? } else { old.commit_transaction(MINUTE)? }
        }
        write(&old, topic, "fenced").await?;
        let next = self.transactional(topic)?;
        write(&next, topic, "end").await?;
        next.commit_transaction(MINUTE)?;
        Ok(old.commit_transaction(MINUTE).err().context("the old producer could commit")?.to_string())
    }

    fn transactional(&self, id: &str) -> Result<FutureProducer> {
        let producer = self.producer(&[("transactional.id", id)])?;
        producer.init_transactions(MINUTE)?;
        Ok(producer)
    }

    /// librdkafka reads only committed records by default.
    pub fn values(&self, topic: &str) -> Result<String> {
        let consumer = self.assigned(topic, 0)?;
        let (mut words, mut ends) = (Vec::new(), 0);
        while ends < PARTITIONS {
            let message = consumer.poll(MINUTE).with_context(|| format!("no record after {words:?}"))??;
            let value = String::from_utf8_lossy(message.payload().unwrap_or(b"null"));
            ends += usize::from(value == "end");
            words.push(format!("{}:{value}", message.partition()));
        }
        Ok(words.join(" "))
    }
}

async fn write(producer: &FutureProducer, topic: &str, value: &str) -> Result<()> {
    producer.begin_transaction()?;
    for p in 0..PARTITIONS as i32 {
        let record = FutureRecord::<(), str>::to(topic).partition(p).payload(value);
        producer.send(record, MINUTE).await.map_err(|(error, _)| error)?;
    }
    Ok(())
}

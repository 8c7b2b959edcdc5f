//! A record from a batch, a consumer or a producer, borrowed in one form.

use barnabas_schema_client::wire::{KEY_HEADER, VALUE_HEADER};
use client::{ConsumerRecord, ProducerRecord};
use records::{RecordHeader, RecordHeaders};

#[derive(Clone, Copy, Default)]
pub struct Record<'a> {
    pub partition: i32,
    pub offset: i64,
    pub timestamp: i64,
    pub key: Option<&'a [u8]>,
    pub value: Option<&'a [u8]>,
    // One of the two is empty. A common list would cost a search an allocation for each record.
    batch_headers: RecordHeaders<'a>,
    consumer_headers: &'a [client::Header],
}

/// The place of some bytes in their record.
#[derive(Clone, Copy)]
pub enum Place<'a> {
    /// `id` is the header with the schema id. The value can show that the record is a copy from another topic.
    Key {
        value: &'a [u8],
        id: Option<&'a [u8]>,
    },
    /// The key of an internal record says how its value is read.
    Value {
        key: &'a [u8],
        id: Option<&'a [u8]>,
    },
    Header,
}

impl<'a> Place<'a> {
    pub fn id_header(self) -> Option<&'a [u8]> {
        match self {
            Place::Key { id, .. } | Place::Value { id, .. } => id,
            Place::Header => None,
        }
    }
}

impl<'a> Record<'a> {
    pub fn of_batch(partition: i32, record: &records::Record<'a>) -> Record<'a> {
        Record {
            partition,
            offset: record.offset.0,
            timestamp: record.timestamp,
            key: record.key,
            value: record.value,
            batch_headers: record.headers,
            consumer_headers: &[],
        }
    }

    pub fn of_consumer(record: &'a ConsumerRecord) -> Record<'a> {
        Record {
            partition: record.partition,
            offset: record.offset,
            timestamp: record.timestamp,
            key: record.key.as_deref(),
            value: record.value.as_deref(),
            batch_headers: RecordHeaders::default(),
            consumer_headers: &record.headers,
        }
    }

    /// It has no place and no time yet.
    pub fn of_producer(record: &'a ProducerRecord) -> Record<'a> {
        Record {
            key: record.key.as_deref(),
            value: record.value.as_deref(),
            consumer_headers: &record.headers,
            ..Record::default()
        }
    }

    pub fn header_count(&self) -> usize {
        self.batch_headers.len() + self.consumer_headers.len()
    }

    pub fn headers(&self) -> impl Iterator<Item = RecordHeader<'a>> + use<'a> {
        let borrow = |header: &'a client::Header| RecordHeader {
            key: header.key.as_bytes(),
            value: header.value.as_deref(),
        };
        self.batch_headers.iter().chain(self.consumer_headers.iter().map(borrow))
    }

    /// The places of the key and the value.
    pub fn places(&self) -> [Place<'a>; 2] {
        let mut of_key = None;
        let mut of_value = None;
        for header in self.headers() {
            if header.key == KEY_HEADER.as_bytes() {
                of_key = header.value;
            } else if header.key == VALUE_HEADER.as_bytes() {
                of_value = header.value;
            }
        }
        [
            Place::Key { value: self.value.unwrap_or_default(), id: of_key },
            Place::Value { key: self.key.unwrap_or_default(), id: of_value },
        ]
    }
}

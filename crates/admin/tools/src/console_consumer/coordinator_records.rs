//! Prints records of `__consumer_offsets`, `__transaction_state` and `__share_group_state` as JSON, with the field names
//! and field order of Kafka's schemas.

use std::sync::LazyLock;

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use client::ConsumerRecord;
use internal_records::CoordinatorDecoder;
use protocol::records::group::{GroupKey, GroupValue};
use protocol::records::transaction::{TransactionKey, TransactionValue};
use serde_json::{Map, Value, json};

/// The type of the records that are printed. Other records are skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Offsets,
    Groups,
    Transactions,
    ShareGroups,
    ShareStates,
}

static GROUP_RECORDS: LazyLock<CoordinatorDecoder> = LazyLock::new(CoordinatorDecoder::groups);
static SHARE_RECORDS: LazyLock<CoordinatorDecoder> = LazyLock::new(CoordinatorDecoder::shares);

impl Kind {
    /// The record as JSON. None if it is of another type, or if its version is not known here.
    pub fn json(self, record: &ConsumerRecord) -> Option<String> {
        let key = record.key.clone()?;
        let (record_type, key) = match self {
            Kind::ShareGroups => return share_json(&GROUP_RECORDS, &key, record.value.as_deref()),
            Kind::ShareStates => return share_json(&SHARE_RECORDS, &key, record.value.as_deref()),
            Kind::Transactions => transaction_key(key)?,
            _ => group_key(self, key)?,
        };
        let value = match record.value.clone() {
            None => Value::Null,
            Some(value) => {
                let (version, data) = match self {
                    Kind::Transactions => transaction_value(record_type, value)?,
                    _ => group_value(record_type, value)?,
                };
                json!({ "version": version, "data": data })
            }
        };
        Some(json!({ "key": { "type": record_type, "data": key }, "value": value }).to_string())
    }
}

fn share_json(decoder: &CoordinatorDecoder, key: &[u8], value: Option<&[u8]>) -> Option<String> {
    let decoded = decoder.key(key).filter(|decoded| decoded.name.starts_with("Share"))?;
    let value = match value {
        None => Value::Null,
        Some(value) => {
            decoder.value(key, value).map(|value| json!({ "version": value.version, "data": value.data }))?
        }
    };
    let record_type = i16::from_be_bytes(*key.first_chunk()?);
    Some(json!({ "key": { "type": record_type, "data": decoded.data }, "value": value }).to_string())
}

fn group_key(kind: Kind, bytes: Bytes) -> Option<(i16, Value)> {
    let key = GroupKey::decode(bytes).ok()?;
    let data = match (&key, kind) {
        (GroupKey::OffsetCommit(key), Kind::Offsets) => {
            json!({ "group": key.group.as_str(), "topic": key.topic.as_str(), "partition": key.partition })
        }
        (GroupKey::LegacyOffsetCommit(key), Kind::Offsets) => {
            json!({ "group": key.group.as_str(), "topic": key.topic.as_str(), "partition": key.partition })
        }
        (GroupKey::GroupMetadata(key), Kind::Groups) => json!({ "group": key.group.as_str() }),
        _ => return None,
    };
    Some((key.record_type(), data))
}

fn group_value(record_type: i16, bytes: Bytes) -> Option<(i16, Value)> {
    let (value, version) = GroupValue::decode(record_type, bytes).ok()?;
    let data = match value {
        GroupValue::OffsetCommit(value) => {
            let mut data = Map::new();
            data.insert("offset".into(), json!(value.offset));
            if version >= 3 {
                data.insert("leaderEpoch".into(), json!(value.leader_epoch));
            }
            data.insert("metadata".into(), json!(value.metadata.as_str()));
            data.insert("commitTimestamp".into(), json!(value.commit_timestamp));
            if version == 1 {
                data.insert("expireTimestamp".into(), json!(value.expire_timestamp));
            }
            if version >= 4 {
                data.insert("topicId".into(), json!(value.topic_id.to_string()));
            }
            Value::Object(data)
        }
        GroupValue::LegacyOffsetCommit(value) => json!({
            "offset": value.offset,
            "metadata": value.metadata.as_str(),
            "commitTimestamp": value.commit_timestamp,
        }),
        GroupValue::GroupMetadata(value) => {
            let mut data = Map::new();
            data.insert("protocolType".into(), json!(value.protocol_type.as_str()));
            data.insert("generation".into(), json!(value.generation));
            data.insert("protocol".into(), json!(value.protocol.as_deref()));
            data.insert("leader".into(), json!(value.leader.as_deref()));
            if version >= 2 {
                data.insert("currentStateTimestamp".into(), json!(value.current_state_timestamp));
            }
            let members: Vec<Value> =
                value.members.iter().map(|member| self::member(member, version)).collect();
            data.insert("members".into(), Value::Array(members));
            Value::Object(data)
        }
        _ => return None,
    };
    Some((version, data))
}

fn member(member: &protocol::records::group::group_metadata_value::MemberMetadata, version: i16) -> Value {
    let mut data = Map::new();
    data.insert("memberId".into(), json!(member.member_id.as_str()));
    if version >= 3 {
        data.insert("groupInstanceId".into(), json!(member.group_instance_id.as_deref()));
    }
    data.insert("clientId".into(), json!(member.client_id.as_str()));
    data.insert("clientHost".into(), json!(member.client_host.as_str()));
    if version >= 1 {
        data.insert("rebalanceTimeout".into(), json!(member.rebalance_timeout));
    }
    data.insert("sessionTimeout".into(), json!(member.session_timeout));
    data.insert("subscription".into(), json!(BASE64_STANDARD.encode(&member.subscription)));
    data.insert("assignment".into(), json!(BASE64_STANDARD.encode(&member.assignment)));
    Value::Object(data)
}

fn transaction_key(bytes: Bytes) -> Option<(i16, Value)> {
    let key = TransactionKey::decode(bytes).ok()?;
    let record_type = key.record_type();
    let TransactionKey::TransactionLog(key) = key;
    Some((record_type, json!({ "transactionalId": key.transactional_id.as_str() })))
}

fn transaction_value(record_type: i16, bytes: Bytes) -> Option<(i16, Value)> {
    let (value, version) = TransactionValue::decode(record_type, bytes).ok()?;
    let TransactionValue::TransactionLog(value) = value;
    let partitions = value.transaction_partitions.as_ref().map(|partitions| {
        let shown = partitions.iter().map(|partitions| {
            json!({ "topic": partitions.topic.as_str(), "partitionIds": partitions.partition_ids })
        });
        shown.collect::<Vec<_>>()
    });
    let mut data = json!({
        "producerId": value.producer_id,
        "previousProducerId": value.previous_producer_id,
        "nextProducerId": value.next_producer_id,
        "producerEpoch": value.producer_epoch,
        "nextProducerEpoch": value.next_producer_epoch,
        "transactionTimeoutMs": value.transaction_timeout_ms,
        "transactionStatus": value.transaction_status,
        "transactionPartitions": partitions,
        "transactionLastUpdateTimestampMs": value.transaction_last_update_timestamp_ms,
        "transactionStartTimestampMs": value.transaction_start_timestamp_ms,
        "clientTransactionVersion": value.client_transaction_version,
    });
    // Omit tagged fields that have their default value, as Kafka does.
    data.as_object_mut()?.retain(|name, value| match name.as_str() {
        "previousProducerId" | "nextProducerId" | "nextProducerEpoch" => *value != -1,
        "clientTransactionVersion" => *value != 0,
        _ => true,
    });
    Some((version, data))
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::Str;
    use protocol::records::group::{GroupMetadataKey, OffsetCommitKey, OffsetCommitValue};

    fn record(key: &GroupKey, value: Option<Bytes>) -> ConsumerRecord {
        ConsumerRecord {
            topic: "__consumer_offsets".into(),
            partition: 0,
            offset: 0,
            timestamp: 0,
            timestamp_type: client::TimestampType::CreateTime,
            leader_epoch: None,
            key: Some(key.encode().unwrap()),
            value,
            headers: Vec::new(),
        }
    }

    #[test]
    fn offset_commits_are_printed_as_json() {
        let key = OffsetCommitKey { group: Str::from("g"), topic: Str::from("t"), partition: 1 };
        let value = OffsetCommitValue { offset: 5, commit_timestamp: 9, ..Default::default() };
        let value = GroupValue::OffsetCommit(value).encode(3).unwrap();
        let shown = Kind::Offsets.json(&record(&GroupKey::OffsetCommit(key.clone()), Some(value))).unwrap();
        let expected = concat!(
            r#"{"key":{"type":1,"data":{"group":"g","topic":"t","partition":1}},"#,
            r#""value":{"version":3,"data":{"offset":5,"leaderEpoch":-1,"metadata":"","commitTimestamp":9}}}"#
        );
        assert_eq!(shown, expected);
        let tombstone = Kind::Offsets.json(&record(&GroupKey::OffsetCommit(key), None)).unwrap();
        assert!(tombstone.ends_with(r#""value":null}"#));
        let other = GroupKey::GroupMetadata(GroupMetadataKey { group: Str::from("g") });
        assert_eq!(Kind::Offsets.json(&record(&other, None)), None);
    }
}

//! The `quorum-state` file, which stores the epoch, leader and vote as one line of JSON. The file's format version
//! matches `kraft.version`, which is 0 or 1. Version 0 lists the voters' ids, but does not store the directory id of
//! the candidate that was voted for.

use serde_json::{Value, json};
use types::{LeaderEpoch, NodeId, Uuid};

use crate::voters::ReplicaKey;

/// The state that a voter must persist across restarts. `leader` and `vote` may both be set in the same epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct QuorumState {
    pub epoch: LeaderEpoch,
    pub leader: Option<NodeId>,
    pub vote: Option<ReplicaKey>,
}

#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("cannot parse the quorum-state file: {0}")]
pub struct InvalidQuorumState(String);

impl QuorumState {
    pub fn new(epoch: LeaderEpoch) -> QuorumState {
        QuorumState { epoch, leader: None, vote: None }
    }

    /// Encodes the quorum-state file. `voters` is written only if `kraft_version` is 0.
    pub fn encode(&self, kraft_version: i16, voters: impl Iterator<Item = NodeId>) -> Vec<u8> {
        let leader = self.leader.unwrap_or(NodeId::NONE).0;
        let voted = self.vote.map_or(NodeId::NONE, |key| key.id).0;
        let value = if kraft_version == 0 {
            let voters: Vec<Value> = voters.map(|id| json!({ "voterId": id.0 })).collect();
            json!({ "clusterId": "", "leaderId": leader, "leaderEpoch": self.epoch.0, "votedId": voted,
                "appliedOffset": 0, "currentVoters": voters, "data_version": 0 })
        } else {
            let directory = self.vote.map_or(Uuid::ZERO, |key| key.directory_id).to_string();
            json!({ "leaderId": leader, "leaderEpoch": self.epoch.0, "votedId": voted,
                "votedDirectoryId": directory, "data_version": 1 })
        };
        value.to_string().into_bytes()
    }

    /// The voters of a static quorum that the file lists. The file of a dynamic quorum lists none.
    pub fn static_voters(bytes: &[u8]) -> Option<Vec<NodeId>> {
        let value: Value = serde_json::from_slice(bytes).ok()?;
        let voters = value.get("currentVoters")?.as_array()?;
        voters.iter().map(|voter| number(voter, "voterId").ok().map(NodeId)).collect()
    }

    pub fn decode(bytes: &[u8]) -> Result<QuorumState, InvalidQuorumState> {
        let value: Value =
            serde_json::from_slice(bytes).map_err(|error| InvalidQuorumState(error.to_string()))?;
        let version = number(&value, "data_version")?;
        if !(0..=1).contains(&version) {
            return Err(InvalidQuorumState(format!("data_version {version} is not supported")));
        }
        let leader = number(&value, "leaderId")?;
        let voted = number(&value, "votedId")?;
        let directory_id = match value.get("votedDirectoryId").and_then(Value::as_str) {
            Some(text) if version == 1 => text
                .parse()
                .map_err(|_| InvalidQuorumState(format!("votedDirectoryId {text} is not a directory id")))?,
            _ => Uuid::ZERO,
        };
        Ok(QuorumState {
            epoch: LeaderEpoch(number(&value, "leaderEpoch")?),
            leader: (leader >= 0).then_some(NodeId(leader)),
            vote: (voted >= 0).then_some(ReplicaKey::new(NodeId(voted), directory_id)),
        })
    }
}

fn number(value: &Value, field: &str) -> Result<i32, InvalidQuorumState> {
    let number = value.get(field).and_then(Value::as_i64).and_then(|n| i32::try_from(n).ok());
    number.ok_or_else(|| InvalidQuorumState(format!("{field} is missing or not a number")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_has_the_same_text_as_kafkas() {
        let state = QuorumState::new(LeaderEpoch(0));
        let v0 = r#"{"clusterId":"","leaderId":-1,"leaderEpoch":0,"votedId":-1,"appliedOffset":0,"currentVoters":[{"voterId":1}],"data_version":0}"#;
        let v1 = r#"{"leaderId":-1,"leaderEpoch":0,"votedId":-1,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA","data_version":1}"#;
        for (version, text) in [(0, v0), (1, v1)] {
            let bytes = state.encode(version, [NodeId(1)].into_iter());
            assert_eq!(String::from_utf8(bytes).unwrap(), text);
            assert_eq!(QuorumState::decode(text.as_bytes()), Ok(state));
        }
    }

    #[test]
    fn a_vote_keeps_its_directory_in_version_1() {
        let key = ReplicaKey::new(NodeId(3), Uuid::METADATA_TOPIC);
        let state = QuorumState { epoch: LeaderEpoch(7), leader: Some(NodeId(2)), vote: Some(key) };
        assert_eq!(QuorumState::decode(&state.encode(1, [].into_iter())), Ok(state));
        let without_directory = QuorumState { vote: Some(ReplicaKey::new(NodeId(3), Uuid::ZERO)), ..state };
        assert_eq!(QuorumState::decode(&state.encode(0, [].into_iter())), Ok(without_directory));
    }

    #[test]
    fn malformed_files_are_refused() {
        for text in [
            "",
            "{}",
            r#"{"leaderId":1,"leaderEpoch":1,"votedId":1,"data_version":2}"#,
            "[1]",
            r#"{"leaderId":99999999999}"#,
        ] {
            assert!(QuorumState::decode(text.as_bytes()).is_err(), "{text}");
        }
    }
}

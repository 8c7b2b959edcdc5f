//! A source's place in the other system: a partition, such as a file, and an offset in it. Both are flat JSON objects
//! in the offsets topic. Cloning them allocates nothing.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use serde_json::Value as Json;

use crate::java;

/// A JSON object that keeps the order of its members.
pub type JsonMap = serde_json::Map<String, Json>;

/// A source partition and an offset in it.
#[derive(Clone, Debug, PartialEq)]
pub struct Position {
    /// The part of the other system.
    pub partition: SourcePartition,
    /// Where the task resumes in it.
    pub offset: SourceOffset,
}

/// A part of the other system with an offset of its own. Make it once and clone it for each record.
///
/// The order in which the members were given does not count.
#[derive(Clone, Debug)]
pub struct SourcePartition(Arc<Members>);

#[derive(Debug)]
struct Members {
    json: JsonMap,
    text: String,
}

impl SourcePartition {
    /// For example `SourcePartition::new([("filename", "a.txt")])`. Values are strings, numbers, booleans or null.
    pub fn new<K: Into<String>, V: Into<Json>>(members: impl IntoIterator<Item = (K, V)>) -> SourcePartition {
        SourcePartition::from(collect(members))
    }

    /// The member with this name.
    pub fn get(&self, name: &str) -> Option<&Json> {
        self.0.json.get(name)
    }

    /// The members, in the order of Java's `HashMap`, in which a JVM worker writes them.
    pub fn json(&self) -> &JsonMap {
        &self.0.json
    }

    /// [`SourcePartition::json`] as compact text.
    pub fn text(&self) -> &str {
        &self.0.text
    }
}

impl From<JsonMap> for SourcePartition {
    fn from(mut json: JsonMap) -> SourcePartition {
        json.sort_keys();
        let json = in_hash_order(json);
        let text = Json::Object(json.clone()).to_string();
        SourcePartition(Arc::new(Members { json, text }))
    }
}

impl PartialEq for SourcePartition {
    #[inline]
    fn eq(&self, other: &SourcePartition) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.0.text == other.0.text
    }
}

impl Eq for SourcePartition {}

impl Ord for SourcePartition {
    fn cmp(&self, other: &SourcePartition) -> Ordering {
        self.0.text.cmp(&other.0.text)
    }
}

impl PartialOrd for SourcePartition {
    fn partial_cmp(&self, other: &SourcePartition) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Hash for SourcePartition {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.text.hash(state);
    }
}

impl fmt::Display for SourcePartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.text)
    }
}

/// Where a task resumes in a source partition. It has members that records share and one number that is held inline.
#[derive(Clone, Debug)]
pub struct SourceOffset {
    lasting: Option<Arc<JsonMap>>,
    shared: Option<Arc<JsonMap>>,
    number: Option<(&'static str, i64)>,
}

impl SourceOffset {
    /// For example `SourceOffset::new([("inode", 7)])`. Values are strings, numbers, booleans or null.
    pub fn new<K: Into<String>, V: Into<Json>>(members: impl IntoIterator<Item = (K, V)>) -> SourceOffset {
        SourceOffset::from(collect(members))
    }

    /// `{name: value}`, without an allocation.
    #[inline]
    pub fn number(name: &'static str, value: i64) -> SourceOffset {
        SourceOffset { lasting: None, shared: None, number: Some((name, value)) }
    }

    /// This offset with the member `name` set. It allocates nothing if every call names the same member.
    #[inline]
    pub fn with_number(&self, name: &'static str, value: i64) -> SourceOffset {
        let shared = match self.number {
            Some((inline, _)) if inline != name => Some(Arc::new(self.to_json())),
            _ => self.shared.clone(),
        };
        SourceOffset { lasting: self.lasting.clone(), shared, number: Some((name, value)) }
    }

    /// This offset with further members that rarely change, without a copy of them. Its own members take precedence.
    pub fn with_members(self, members: Arc<JsonMap>) -> SourceOffset {
        let own = if self.lasting.is_some() { SourceOffset::from(self.to_json()) } else { self };
        SourceOffset { lasting: Some(members), ..own }
    }

    /// The member with this name.
    pub fn get(&self, name: &str) -> Option<Json> {
        match self.number {
            Some((inline, value)) if inline == name => Some(value.into()),
            _ => self.shared.iter().chain(&self.lasting).find_map(|members| members.get(name)).cloned(),
        }
    }

    /// The member with this name, if it is an integer.
    pub fn get_i64(&self, name: &str) -> Option<i64> {
        self.get(name)?.as_i64()
    }

    /// The members, in the order of Java's `HashMap`.
    pub fn to_json(&self) -> JsonMap {
        let mut json = self.shared.as_deref().cloned().unwrap_or_default();
        for (name, value) in self.lasting.iter().flat_map(|members| members.iter()) {
            json.entry(name).or_insert_with(|| value.clone());
        }
        json.extend(self.number.map(|(name, value)| (name.to_owned(), value.into())));
        in_hash_order(json)
    }
}

impl From<JsonMap> for SourceOffset {
    fn from(json: JsonMap) -> SourceOffset {
        SourceOffset { lasting: None, shared: Some(Arc::new(json)), number: None }
    }
}

impl PartialEq for SourceOffset {
    fn eq(&self, other: &SourceOffset) -> bool {
        self.to_json() == other.to_json()
    }
}

fn collect<K: Into<String>, V: Into<Json>>(members: impl IntoIterator<Item = (K, V)>) -> JsonMap {
    members.into_iter().map(|(name, value)| (name.into(), value.into())).collect()
}

fn in_hash_order(json: JsonMap) -> JsonMap {
    let mut members: Vec<(String, Json)> = json.into_iter().collect();
    let count = members.len();
    members.sort_by_key(|(name, _)| java::bucket(java::string_hash(name), count));
    members.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_has_the_text_that_a_jvm_worker_writes() {
        let mirror = SourcePartition::new([
            ("topic", Json::from("t")),
            ("partition", 0.into()),
            ("cluster", "a".into()),
        ]);
        assert_eq!(mirror.text(), r#"{"cluster":"a","partition":0,"topic":"t"}"#);
        let jdbc = SourcePartition::new([("table", "t"), ("protocol", "1")]);
        assert_eq!(jdbc.text(), r#"{"protocol":"1","table":"t"}"#);
        assert_eq!(jdbc, SourcePartition::new([("protocol", "1"), ("table", "t")]));
    }

    #[test]
    fn lasting_members_yield_to_the_others() {
        let lasting = Arc::new(collect([("a", 0), ("b", 2)]));
        let offset = SourceOffset::new([("a", 1)]).with_members(lasting).with_number("c", 3);
        assert_eq!(offset, SourceOffset::new([("a", 1), ("b", 2), ("c", 3)]));
        assert_eq!(["a", "b"].map(|name| offset.get_i64(name)), [Some(1), Some(2)]);
    }

    #[test]
    fn an_inline_number_is_a_member_like_the_others() {
        let offset = SourceOffset::new([("a", 1), ("b", 2)]).with_number("b", 3).with_number("c", 4);
        assert_eq!(offset, SourceOffset::new([("c", 4), ("b", 3), ("a", 1)]));
        assert_eq!((offset.get_i64("b"), offset.get_i64("c"), offset.get_i64("d")), (Some(3), Some(4), None));
    }
}

//! The replication policies: how the name of a copy follows from the name of its topic, and which names are internal.

/// The topic of heartbeats, on every cluster.
pub const HEARTBEATS_TOPIC: &str = "heartbeats";

/// The names of one flow.
#[derive(Clone, Debug)]
pub struct Policy {
    pub source: String,
    pub target: String,
    /// Stands between the alias and the topic in the name of a copy. Never empty.
    pub separator: String,
    /// Stands between the parts of the names of internal topics.
    pub internal_separator: String,
    /// Copies keep their names, except those of heartbeats.
    pub is_identity: bool,
}

impl Policy {
    fn keeps_name(&self, topic: &str) -> bool {
        self.is_identity && !topic.ends_with(HEARTBEATS_TOPIC)
    }

    /// The name of the copy on the target.
    pub fn remote_topic(&self, topic: &str) -> String {
        if self.keeps_name(topic) {
            topic.into()
        } else {
            format!("{}{}{topic}", self.source, self.separator)
        }
    }

    /// The alias and the rest of the name for each cluster that the topic came through, the nearest first.
    fn hops<'a>(&'a self, topic: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        let separator = self.separator.as_str();
        let hop = move |name: &'a str| {
            let split = name.split_once(separator).filter(|_| !self.keeps_name(name));
            split.filter(|(_, rest)| !rest.trim_start_matches(separator).is_empty())
        };
        std::iter::successors(hop(topic), move |(_, rest)| hop(rest))
    }

    fn original_topic<'a>(&'a self, topic: &'a str) -> &'a str {
        self.hops(topic).last().map_or(topic, |(_, original)| original)
    }

    /// Whether the records of the topic have been on the target before.
    pub fn is_cycle(&self, topic: &str) -> bool {
        self.hops(topic).any(|(alias, _)| alias == self.target)
    }

    pub fn is_heartbeats(&self, topic: &str) -> bool {
        self.original_topic(topic) == HEARTBEATS_TOPIC
    }

    pub fn is_internal(&self, topic: &str) -> bool {
        let separator = &self.internal_separator;
        let stem = topic.strip_suffix("internal").and_then(|stem| stem.strip_suffix(separator));
        let is_ours =
            |stem: &str| topic.starts_with("mm2") || stem.ends_with(&format!("{separator}checkpoints"));
        topic.starts_with("__") || topic.starts_with('.') || stem.is_some_and(is_ours)
    }

    /// The topic on the target that a checkpoint names. A copy that came from the target maps back to its original.
    pub fn checkpointed_topic(&self, topic: &str) -> String {
        match self.hops(topic).next() {
            Some((alias, _)) if alias == self.target => self.original_topic(topic).into(),
            _ => self.remote_topic(topic),
        }
    }

    /// The name has the alias of the cluster that does not hold the topic.
    pub fn offset_syncs_topic(&self, is_on_source: bool) -> String {
        let other = if is_on_source { &self.target } else { &self.source };
        ["mm2-offset-syncs", other, "internal"].join(&self.internal_separator)
    }

    pub fn checkpoints_topic(&self) -> String {
        [&self.source, "checkpoints", "internal"].join(&self.internal_separator)
    }
}

//! Checks the rules for one cluster and tells the receivers.
//!
//! In a cluster, one node does this: the active controller, or the broker with the lowest id where the controllers are
//! no brokers. Only a node knows its certificates, so each node checks those by itself.

use std::sync::Arc;
use std::time::Duration;

use client::Cluster;
use client::messages::DescribeQuorumRequest;
use client::messages::describe_quorum_request::{PartitionData, TopicData};
use futures_util::future::join_all;
use gateway::{Gateway, Target};

use super::diagnosis::Diagnosis;
use super::ledger::{Entry, Ledger};
use super::rules::{CLUSTER, Ends, Finding, Findings, Kind};
use super::wording::Message;
use super::{Alerts, stored};
use crate::cluster::Sample;

const QUORUM_TIME: Duration = Duration::from_secs(5);
/// Certificates are checked less often than the rest, because the metrics of a large node are long.
const CERTIFICATE_INTERVAL_MS: i64 = 3_600_000;

pub struct Notifier {
    alerts: Arc<Alerts>,
    target: Arc<Target>,
    url: String,
    node_id: Option<i32>,
    /// Whether this process tells of the cluster. The last answer holds while the quorum gives none.
    is_responsible: bool,
    of_cluster: Kept,
    /// The alerts of `Kind::Finding`. They have their own record, where the previous release looks for them.
    of_findings: Kept,
    of_node: Kept,
    last_ends: Ends,
    certificates_due_ms: i64,
}

/// A ledger with its key in the topic.
struct Kept {
    key: String,
    ledger: Ledger,
    /// The ledger as the topic has it. `None` before it was read.
    stored: Option<Ledger>,
    has_warned: bool,
}

impl Notifier {
    pub fn new(
        alerts: Arc<Alerts>,
        target: &Arc<Target>,
        gateway: &Gateway,
        node_id: Option<i32>,
    ) -> Notifier {
        let kept = |key: String| Kept { key, ledger: Ledger::default(), stored: None, has_warned: false };
        let key = if node_id.is_some() { CLUSTER } else { "console" };
        Notifier {
            alerts,
            target: Arc::clone(target),
            url: gateway.options().own_url.clone(),
            node_id,
            is_responsible: node_id.is_none(),
            of_cluster: kept(key.to_owned()),
            of_findings: kept(format!("{key} findings")),
            of_node: kept(format!("node {}", node_id.unwrap_or(-1))),
            last_ends: Ends::new(),
            certificates_due_ms: 0,
        }
    }

    /// Goes on with other alerts. An alert stays as it is if its rule has kept its name and its type.
    pub fn follow(&mut self, alerts: &Arc<Alerts>) {
        if Arc::ptr_eq(&self.alerts, alerts) {
            return;
        }
        let mut kept = alerts.rules.clone();
        kept.retain(|rule| {
            self.alerts.rules.iter().any(|old| old.name == rule.name && old.kind == rule.kind)
        });
        self.of_cluster.ledger.keep_known(&kept);
        self.of_findings.ledger.keep_known(&kept);
        self.of_node.ledger.keep_known(&kept);
        self.certificates_due_ms = 0;
        self.alerts = Arc::clone(alerts);
    }

    /// Returns whether this process has to check the cluster now.
    pub async fn prepare(&mut self, cluster: &Cluster) -> bool {
        if let Some(own) = self.node_id {
            match tokio::time::timeout(QUORUM_TIME, responsible_node(cluster)).await.ok().flatten() {
                Some(node) => self.is_responsible = node == own,
                // Without a quorum, the node that was responsible may be among the lost ones.
                None => self.is_responsible |= is_lowest_reachable(cluster, own).await,
            }
        }
        if !self.is_responsible {
            for kept in [&mut self.of_cluster, &mut self.of_findings] {
                kept.ledger = Ledger::default();
                kept.stored = None;
            }
            self.last_ends.clear();
        }
        self.is_responsible
    }

    /// `sample` is `None` if another node checks the cluster.
    pub async fn check(&mut self, cluster: &Cluster, sample: Option<&Result<Sample, String>>, now_ms: i64) {
        if let Some(sample) = sample {
            let diagnosis = match sample {
                Ok(_) => Diagnosis::read(cluster).await.map_err(|error| error.to_string()),
                Err(why) => Err(why.clone()),
            };
            let alerts = Arc::clone(&self.alerts);
            tokio::join!(self.of_cluster.load(cluster, &alerts), self.of_findings.load(cluster, &alerts));
            self.check_cluster(sample.as_ref().ok(), diagnosis.as_ref(), now_ms);
            self.check_connectors(now_ms).await;
            for kept in [&mut self.of_cluster, &mut self.of_findings] {
                kept.tell(&alerts, diagnosis.as_ref().ok(), &self.target, &self.url, now_ms).await;
            }
            self.of_cluster.save(cluster).await;
            self.of_findings.save(cluster).await;
        }
        let has_rule = self.alerts.rules.iter().any(|rule| rule.kind == Kind::Certificate);
        // The ledger of a rule that was removed has to be stored once more.
        if let Some(node) = self.node_id.filter(|_| has_rule || self.of_node.stored.is_some()) {
            self.of_node.load(cluster, &self.alerts).await;
            if has_rule && (now_ms >= self.certificates_due_ms || !self.of_node.ledger.entries.is_empty()) {
                self.check_certificates(node, now_ms);
            }
            self.of_node.tell(&self.alerts, None, &self.target, &self.url, now_ms).await;
            self.of_node.save(cluster).await;
        }
    }

    fn check_cluster(
        &mut self,
        sample: Option<&Sample>,
        diagnosis: Result<&Diagnosis, &String>,
        now_ms: i64,
    ) {
        for rule in
            self.alerts.rules.iter().filter(|it| it.kind != Kind::Certificate && !it.kind.is_of_connect())
        {
            let found = sample.and_then(|it| rule.check(it, diagnosis.ok(), &self.last_ends));
            let (found, is_partial) = match (found, diagnosis) {
                // An offline broker does not describe its disks.
                (Some(found), _) => (
                    found,
                    rule.kind == Kind::Disk && sample.is_some_and(|it| !it.brokers_offline.is_empty()),
                ),
                (None, Err(why)) if rule.kind == Kind::Offline => {
                    (Findings::from([(CLUSTER.to_owned(), Some(Finding::NoAnswer(why.clone())))]), true)
                }
                (None, _) => continue,
            };
            let kept = if rule.kind == Kind::Finding { &mut self.of_findings } else { &mut self.of_cluster };
            kept.ledger.update(rule, found, is_partial, now_ms);
        }
        if let Some(sample) = sample {
            let is_watched =
                |name: &str| self.alerts.rules.iter().any(|it| it.kind == Kind::Silent && it.watches(name));
            let watched = sample.topics.iter().filter(|topic| is_watched(&topic.name));
            self.last_ends =
                watched.filter_map(|topic| Some((topic.name.clone(), topic.end_offsets?))).collect();
        }
    }

    async fn check_connectors(&mut self, now_ms: i64) {
        let rules = Vec::from_iter(self.alerts.rules.iter().filter(|rule| rule.kind.is_of_connect()));
        let statuses = match self.target.connect.as_ref().filter(|_| !rules.is_empty()) {
            Some(connect) => {
                let own = self.target.own_login.as_ref().and_then(|own| sasl::user_info(&own().ok()?).ok());
                crate::connect::statuses(&connect.of_process(own.as_deref())).await
            }
            None => crate::connect::Statuses::default(),
        };
        for rule in rules {
            self.of_cluster.ledger.update(
                rule,
                rule.check_connectors(&statuses),
                statuses.omission.is_some(),
                now_ms,
            );
        }
    }

    fn check_certificates(&mut self, node: i32, now_ms: i64) {
        let mut text = Vec::new();
        if self.target.metrics.as_ref().and_then(|metrics| metrics(&mut text)).is_none() {
            return;
        }
        self.certificates_due_ms = now_ms + CERTIFICATE_INTERVAL_MS;
        for rule in self.alerts.rules.iter().filter(|rule| rule.kind == Kind::Certificate) {
            let found = rule.check_certificates(node, &String::from_utf8_lossy(&text), now_ms);
            self.of_node.ledger.update(rule, found, false, now_ms);
        }
    }
}

impl Kept {
    /// Adds what the topic has to what has happened while it could not be read.
    async fn load(&mut self, cluster: &Cluster, alerts: &Alerts) {
        if self.stored.is_some() {
            return;
        }
        match stored::load(cluster).await {
            Ok(mut all) => {
                let stored = all.remove(&self.key).unwrap_or_default();
                self.ledger.adopt(&stored);
                self.ledger.keep_known(&alerts.rules);
                self.stored = Some(stored);
            }
            Err(error) => self.warn(&error),
        }
    }

    async fn save(&mut self, cluster: &Cluster) {
        if self.stored.as_ref().is_some_and(|stored| *stored != self.ledger) {
            match stored::save(cluster, &self.key, &self.ledger).await {
                Ok(()) => (self.stored, self.has_warned) = (Some(self.ledger.clone()), false),
                Err(error) => self.warn(&error),
            }
        }
    }

    fn warn(&mut self, error: &client::Error) {
        if !std::mem::replace(&mut self.has_warned, true) {
            tracing::warn!("alerts are kept in memory only, and may be sent again after a restart: {error}");
        }
    }

    /// A receiver that fails is tried again at the next check, and holds up no other.
    async fn tell(
        &mut self,
        alerts: &Alerts,
        diagnosis: Option<&Diagnosis>,
        target: &Target,
        url: &str,
        now_ms: i64,
    ) {
        let advice = |entry: &Entry| {
            let rule = alerts.rules.iter().find(|rule| rule.name == entry.rule)?;
            diagnosis?.advice(rule.kind, &entry.subject)
        };
        let sent = alerts.receivers.iter().map(async |receiver| {
            let news =
                Some(self.ledger.news(&receiver.name, &alerts.rules)).filter(|news| !news.is_empty())?;
            let message = Message::of(&news, &advice, alerts.language, &target.name, url);
            let outcome = receiver.send(&message, now_ms).await;
            Some((&receiver.name, outcome))
        });
        for (name, outcome) in join_all(sent).await.into_iter().flatten() {
            match outcome {
                Ok(()) => {
                    self.ledger.failures.remove(name);
                    self.ledger.mark_told(name, &alerts.rules);
                }
                Err(error) => {
                    tracing::warn!("an alert has not reached {name}: {error}");
                    self.ledger.failures.insert(name.clone(), error);
                }
            }
        }
    }
}

async fn responsible_node(cluster: &Cluster) -> Option<i32> {
    let topic =
        TopicData { topic_name: "__cluster_metadata".into(), partitions: vec![PartitionData::default()] };
    let brokers = cluster.refresh(Some(&[])).await.ok()?.brokers;
    let response =
        cluster.any().await.ok()?.call(&DescribeQuorumRequest { topics: vec![topic] }).await.ok()?;
    let leader = response.topics.first()?.partitions.first().filter(|it| it.error_code == 0)?.leader_id;
    let ids = brokers.iter().map(|broker| broker.node_id);
    ids.clone().find(|id| *id == leader).or(ids.min())
}

async fn is_lowest_reachable(cluster: &Cluster, own: i32) -> bool {
    let lower: Vec<_> = cluster.metadata().brokers.into_keys().filter(|id| id.0 < own).collect();
    join_all(lower.into_iter().map(|id| cluster.node(id))).await.iter().all(Result::is_err)
}

//! The cluster with its services, and the steps of a run: plan, check, write, and confirm.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use barnabas_schema_client::Registry;
use client::{AclFilter, AclPermission, Admin, Properties};

use super::plan::{self, Action, Change, Scope};
use super::protection::Protection;
use super::resource::{Id, Kind, Lists, Resources};
use super::{acls, connectors, groups, quotas, schemas, topics, users};
use crate::connectors::Worker;
use crate::services::{self, Purpose, Search, Service};
use crate::{ToolExit, connecting};

/// Brokers learn of a change a moment after the controller has confirmed it.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(30);
/// A controller writes at most 10,000 records for one request.
const ACLS_PER_REQUEST: usize = 1000;

pub struct Target {
    pub admin: Admin,
    pub scope: Scope,
    pub protection: Protection,
    properties: Properties,
    registry: Option<Registry>,
    worker: Option<Worker>,
    /// Why the service of a kind was not found.
    missing: BTreeMap<Kind, String>,
}

impl Target {
    /// `properties` are those of the client, with the keys of the services.
    pub fn new(admin: Admin, properties: Properties, scope: Scope) -> Target {
        Target {
            admin,
            scope,
            protection: Protection::default(),
            properties,
            registry: None,
            worker: None,
            missing: BTreeMap::new(),
        }
    }

    pub fn caller(&self) -> Option<String> {
        connecting::caller(&self.properties)
    }

    /// Finds the service that a kind needs, and returns false if there is none.
    pub async fn find_service(&mut self, kind: Kind) -> Result<bool, ToolExit> {
        let service = match kind {
            _ if self.missing.contains_key(&kind) => return Ok(false),
            Kind::Schemas if self.registry.is_none() => Service::Registry,
            Kind::Connectors if self.worker.is_none() => Service::Connect,
            _ => return Ok(true),
        };
        let search =
            Search::start(service, Purpose::Apply, self.properties.clone(), Some(&self.admin.cluster));
        match search.await.finish() {
            Ok(found) if kind == Kind::Schemas => self.registry = Some(services::registry(&found.accept())?),
            Ok(found) => self.worker = Some(Worker::from_properties(&found.accept())?),
            Err(missing) => drop(self.missing.insert(kind, missing.describe(service))),
        }
        Ok(!self.missing.contains_key(&kind))
    }

    pub fn why_missing(&self, kind: Kind) -> &str {
        self.missing.get(&kind).map_or("", String::as_str)
    }

    fn registry(&self) -> Result<&Registry, ToolExit> {
        self.registry.as_ref().ok_or_else(|| ToolExit::error(self.why_missing(Kind::Schemas)))
    }

    fn worker(&self) -> Result<&Worker, ToolExit> {
        self.worker.as_ref().ok_or_else(|| ToolExit::error(self.why_missing(Kind::Connectors)))
    }

    /// Reads at least the wanted resources, or all of the kind that the files own.
    pub async fn read(&self, kind: Kind, wanted: &Resources, all: bool) -> Result<Resources, ToolExit> {
        let prefixes = &self.scope.prefixes;
        let found = match kind {
            Kind::Topics => {
                let all = all || self.scope.deletes_configs;
                topics::read(&self.admin, wanted, all, prefixes).await.map_err(Into::into)
            }
            Kind::Users => users::read(&self.admin).await.map_err(Into::into),
            Kind::Quotas => quotas::read(&self.admin).await.map_err(Into::into),
            Kind::Groups => groups::read(&self.admin, wanted, all, prefixes).await,
            Kind::Acls => acls::read(&self.admin, !wanted.is_empty()).await,
            Kind::Schemas => {
                self.registry().and_then(|registry| Ok(schemas::read(registry, wanted, all, prefixes)?))
            }
            Kind::Connectors => self.worker().and_then(|worker| connectors::read(worker, wanted, all)),
        };
        found.map_err(|stop| {
            ToolExit::error(format!("Cannot read the {}: {}", kind.key(), stop.into_message()))
        })
    }

    /// The changes in the order in which they are made.
    pub async fn plan(&mut self, lists: &Lists) -> Result<Vec<Change>, ToolExit> {
        let mut changes = Vec::new();
        for (&kind, wanted) in lists {
            let deletes = self.scope.deletes.contains(&kind);
            if wanted.is_empty() && !deletes {
                continue;
            }
            self.find_service(kind).await?;
            let mut existing = self.read(kind, wanted, deletes).await?;
            if kind == Kind::Users
                && connecting::security_protocol(&self.properties).starts_with("SASL")
                && !self.scope.only_creates
            {
                users::compare_passwords(&self.admin, wanted, &mut existing).await?;
            }
            changes.extend(plan::changes(wanted, &existing, &self.scope, &self.protection));
        }
        let caller = self.caller().map(Id::User);
        changes.sort_by_key(|change| {
            // Nobody gets more access in between, and the caller's password stays valid until the end.
            let allows = change.id.acl().is_some_and(|acl| acl.permission == AclPermission::Allow);
            let rank = 2 * change.id.kind() as i8 + i8::from(allows);
            let deletes = change.action == Action::Delete;
            (Some(&change.id) == caller.as_ref(), deletes, if deletes { -rank } else { rank })
        });
        Ok(changes)
    }

    /// Gives each change an error if the cluster would refuse it.
    pub async fn check(&self, changes: &mut [Change]) {
        acls::check_new(&self.admin, changes).await;
        let needs_alter = |change: &Change| {
            change.action != Action::Keep && matches!(change.id.kind(), Kind::Users | Kind::Acls)
        };
        let right =
            if changes.iter().any(needs_alter) { acls::check_right(&self.admin).await } else { Ok(()) };
        for index in 0..changes.len() {
            let (earlier, rest) = changes.split_at_mut(index);
            let change = &mut rest[0];
            if change.error.is_some() || change.action == Action::Keep {
                continue;
            }
            let mut outcome = self.check_alone(change, earlier).await;
            if needs_alter(change) {
                outcome = outcome.and(right.clone());
            }
            if let Err(stop) = outcome {
                change.fail(stop.into_message());
            }
        }
        for mut stage in self.stages(changes) {
            self.send(&mut stage, true).await;
        }
    }

    async fn check_alone(&self, change: &mut Change, earlier: &[Change]) -> Result<(), ToolExit> {
        match &change.id {
            Id::User(name) => users::check(name, change),
            Id::Quota(entity) if change.action == Action::Create => Ok(quotas::check_new(entity)?),
            Id::Acl(_) | Id::Quota(_) => Ok(()),
            _ if change.action == Action::Delete => Ok(()),
            Id::Group(_) => groups::check(&self.admin, change).await,
            Id::Topic(name) => topics::check(name, change),
            Id::Schema(subject) => schemas::check(self.registry()?, subject, change, earlier),
            Id::Connector(name) => {
                change.secrets.extend(connectors::secrets(self.worker()?, &change.new));
                connectors::check(self.worker()?, name, change)
            }
        }
    }

    /// Makes the changes that have no error. It stops after a stage with a failure, because a deletion may rely on an
    /// earlier change.
    pub async fn write(&self, changes: &mut [Change]) {
        for mut stage in self.stages(changes) {
            self.send(&mut stage, false).await;
            for change in &mut stage {
                change.is_done = change.error.is_none();
            }
            if stage.iter().any(|change| !change.is_done) {
                return;
            }
        }
    }

    /// Groups the changes that are due into those that can be sent together.
    fn stages<'a>(&self, changes: &'a mut [Change]) -> Vec<Vec<&'a mut Change>> {
        let caller = self.caller().map(Id::User);
        let key = |change: &Change| {
            (change.id.kind(), change.action == Action::Delete, Some(&change.id) == caller.as_ref())
        };
        let mut stages: Vec<Vec<&mut Change>> = Vec::new();
        for change in
            changes.iter_mut().filter(|change| change.action != Action::Keep && change.error.is_none())
        {
            let size_max = match change.id.kind() {
                // Their APIs take no lists.
                Kind::Schemas | Kind::Connectors => 1,
                // They must go together: with allow.everyone.if.no.acl.found, the first ACL locks all others out.
                Kind::Acls => ACLS_PER_REQUEST,
                _ => usize::MAX,
            };
            match stages.last_mut() {
                Some(stage) if stage.len() < size_max && key(stage[0]) == key(change) => stage.push(change),
                _ => stages.push(vec![change]),
            }
        }
        stages
    }

    /// Gives each change of a stage its error.
    async fn send(&self, stage: &mut [&mut Change], validate_only: bool) {
        match stage[0].id.kind() {
            Kind::Topics => topics::write(&self.admin, stage, validate_only).await,
            Kind::Quotas => quotas::write(&self.admin, stage, validate_only).await,
            Kind::Groups => groups::write(&self.admin, stage, validate_only).await,
            // The other requests cannot be validated.
            _ if validate_only => {}
            _ => {
                if let Err(stop) = self.write_stage(stage).await {
                    for change in stage {
                        change.fail(stop.clone().into_message());
                    }
                }
            }
        }
    }

    async fn write_stage(&self, stage: &mut [&mut Change]) -> Result<(), ToolExit> {
        let change = &*stage[0];
        let acls = Vec::from_iter(stage.iter().filter_map(|change| change.id.acl().cloned()));
        match &change.id {
            Id::Acl(_) if change.action == Action::Create => self.admin.create_acls(&acls).await?,
            Id::Acl(_) => {
                self.admin.delete_acls(&Vec::from_iter(acls.into_iter().map(AclFilter::from))).await?;
            }
            Id::Schema(subject) => schemas::write(self.registry()?, subject, change)?,
            Id::Connector(name) => connectors::write(self.worker()?, name, change)?,
            _ => users::write(&self.admin, stage).await?,
        }
        Ok(())
    }

    /// Reads the changed kinds until they match the file.
    pub async fn confirm(&self, lists: &Lists, changes: &[Change]) -> Result<(), ToolExit> {
        for (&kind, wanted) in lists {
            if !changes.iter().any(|change| change.id.kind() == kind && change.is_difference()) {
                continue;
            }
            let deadline = Instant::now() + CONFIRM_TIMEOUT;
            for attempt in 0.. {
                match self.compare(kind, wanted).await {
                    Ok(()) => break,
                    Err(stop) if Instant::now() >= deadline => return Err(stop),
                    Err(_) => tokio::time::sleep(self.admin.cluster.config().backoff(attempt)).await,
                }
            }
        }
        Ok(())
    }

    async fn compare(&self, kind: Kind, wanted: &Resources) -> Result<(), ToolExit> {
        let existing = self.read(kind, wanted, self.scope.deletes.contains(&kind)).await?;
        let changes = plan::changes(wanted, &existing, &self.scope, &self.protection);
        let Some(Change { id, error, .. }) = changes.into_iter().find(Change::is_difference) else {
            return Ok(());
        };
        let reason = error.unwrap_or_else(|| "--dry-run shows the difference".to_owned());
        Err(ToolExit::error(format!("The changes were accepted, but {id} does not match the file: {reason}")))
    }
}

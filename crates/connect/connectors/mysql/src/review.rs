//! Looks for settings and tables with which changes never reach the binlog, and keeps the status's warnings about them
//! up to date. A validation reports the same about the server.

use std::collections::BTreeMap;
use std::time::Duration;

use connect_api::{Loss, Result};
use connect_cdc::{Consent, Stored, TableId, is_refusal, listing};
use connect_db_connections::mysql::SslMode;
use tokio::time::Instant;

use crate::catalog::Catalog;
use crate::gtids::Gtids;
use crate::server::{Facts, Server};
use crate::settings::SourceSettings;
use crate::{continuity, privileges};

/// A server can become a replica at any time.
const INTERVAL: Duration = Duration::from_secs(60);
/// One review covers a burst of DDL.
const DELAY_AFTER_DDL: Duration = Duration::from_secs(1);
const VARIABLES: &str = "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('log_replica_updates', 'log_slave_updates', \
                         'wsrep_on', 'have_ssl')";

/// The key of a warning, and its text if it applies.
pub type Finding = (&'static str, Option<String>);

#[derive(Default)]
pub struct Review {
    /// `None` is now.
    due: Option<Instant>,
    /// The transactions before the offset, while the server lacks some.
    lacked: Option<Gtids>,
    /// A later grant does not bring the missed rows, and each check leaves a denial in the audit log.
    has_checked_privileges: bool,
}

impl Review {
    pub fn on_connect(&mut self, lacked: Option<Gtids>) {
        self.due = None;
        self.lacked = lacked;
    }

    pub fn on_ddl(&mut self) {
        self.due = self.due.min(Some(Instant::now() + DELAY_AFTER_DDL));
    }

    /// A review that fails does not hold up the changes. The only error is a refusal.
    pub async fn run_if_due(
        &mut self,
        server: &mut Server,
        settings: &SourceSettings,
        facts: &Facts,
        catalog: &Catalog,
    ) -> Result<()> {
        if self.due.is_some_and(|due| Instant::now() < due) {
            return Ok(());
        }
        // The server may have closed the idle connection. The second attempt has a new one.
        for _ in 0..2 {
            match self.run(server, settings, facts, catalog).await {
                Ok(()) => break,
                Err(error) if is_refusal(&error) => return Err(error),
                Err(error) => tracing::debug!("cannot review the server's settings: {error}"),
            }
        }
        self.due = Some(Instant::now() + INTERVAL);
        Ok(())
    }

    async fn run(
        &mut self,
        server: &mut Server,
        settings: &SourceSettings,
        facts: &Facts,
        catalog: &Catalog,
    ) -> Result<()> {
        // This needs no query, so no failure of the server lets a leak pass.
        let columns = catalog
            .tables()
            .map(|table| (&table.id, table.columns.iter().map(|column| column.name.as_str()).collect()));
        settings.shared.set_warning("column patterns", settings.shared.unmatched_columns(columns)?);
        let tables: Vec<TableId> = catalog.tables().map(|table| table.id.clone()).collect();
        for (key, message) in findings(server, settings, facts, &tables).await? {
            settings.shared.set_warning(key, message);
        }
        if let Some(note) = ignored_parameters(settings) {
            settings.shared.health().note(note);
        }
        if !self.has_checked_privileges {
            let warning = privileges::hidden_tables(server, &settings.shared, &tables).await?;
            settings.shared.set_warning("hidden tables", warning);
            self.has_checked_privileges = true;
        }
        let lacking = match &self.lacked {
            Some(read) => continuity::lacking(server, facts, read).await?,
            None => None,
        };
        settings.shared.set_warning("lacking transactions", lacking);
        Ok(())
    }
}

/// What is wrong with the server and the filters. `tables` are all tables, captured or not.
pub async fn findings(
    server: &mut Server,
    settings: &SourceSettings,
    facts: &Facts,
    tables: &[TableId],
) -> Result<Vec<Finding>> {
    let variables = server.pairs(VARIABLES).await?;
    let mut findings = vec![
        ("filters", settings.shared.unmatched_filters(tables)),
        ("shared topics", settings.shared.shared_topics(tables)),
        ("encryption", dropped_tls(server, settings, &variables).await?),
    ];
    if streams(settings) {
        findings.push(("replica", unlogged_replication(server, facts, &variables).await?));
        findings.push(("binlog filter", filtered_databases(server, settings, facts, tables).await?));
    }
    Ok(findings)
}

pub fn streams(settings: &SourceSettings) -> bool {
    settings.shared.snapshot.plan(Stored::Nothing).is_ok_and(|plan| plan.stream)
}

fn is(variables: &BTreeMap<String, String>, name: &str, value: &str) -> bool {
    variables.get(name).is_some_and(|own| own == value)
}

pub fn ignored_parameters(settings: &SourceSettings) -> Option<String> {
    let names = &settings.options.ignored;
    (!names.is_empty())
        .then(|| format!("These keys after database. or driver. have no effect: {}", listing(names)))
}

async fn dropped_tls(
    server: &mut Server,
    settings: &SourceSettings,
    variables: &BTreeMap<String, String>,
) -> Result<Option<String>> {
    if settings.options.ssl_mode != SslMode::Preferred || !is(variables, "have_ssl", "YES") {
        return Ok(None);
    }
    let status = server.pairs("SHOW SESSION STATUS LIKE 'Ssl_cipher'").await?;
    let message = "The connections are not encrypted, because the server offers neither TLS 1.3 nor TLS 1.2 with an ECDHE \
                   cipher. Upgrade the server, or accept this with database.ssl.mode=disabled";
    Ok(is(&status, "Ssl_cipher", "").then(|| message.to_owned()))
}

async fn unlogged_replication(
    server: &mut Server,
    facts: &Facts,
    variables: &BTreeMap<String, String>,
) -> Result<Option<String>> {
    let names = ["log_replica_updates", "log_slave_updates"];
    let Some(name) = names.into_iter().find(|name| is(variables, name, "OFF")) else { return Ok(None) };
    if !is(variables, "wsrep_on", "ON") && !server.is_replica(facts).await? {
        return Ok(None);
    }
    Ok(Some(format!(
        "The server is a replica with {name}=OFF, so the changes that it replicates are not in its binlog and get no \
         records. Turn that variable on or connect to the primary, and take a new snapshot"
    )))
}

async fn filtered_databases(
    server: &mut Server,
    settings: &SourceSettings,
    facts: &Facts,
    tables: &[TableId],
) -> Result<Option<String>> {
    let [_, _, only, ignored] = server.row(facts.status_query).await?;
    let has = |list: &str, name: &str| {
        list.split(',')
            .any(|item| item == name || facts.ignores_case && item.to_lowercase() == name.to_lowercase())
    };
    let is_logged = |name: &str| if only.is_empty() { !has(&ignored, name) } else { has(&only, name) };
    let shared = &settings.shared;
    let unlogged: Vec<&TableId> =
        tables.iter().filter(|id| !is_logged(&id.namespace) && shared.captures(id)).collect();
    if unlogged.is_empty() || shared.accepts(Loss::MissingRows) {
        return Ok(None);
    }
    let mut databases: Vec<&str> = unlogged.iter().map(|id| id.namespace.as_str()).collect();
    databases.dedup();
    let option = if only.is_empty() { "binlog-ignore-db" } else { "binlog-do-db" };
    let what = format!(
        "The server's option {option} keeps the changes of {} out of the binlog, so they get no records",
        listing(&databases)
    );
    // Without a list that names the tables, the server's option may be the user's filter.
    if unlogged.iter().any(|id| shared.names_table(id) || shared.names_namespace(&id.namespace)) {
        let keep = "change that option, restart the server, and take a new snapshot";
        shared.check(Consent::Listed(Loss::MissingRows), &what, keep)?;
    }
    Ok(Some(format!("{what}. Change that option, restart the server, and take a new snapshot")))
}

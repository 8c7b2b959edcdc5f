//! A table of an engine without transactions is read as it is at that moment, so the binlog may repeat what the
//! snapshot has seen. With a key, the repeated changes lead to the same rows. Without one, a target gets rows twice.

use std::collections::BTreeSet;

use connect_api::Result;
use connect_cdc::{Consent, Settings, TableId};

use crate::position::Position;
use crate::server::Server;

const LOCKING: Consent = Consent::Setting("snapshot.locking.mode=minimal");

/// The part of the binlog that was written while a snapshot read such tables without a key.
pub struct Overlap {
    tables: BTreeSet<TableId>,
    pub end: Position,
}

impl Overlap {
    /// `keyless` are the snapshot's tables without a key.
    pub async fn find(
        server: &mut Server,
        settings: &Settings,
        mut keyless: BTreeSet<TableId>,
    ) -> Result<Option<Overlap>> {
        if keyless.is_empty() || settings.has_consent(LOCKING) {
            return Ok(None);
        }
        let sql = "SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.TABLES \
                   WHERE ENGINE IN ('MyISAM', 'Aria', 'MEMORY', 'CSV', 'ARCHIVE', 'MRG_MyISAM')";
        let rows = server.rows(sql).await?;
        let others: BTreeSet<TableId> =
            rows.into_iter().map(|[namespace, name]| TableId { namespace, name }).collect();
        keyless.retain(|id| others.contains(id));
        Ok((!keyless.is_empty()).then(|| Overlap { tables: keyless, end: Position::default() }))
    }

    /// Refuses a change of the table in the transaction that follows `position`.
    pub fn check(&self, settings: &Settings, id: &TableId, position: &Position) -> Result<()> {
        if !self.tables.contains(id) || position.has_reached(&self.end) {
            return Ok(());
        }
        settings.check(
            LOCKING,
            format_args!(
                "{id} has changed during the snapshot, and has neither transactions nor a key, so its topic may get rows twice"
            ),
            "delete the offsets, and take a new snapshot into an empty target with snapshot.locking.mode=extended",
        )
    }
}

#[test]
fn only_a_change_during_the_snapshot_is_refused() {
    use connect_cdc::{Family, config_def};

    let config = config_def(Family::MySql).parse(&crate::tests::required_keys()).unwrap();
    let settings = Settings::new(&config, Family::MySql).unwrap();
    let at = |pos| Position { file: "b.1".into(), pos, ..Position::default() };
    let overlap = Overlap { tables: [TableId::new("d", "log")].into(), end: at(9) };
    let is_refused = |name, pos| overlap.check(&settings, &TableId::new("d", name), &at(pos)).is_err();
    assert!(is_refused("log", 8) && !is_refused("log", 9) && !is_refused("other", 8));
}

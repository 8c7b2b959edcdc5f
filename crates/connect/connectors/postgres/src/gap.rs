//! Whether the server and its slot still have all changes after a position, and what the user can do if not.

use connect_api::Error;
use connect_db_connections::postgres::Lsn;

use crate::position::{Position, Progress};
use crate::setup::Setup;
use crate::slot::Slot;
use crate::timeline::Server;

const TRUST_SLOT: &str = "set offset.mismatch.strategy=trust_slot";

/// Moves the position to the server's timeline. The error says why the slot cannot go on from it.
pub fn check(
    setup: &Setup,
    server: &Server,
    slot: Option<&Slot>,
    position: &mut Position,
) -> Result<(), Error> {
    let name = &setup.slot;
    let create =
        format!("run SELECT pg_create_logical_replication_slot('{name}', 'pgoutput') and {TRUST_SLOT}");
    let divergence = server.divergence(position);
    // The log grows past the offset, and then only the timeline can show the gap. A standby may just be behind.
    let may_catch_up = server.is_standby && position.timeline.is_some();
    let lasting = |error: Error| if may_catch_up { error } else { error.permanent() };
    let commit = position.commit;
    if divergence.is_none() && commit > server.log_end {
        let reason = format!(
            "The offset {commit} is beyond the end of the log, {}. The server was restored or replaced.",
            server.log_end
        );
        return Err(lasting(gap(&reason, "delete the connector's offsets and set snapshot.mode=no_data")));
    }
    match (slot, divergence) {
        // No restart can get past this by mistake, and a cluster manager may bring the slot back.
        (None, _) => {
            let reason = format!(
                "The replication slot {name} does not exist. It was dropped, or lost in a failover or an upgrade."
            );
            return Err(gap(&reason, &create));
        }
        (Some(Slot { invalidation: Some(cause), .. }), _) => {
            let reason = format!(
                "PostgreSQL has invalidated the replication slot {name} ({cause}). Check max_slot_wal_keep_size."
            );
            return Err(gap(&reason, &format!("drop the slot, {create}")).permanent());
        }
        (Some(_), Some(reason)) if !setup.trusts_slot() => return Err(lasting(gap(&reason, TRUST_SLOT))),
        (Some(slot), Some(reason)) => {
            let message = format!("{reason} The task continues from the slot, at {}.", slot.confirmed);
            setup.health.report_gap("gap", message);
            position.commit = slot.confirmed;
            position.partial = None;
            position.snapshot = position.snapshot.as_ref().map(|_| Progress::new(slot.confirmed));
        }
        (Some(slot), None)
            if commit != Lsn(0) && slot.confirmed > commit && was_moved_by_driver(setup, position) =>
        {
            position.commit = slot.confirmed;
        }
        (Some(slot), None) if commit != Lsn(0) && slot.confirmed > commit => {
            let reason = format!(
                "The replication slot {name} is at {}, ahead of the offset {commit}. It was created again, or \
                 another client has read it.",
                slot.confirmed
            );
            if !setup.trusts_slot() {
                return Err(gap(&reason, TRUST_SLOT).permanent());
            }
            setup.health.report_gap("gap", format_args!("{reason} The task continues from the slot."));
        }
        (Some(_), None) => {}
    }
    position.timeline = Some(server.timeline);
    Ok(())
}

/// In this mode, Debezium's driver moves the slot past the log that has no captured changes, and stores no offset for that.
fn was_moved_by_driver(setup: &Setup, position: &Position) -> bool {
    let is_of_debezium = position.timeline.is_none() && position.snapshot.is_none();
    is_of_debezium && setup.trusts_slot() && setup.choice("lsn.flush.mode") == "connector_and_driver"
}

fn gap(reason: &str, way_on: &str) -> Error {
    Error::failed(format_args!(
        "{reason} Changes may be missing. To read all tables again, set snapshot.mode=when_needed and restart the \
         task. To continue without the missing changes, {way_on}."
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fuzz::setup;
    use crate::timeline::{Timeline, forks};

    /// The server is the system 7 on the timeline 4, its log ends at 0x900, and its slot is at 0x100.
    fn check_offset(strategy: &str, known: Option<(u64, u32)>, commit: u64) -> Result<Position, Error> {
        let server = Server {
            timeline: Timeline { system_id: 7, number: 4 },
            log_end: Lsn(0x900),
            is_standby: false,
            forks: Some(forks(
                "1\t0/200\tno recovery target specified\n\n3\t0/500\tat restore point \"x\"\n",
            )),
        };
        let slot = Slot { confirmed: Lsn(0x100), ..Slot::default() };
        let timeline = known.map(|(system_id, number)| Timeline { system_id, number });
        let mut position = Position { commit: Lsn(commit), timeline, ..Position::default() };
        check(&setup(&[("offset.mismatch.strategy", strategy)]), &server, Some(&slot), &mut position)?;
        assert_eq!(position.timeline, Some(server.timeline));
        Ok(position)
    }

    #[test]
    fn an_offset_must_be_in_the_history_of_the_server() {
        for (known, commit) in
            [(None, 0x800), (Some((7, 4)), 0x900), (Some((7, 1)), 0x200), (Some((7, 3)), 0x400)]
        {
            assert_eq!(check_offset("no_validation", known, commit).unwrap().commit, Lsn(commit));
        }
        let refused = [
            (None, 0x901, "beyond the end"),
            (Some((7, 4)), 0x901, "beyond the end"),
            (Some((7, 4)), 0x50, "ahead of the offset"),
            (Some((7, 1)), 0x201, "left at 0/200"),
            (Some((7, 2)), 0x150, "not in the history"),
            (Some((7, 5)), 0x150, "not in the history"),
            (Some((8, 4)), 0x150, "system 8"),
        ];
        for (known, commit, words) in refused {
            let error = check_offset("no_validation", known, commit).unwrap_err();
            assert!(error.is_permanent() && error.message().contains(words), "{error}");
        }
    }

    #[test]
    fn a_slot_that_the_driver_of_debezium_has_moved_is_no_gap() {
        let timeline = Timeline { system_id: 7, number: 4 };
        let server = Server { timeline, log_end: Lsn(0x900), is_standby: false, forks: None };
        let slot = Slot { confirmed: Lsn(0x100), ..Slot::default() };
        for (mode, timeline, gaps) in [
            ("connector_and_driver", None, 0),
            ("connector_and_driver", Some(timeline), 1),
            ("manual", None, 1),
        ] {
            let setup = setup(&[("lsn.flush.mode", mode)]);
            let mut position = Position { commit: Lsn(0x50), timeline, ..Position::default() };
            check(&setup, &server, Some(&slot), &mut position).unwrap();
            assert_eq!(setup.health.warnings().len(), gaps, "{mode} {timeline:?}");
        }
    }

    #[test]
    fn a_trusted_slot_replaces_an_offset_of_another_history() {
        for known in [(7, 1), (8, 4)] {
            assert_eq!(check_offset("trust_slot", Some(known), 0x1000).unwrap().commit, Lsn(0x100));
        }
    }
}

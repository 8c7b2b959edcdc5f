//! Which history of the log a server has. A position in the log means nothing without it: after a failover, the new
//! primary writes other changes at the positions that only the old one had reached.

use connect_api::Result;
use connect_db_connections::postgres::{Connection, Lsn};

use crate::database::{connect, one_row};
use crate::position::Position;
use crate::setup::Setup;

/// One history of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeline {
    /// `initdb` chooses it, and standbys and backups keep it.
    pub system_id: u64,
    /// It grows with each promotion and each recovery from an archive.
    pub number: u32,
}

pub struct Server {
    pub timeline: Timeline,
    pub log_end: Lsn,
    pub is_standby: bool,
    /// The earlier timelines, each with the position where the server's history left it. `None` if they are not known.
    pub forks: Option<Vec<(u32, Lsn)>>,
}

impl Server {
    /// Asks on a connection for replication. It does not read the forks.
    pub async fn identify(connection: &mut Connection) -> Result<Server> {
        let is_standby = one_row(connection, "SELECT pg_is_in_recovery()").await?.text(0) == Some("t");
        let row = one_row(connection, "IDENTIFY_SYSTEM").await?;
        let timeline = Timeline { system_id: row.parse(0)?, number: row.parse(1)? };
        Ok(Server { timeline, log_end: row.parse(2)?, is_standby, forks: None })
    }

    /// Asks on a new connection for all that a position on the `known` timeline must be checked against.
    pub async fn ask(setup: &Setup, known: Option<Timeline>) -> Result<Server> {
        let mut connection = connect(setup, true).await?;
        let mut server = Server::identify(&mut connection).await?;
        let Timeline { system_id, number } = server.timeline;
        if known.is_some_and(|known| known.system_id == system_id && known.number < number) {
            match one_row(&mut connection, &format!("TIMELINE_HISTORY {number}")).await {
                Ok(row) => server.forks = Some(forks(&String::from_utf8_lossy(&row.bytes(1).unwrap_or_default()))),
                Err(error) if error.is_retriable() => return Err(error),
                // A managed server may keep its history files to itself.
                Err(error) => setup.health.report_incident(
                    "timeline",
                    format_args!(
                        "The server is now on the timeline {number}, and does not tell where that began: {error}. \
                         If the failover has lost transactions, changes are missing. Take a new snapshot."
                    ),
                ),
            }
        }
        connection.close().await;
        Ok(server)
    }

    /// Why the position does not belong to this server's history. `None` if it does, or if that cannot be told.
    pub fn divergence(&self, position: &Position) -> Option<String> {
        let known = position.timeline?;
        let current = self.timeline;
        if known.system_id != current.system_id {
            return Some(format!(
                "The offset belongs to the database system {}, but the server is the system {}. It was replaced or \
                 upgraded.",
                known.system_id, current.system_id
            ));
        }
        if known.number == current.number {
            return None;
        }
        let earlier = if known.number < current.number { self.forks.as_deref()? } else { &[] };
        let reached = position.reached();
        match earlier.iter().find(|(number, _)| *number == known.number) {
            Some((_, fork)) if reached <= *fork => None,
            Some((_, fork)) => Some(format!(
                "The offset {reached} is on the timeline {}, which the server left at {fork} in a failover or a \
                 restore. The topics may have changes that the database has lost. synchronized_standby_slots \
                 prevents that in a failover.",
                known.number
            )),
            None => Some(format!(
                "The offset is on the timeline {}, which is not in the history of the server's timeline {}. The \
                 server is a former primary, or was restored.",
                known.number, current.number
            )),
        }
    }
}

/// Reads a history file. Each line has a timeline, the position where it ended, and a reason.
pub fn forks(history: &str) -> Vec<(u32, Lsn)> {
    let fork = |line: &str| {
        let mut words = line.split_whitespace();
        Some((words.next()?.parse().ok()?, words.next()?.parse().ok()?))
    };
    history.lines().filter_map(fork).collect()
}

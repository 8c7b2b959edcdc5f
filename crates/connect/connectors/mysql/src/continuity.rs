//! Checks that a server's binlog is still the one that the offset was read from.
//!
//! A restored server uses file names, positions and GTIDs a second time. It refuses an offset only while that lies beyond
//! its end, and afterwards skips the new transactions before it. But a server never appends to a file after a restart. So
//! the offset's file is missing, shorter or newer for good, however much the server has written since.

use connect_api::Result;

use crate::binlog::{Opened, Stream};
use crate::gtids::Gtids;
use crate::position::{FileId, Position};
use crate::server::{Facts, Server};
use crate::settings::SourceSettings;

/// What the server has under the name of the position's file.
#[derive(Debug)]
pub enum Found {
    File {
        id: FileId,
        size: u64,
    },
    /// The server's files end before this name.
    NotYetWritten,
    /// The server lacks the file, and its newest one has another base name.
    Renamed,
    /// The file is purged, or the server does not tell.
    Unknown,
}

impl Found {
    pub async fn ask(
        server: &mut Server,
        settings: &SourceSettings,
        facts: &Facts,
        file: &str,
    ) -> Result<Found> {
        let files = match server.rows::<2>("SHOW BINARY LOGS").await {
            Ok(files) => files,
            Err(error) if error.is_retriable() => return Err(error),
            Err(error) => {
                let message =
                    format!("The connector cannot tell if the server is restored from a backup: {error}");
                settings.shared.warn("binlog files", message);
                return Ok(Found::Unknown);
            }
        };
        let Some([_, size]) = files.iter().find(|[name, _]| name == file) else {
            return Ok(files.last().map_or(Found::Unknown, |[newest, _]| Found::missing(file, newest)));
        };
        let start = Position { file: file.to_owned(), pos: 4, ..Position::default() };
        let Opened::Stream(stream) = Stream::open(settings, facts.is_mariadb, &start, false).await? else {
            return Ok(Found::Unknown);
        };
        let (Some(created_s), Ok(size)) = (stream.file_created_s(), size.parse()) else {
            return Ok(Found::Unknown);
        };
        Ok(Found::File {
            id: FileId { name: file.to_owned(), created_s, server: facts.identity.clone() },
            size,
        })
    }

    /// The server lacks `file`, and its last one is `newest`.
    fn missing(file: &str, newest: &str) -> Found {
        fn parts(name: &str) -> Option<(&str, u64)> {
            let (base, number) = name.rsplit_once('.')?;
            Some((base, number.parse().ok()?))
        }
        match parts(file).zip(parts(newest)) {
            Some(((base, _), (newest_base, _))) if base != newest_base => Found::Renamed,
            Some(((_, number), (_, newest_number))) if number > newest_number => Found::NotYetWritten,
            _ => Found::Unknown,
        }
    }

    /// A warning if a restore would have gone unnoticed. It is no conflict, since a user may just rename the binlog.
    pub fn doubt(&self, position: &Position, by_gtids: bool, facts: &Facts) -> Option<String> {
        binding_file(position, by_gtids, &facts.identity, facts.server_id)?;
        matches!(self, Found::Renamed).then(|| {
            format!(
                "The server's binlog has another base name than the offset's file {}, so the connector cannot tell if \
                 the server is restored from a backup. If it is, changes are missing: take a new snapshot",
                position.file
            )
        })
    }

    /// Why the binlog does not continue at the position. `identity` and `server_id` are the server's.
    pub fn conflict(
        &self,
        position: &Position,
        by_gtids: bool,
        identity: &str,
        server_id: Option<u32>,
    ) -> Option<String> {
        let known = binding_file(position, by_gtids, identity, server_id)?;
        let file = &position.file;
        match self {
            Found::File { id, .. } if id.created_s != known.created_s => {
                Some(format!("its {file} is another file than the one that the connector has read"))
            }
            Found::File { size, .. } if *size < position.pos => {
                Some(format!("its {file} has only {size} bytes"))
            }
            Found::NotYetWritten => Some(format!("its binlog ends before {file}")),
            Found::File { .. } | Found::Renamed | Found::Unknown => None,
        }
    }
}

/// The position's file, if the position holds only on a server that still has it.
fn binding_file<'a>(
    position: &'a Position,
    by_gtids: bool,
    identity: &str,
    server_id: Option<u32>,
) -> Option<&'a FileId> {
    let known = position.known_file()?;
    // GTIDs hold on other servers, and a restored replica fetches the same transactions again.
    let is_replicated = server_id.is_none_or(|id| ![0, id].contains(&position.server_id));
    if by_gtids && (known.server != identity || is_replicated) { None } else { Some(known) }
}

async fn executed(server: &mut Server, facts: &Facts) -> Result<Gtids> {
    let variable = if facts.is_mariadb { "gtid_binlog_pos" } else { "gtid_executed" };
    let [executed] = server.row(&format!("SELECT @@global.{variable}")).await?;
    Gtids::parse(&executed)
}

/// Whether a MariaDB that lacks some of these transactions may yet replicate them. Waiting for that is safe: MariaDB
/// accepts a GTID only with the id of its origin, so transactions that the server writes itself cannot pass for them.
pub async fn may_catch_up(server: &mut Server, facts: &Facts, read: &Gtids) -> Result<bool> {
    let (true, Some(id)) = (facts.is_mariadb, facts.server_id) else { return Ok(false) };
    Ok(!executed(server, facts).await?.lacks_last_of(id, read) && server.is_replica(facts).await?)
}

/// A warning if the server has not executed all of these transactions.
pub async fn lacking(server: &mut Server, facts: &Facts, read: &Gtids) -> Result<Option<String>> {
    let executed = executed(server, facts).await?;
    if executed.contains(read) {
        return Ok(None);
    }
    Ok(Some(format!(
        "The server lacks transactions that the connector has read: it has '{executed}' of '{read}'. Unless it is a \
         replica that catches up, the topics hold changes that the tables lack. Take a new snapshot"
    )))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::tests::position;

    #[test]
    fn a_file_that_is_missing_shorter_or_newer_is_a_conflict() {
        let file = |created_s, size| Found::File {
            id: FileId { name: "b.7".into(), created_s, server: "u".into() },
            size,
        };
        // What the server has, whether GTIDs are used, the server, the origin of the last transaction, and the outcome.
        for (found, by_gtids, identity, origin, is_conflict) in [
            (file(50, 900), true, "u", 1, false),
            (file(50, 899), true, "u", 1, true),
            (file(51, 5000), true, "u", 1, true),
            (Found::NotYetWritten, true, "u", 0, true),
            (Found::Unknown, true, "u", 1, false),
            (file(51, 5000), true, "other", 1, false),
            (file(51, 5000), true, "u", 2, false),
            (file(51, 5000), false, "other", 2, true),
        ] {
            let at = position(json!({"file": "b.7", "pos": 900, "file_id": "u/50/b.7", "server_id": origin}));
            assert_eq!(Position::from_json(&at.to_json()).unwrap(), at);
            assert_eq!(
                found.conflict(&at, by_gtids, identity, Some(1)).is_some(),
                is_conflict,
                "{found:?} {identity} {origin}"
            );
        }
        let edited = position(json!({"file": "b.6", "pos": 900, "file_id": "u/50/b.7"}));
        assert_eq!(file(40, 5000).conflict(&edited, false, "u", Some(1)), None);
        let at = position(json!({"file": "b.7", "pos": 900, "file_id": "u/50/b.7", "server_id": 1}));
        assert_eq!(file(51, 5000).conflict(&at, true, "u", None), None, "another node of Galera");
    }

    #[test]
    fn the_newest_file_tells_why_a_file_is_missing() {
        assert!(matches!(Found::missing("b.1000000", "b.999999"), Found::NotYetWritten));
        assert!(matches!(Found::missing("b.1", "b.2"), Found::Unknown));
        assert!(matches!(Found::missing("a.2", "b.1"), Found::Renamed));
    }

    #[test]
    fn a_server_cannot_fetch_its_own_transactions_again() {
        let read = Gtids::parse("0-1-9,1-2-5").unwrap();
        let lacks_own = |executed| Gtids::parse(executed).unwrap().lacks_last_of(2, &read);
        assert_eq!(["0-1-3,1-2-5", "0-1-9,1-2-4", "0-1-3"].map(lacks_own), [false, true, true]);
    }
}

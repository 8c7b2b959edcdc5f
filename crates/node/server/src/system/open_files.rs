//! Divides up the process's open-file limit. Part of it is reserved for the metadata log, checkpoints, connections to
//! other nodes and files that are being sent. The shards share the rest for their connections and logs.

use rustix::process::{Resource, getrlimit, setrlimit};

/// The number of files that a replica keeps open: the newest segment of its log, and that segment's two indexes.
const FILES_PER_REPLICA: usize = 3;

/// Raises this process's soft limit on open files to its hard limit.
pub fn raise() {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    if let Err(error) = setrlimit(Resource::Nofile, limit) {
        tracing::debug!("cannot raise the limit of open files: {error}");
    }
}

pub fn limit() -> usize {
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    usize::try_from(files).unwrap_or(usize::MAX)
}

/// The number of connections and log files that one shard may have open in total.
pub fn share(limit: usize, shards: u16) -> usize {
    let reserve = (limit / 16).saturating_add(128).min(limit / 2);
    (limit - reserve) / usize::from(shards.max(1))
}

/// The descriptors that only other nodes and administrative commands may use.
pub fn spare_for_nodes(limit: usize) -> usize {
    limit / 16 + (limit / 8).min(128)
}

/// The number of connections at which clients are refused. The logs keep an eighth of what the shards share.
pub fn connections_max(limit: usize) -> usize {
    let shared = share(limit, 1);
    shared - shared / 8 - spare_for_nodes(limit)
}

/// Lowers the connection limit of an HTTP service in the node's process, so that it fits into the reserve.
pub fn http_connections_max(wanted: usize) -> usize {
    wanted.min((limit() / 32).max(32))
}

/// Returns a warning if the files of the node's replicas cannot all be open at the same time.
pub fn warning(limit: usize, shards: u16, replicas: usize) -> Option<String> {
    let files = share(limit, shards).saturating_mul(usize::from(shards.max(1)));
    let needed = replicas.saturating_mul(FILES_PER_REPLICA);
    if needed <= files {
        return None;
    }
    // The suggested limit must cover the reserved file descriptors in addition to the replicas' files.
    let enough = needed.saturating_add(needed / 8).next_power_of_two().max(1 << 16);
    Some(format!(
        "this node has {replicas} replicas with {needed} files in use, but only {files} can be open at the same time, \
         because the limit of open files is {limit}. If more replicas are in use, files are closed and reopened all the time. To \
         raise the limit, run `ulimit -Hn {enough}` in the shell that starts the node, or set LimitNOFILE={enough} in \
         its systemd unit"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_share_the_limit() {
        for (limit, shards, expected) in
            [(4096, 2, 1856), (20_000, 2, 9311), (1_000_000, 4, 234_343), (100, 3, 16), (4096, 0, 3712)]
        {
            assert_eq!(share(limit, shards), expected, "{limit} {shards}");
        }
    }

    #[test]
    fn clients_leave_descriptors_for_logs_and_nodes() {
        for (limit, expected) in [(0, 0), (256, 64), (1024, 536), (20_000, 14_917), (524_288, 397_072)] {
            assert_eq!(connections_max(limit), expected, "{limit}");
        }
    }

    #[test]
    fn a_warning_about_a_low_limit_says_how_to_raise_it() {
        assert_eq!(warning(1_000_000, 4, 100_000), None);
        assert!(
            warning(20_000, 2, 6_300).is_some(),
            "their 18,900 files are more than the shards may have open"
        );
        assert_eq!(warning(20_000, 2, 6_200), None);
        assert!(warning(65_536, 2, 21_000).unwrap().contains("LimitNOFILE=131072"));
        let text = warning(20_000, 2, 100_000).unwrap();
        assert!(text.contains("ulimit -Hn 524288") && text.contains("LimitNOFILE=524288"), "{text}");
    }
}

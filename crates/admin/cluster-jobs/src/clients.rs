//! The clients of all brokers, as the command line and the console list them.

use std::collections::BTreeMap;

use client::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use client::protocol::extensions::{clients, status};
use client::{Error, ErrorCode};
use client_activity::{Activity, Client, Table, Tally};
pub use client_activity::{Grouping, MEASURES, WINDOW_MINUTES};
use serde::Serialize;
use utoipa::ToSchema;

/// Why a broker that the controller has fenced is not asked.
pub const OFFLINE: &str = "it is down or fenced";

/// One client, or several if a name has a `*`. Except for `connections`, the figures are those of the last minutes.
#[derive(Serialize, ToSchema)]
pub struct ClientRow {
    /// After a failed login, the user that the client claimed to be. Like the other names, it is empty if it is unknown.
    pub user: String,
    pub client_id: String,
    pub software: String,
    pub address: String,
    /// The connections that are open now.
    pub connections: u64,
    pub new_connections: u64,
    pub requests: u64,
    pub top_request: Option<String>,
    pub bytes_in: u64,
    pub bytes_out: u64,
    pub producer_ids: u64,
    pub throttled_ms: u64,
    pub failed_logins: u64,
    pub errors: u64,
    pub top_error: Option<String>,
    pub requests_by_api: BTreeMap<String, u64>,
    pub errors_by_name: BTreeMap<String, u64>,
}

/// Which rows a list has, and in which order.
#[derive(Clone, Copy, Default)]
pub struct Selection {
    /// Whether many similar clients stay separate rows.
    pub keeps_crowds: bool,
    pub grouping: Option<Grouping>,
    /// An index of `MEASURES`.
    pub measure: Option<usize>,
}

#[derive(Default)]
pub struct Clients {
    table: Table,
    /// The brokers whose clients are missing, with the reasons.
    pub missing: BTreeMap<i32, String>,
}

impl Clients {
    pub fn request() -> DescribeConfigsRequest {
        status::request("", &[status::CLIENTS])
    }

    pub fn add(&mut self, broker: i32, response: Result<DescribeConfigsResponse, Error>) {
        match response.and_then(|response| report(&response, status::CLIENTS)) {
            Ok(values) => {
                for (client, activity) in values.iter().filter_map(|value| clients::decode(value)) {
                    self.table.add(client, &activity);
                }
            }
            Err(error) => drop(self.missing.insert(broker, error.to_string())),
        }
    }

    pub fn rows(&mut self, selection: Selection) -> Vec<ClientRow> {
        // Merging would cost names that a sum by software needs.
        let needs_merge = matches!(selection.grouping, None | Some(Grouping::ClientId));
        if needs_merge && !selection.keeps_crowds {
            self.table.merge_brokers();
            self.table.merge_crowds();
        }
        if let Some(grouping) = selection.grouping {
            self.table.group_by(grouping);
        }
        self.table.sorted(selection.measure).into_iter().map(row).collect()
    }
}

/// The values of a status report that is never empty.
pub fn report(response: &DescribeConfigsResponse, key: &str) -> Result<Vec<String>, Error> {
    for result in &response.results {
        Error::check(result.error_code, result.error_message.as_ref())?;
    }
    let values = Vec::from_iter(status::values(response, key).map(str::to_owned));
    if values.is_empty() {
        let reason = "it runs Apache Kafka or an older release of Barnabas, which has no such report";
        return Err(Error::Broker(ErrorCode::UnsupportedVersion, Some(reason.to_owned())));
    }
    Ok(values)
}

fn row((client, activity): (&Client, &Activity)) -> ClientRow {
    let by_name = |tally: &Tally| tally.0.iter().map(|(name, count)| (name.to_string(), *count)).collect();
    let top = |tally: &Tally| {
        let (name, _) = tally.0.iter().max_by_key(|(name, count)| (*count, name))?;
        Some(name.to_string())
    };
    ClientRow {
        user: client.user.to_string(),
        client_id: client.client_id.to_string(),
        software: client.software.to_string(),
        address: client.address.to_string(),
        connections: activity.connections,
        new_connections: activity.new_connections,
        requests: activity.requests.total(),
        top_request: top(&activity.requests),
        bytes_in: activity.bytes_in,
        bytes_out: activity.bytes_out,
        producer_ids: activity.producer_ids,
        throttled_ms: activity.throttled_ms,
        failed_logins: activity.failed_logins,
        errors: activity.errors.total(),
        top_error: top(&activity.errors),
        requests_by_api: by_name(&activity.requests),
        errors_by_name: by_name(&activity.errors),
    }
}

#[cfg(test)]
mod tests {
    use client::messages::describe_configs_response::DescribeConfigsResult;

    use super::*;

    fn response(values: &[&str]) -> Result<DescribeConfigsResponse, Error> {
        let configs = values.iter().map(|value| status::config(status::CLIENTS, (*value).to_owned()));
        let result = DescribeConfigsResult { configs: configs.collect(), ..Default::default() };
        Ok(DescribeConfigsResponse { results: vec![result], ..Default::default() })
    }

    #[test]
    fn brokers_are_added_up_or_named() {
        let mut clients = Clients::default();
        clients.add(1, response(&["User:a\tapp\t\t::1\tFetch=3,Metadata=2,\t\t1\t0\t0\t0\t0\t0\t0"]));
        clients.add(2, response(&["User:a\tapp\t\t::1\tMetadata=2,\t\t1\t0\t0\t0\t0\t0\t0"]));
        clients.add(3, response(&[]));
        clients.add(4, Err(Error::TimedOut("no response".into())));
        let [row] = &clients.rows(Selection::default())[..] else { panic!("one row") };
        assert_eq!((row.connections, row.requests, row.top_request.as_deref()), (2, 7, Some("Metadata")));
        assert!(clients.missing.keys().eq(&[3, 4]) && clients.missing[&3].contains("Apache Kafka"));
    }
}

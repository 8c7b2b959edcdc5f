//! Finds the controllers that run without a vote, as after `recover-quorum`. DescribeQuorum lists them among the brokers
//! as observers, and tells no roles.

use client::Cluster;
use client::messages::DescribeConfigsResponse;
use cluster_view::layout::Layout;
use cluster_view::{Connections, configs};

use crate::{Checks, Quorum};

/// The smallest quorum that can lose a voter. With so many voters, further controllers are spares.
const VOTERS_MIN: usize = 3;
const ROLES: &str = "process.roles";

/// The controllers that run without a vote although the quorum cannot lose a voter.
pub async fn controllers_without_vote(
    connections: Connections,
    cluster: &Cluster,
    layout: &Layout,
    checks: &Checks,
) -> Vec<i32> {
    let Quorum::Active { voters, observers, .. } = &checks.quorum else { return Vec::new() };
    if voters.len() >= VOTERS_MIN {
        return Vec::new();
    }
    let mut controllers = Vec::new();
    let mut brokers = Vec::new();
    for &id in observers {
        if !layout.loads.contains_key(&id) {
            controllers.push(id);
        } else if layout.brokers.may_describe_configs && checks.failures.contains_key(&id) {
            // Only brokers that have just answered are asked, so one that hangs costs no second timeout.
            brokers.push(id);
        }
    }
    for (id, response) in
        connections.ask(cluster, &brokers, |id| configs::broker_request(id, Some(ROLES))).await
    {
        if has_controller_role(&response) {
            controllers.push(id);
        }
    }
    controllers.sort_unstable();
    controllers
}

fn has_controller_role(response: &DescribeConfigsResponse) -> bool {
    let roles = response.results.iter().find_map(|result| configs::value(&result.configs, ROLES));
    roles.is_some_and(|roles| roles.split(',').any(|role| role.trim() == "controller"))
}

#[cfg(test)]
mod tests {
    use client::ClientConfig;
    use cluster_view::brokers::Brokers;
    use cluster_view::topics::Topic;

    use super::*;
    use crate::Voter;

    #[tokio::test]
    async fn an_observer_that_is_no_broker_is_missed_only_by_a_small_quorum() {
        let cluster = Cluster::new(ClientConfig::default());
        let layout = Layout::new(Brokers::default(), vec![Topic::example("t", &[(7, &[7], &[7])])]);
        for (count, expected) in [(1, &[8][..]), (2, &[8]), (3, &[])] {
            let voters = vec![Voter::default(); count];
            let quorum = Quorum::Active { leader: 0, epoch: 1, voters, observers: vec![7, 8] };
            let checks = Checks { quorum, ..Checks::default() };
            let found = controllers_without_vote(Connections::Shared, &cluster, &layout, &checks).await;
            assert_eq!(found, expected, "{count} voters");
        }
    }
}

//! Administration of transactions. Each request is retried for `request.timeout.ms` while coordinators move or load.

use protocol::ErrorCode;
use protocol::messages::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, ListTransactionsRequest,
    describe_transactions_response, list_transactions_response,
};

use crate::coordinator::Coordinator;
use crate::raw::CoordinatorKind;
use crate::{Admin, Error, retry};

impl Admin {
    /// Asks all brokers for the transactional ids that match the filters. Returns each one with the node id of its
    /// coordinator.
    pub async fn list_transactions(
        &self,
        filters: &ListTransactionsRequest,
    ) -> Result<Vec<(i32, list_transactions_response::TransactionState)>, Error> {
        let attempt = || async {
            let mut found = Vec::new();
            let mut brokers = self.brokers().await?;
            brokers.sort_unstable();
            for broker in brokers {
                let response = match self.call_node(broker, filters).await {
                    // Skip brokers whose release does not support transactions, since they have none to list.
                    Err(Error::Unsupported(_)) => continue,
                    response => response?,
                };
                Error::check(response.error_code, None)?;
                found.extend(response.transaction_states.into_iter().map(|state| (broker, state)));
            }
            Ok(found)
        };
        let config = self.cluster.config();
        retry::within(config, config.request_timeout, attempt).await
    }

    /// Returns the node id of the transactional id's coordinator, and the transaction state that the coordinator
    /// reports. The node id is -1 if the coordinator left the cluster after responding.
    pub async fn describe_transaction(
        &self,
        transactional_id: &str,
    ) -> Result<(i32, describe_transactions_response::TransactionState), Error> {
        let request = DescribeTransactionsRequest { transactional_ids: vec![transactional_id.into()] };
        let error_code = |response: &DescribeTransactionsResponse| {
            response.transaction_states.first().map_or(0, |state| state.error_code)
        };
        let (mut response, connection) =
            self.coordinator(transactional_id).call(&request, i16::MAX, error_code).await?;
        let state =
            response.transaction_states.pop().ok_or(Error::Broker(ErrorCode::UnknownServerError, None))?;
        self.brokers().await?;
        let mut brokers = self.cluster.metadata().brokers.into_values();
        let coordinator = brokers.find(|broker| broker.address() == connection.address());
        Ok((coordinator.map_or(-1, |broker| broker.id.0), state))
    }

    /// Fences the producer of a transactional id, and aborts its open transaction.
    pub async fn fence_producer(&self, transactional_id: &str) -> Result<(), Error> {
        let timeout = self.cluster.config().request_timeout;
        self.coordinator(transactional_id).init_producer_id(timeout, None).await.map(drop)
    }

    fn coordinator(&self, transactional_id: &str) -> Coordinator {
        let time_limit = self.cluster.config().request_timeout;
        Coordinator::new(&self.cluster, CoordinatorKind::Transaction, transactional_id, time_limit)
    }
}

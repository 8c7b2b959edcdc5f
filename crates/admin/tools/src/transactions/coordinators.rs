//! The commands that ask transaction coordinators: `list`, `describe` and `forceTerminateTransaction`.

use client::Error;
use protocol::messages::ListTransactionsRequest;
use protocol::{ErrorCode, Str};

use super::{failed, or_none, print_table, with_admin};
use crate::ToolExit;
use crate::argparse::Arguments;

pub fn list(arguments: &Arguments) -> Result<(), ToolExit> {
    let pattern = arguments.value("--transactional-id-pattern").filter(|pattern| !pattern.is_empty());
    let filters = ListTransactionsRequest {
        duration_filter: arguments.long("--duration-filter")?.unwrap_or(-1).max(-1),
        transactional_id_pattern: pattern.map(Str::from),
        ..Default::default()
    };
    with_admin(arguments, "listTransactions", async |admin| {
        let listed =
            admin.list_transactions(&filters).await.map_err(|error| failed("list transactions", error))?;
        let rows = listed.iter().map(|(coordinator, one)| {
            [
                one.transactional_id.to_string(),
                coordinator.to_string(),
                one.producer_id.to_string(),
                one.transaction_state.to_string(),
            ]
        });
        print_table(["TransactionalId", "Coordinator", "ProducerId", "TransactionState"], rows);
        Ok(())
    })
}

pub fn describe(arguments: &Arguments) -> Result<(), ToolExit> {
    let id = arguments.value("--transactional-id").unwrap_or_default();
    let not_described = |error: Error| {
        let reason = match error.code() {
            Some(code @ ErrorCode::TransactionalIdNotFound) => {
                let text = format!(
                    "DescribeTransactions request for transactionalId `{id}` failed because the ID could not be found"
                );
                Error::Broker(code, Some(text))
            }
            _ => error,
        };
        failed(&format!("describe transaction state of transactional-id `{id}`"), reason)
    };
    with_admin(arguments, "describeTransactions", async |admin| {
        let (coordinator, state) = admin.describe_transaction(id).await.map_err(not_described)?;
        let start = state.transaction_start_time_ms;
        let partitions = state
            .topics
            .iter()
            .flat_map(|one| one.partitions.iter().map(|partition| format!("{}-{partition}", one.topic)));
        let columns = [
            ("CoordinatorId", coordinator.to_string()),
            ("TransactionalId", id.to_owned()),
            ("ProducerId", state.producer_id.to_string()),
            ("ProducerEpoch", state.producer_epoch.to_string()),
            ("TransactionState", state.transaction_state.to_string()),
            ("TransactionTimeoutMs", state.transaction_timeout_ms.to_string()),
            ("CurrentTransactionStartTimeMs", or_none(start)),
            (
                "TransactionDurationMs",
                or_none(if start < 0 { -1 } else { (crate::dates::now_ms() - start).max(0) }),
            ),
            ("TopicPartitions", partitions.collect::<Vec<_>>().join(",")),
        ];
        print_table(columns.each_ref().map(|(name, _)| *name), [columns.map(|(_, cell)| cell)]);
        Ok(())
    })
}

pub fn force_terminate(arguments: &Arguments) -> Result<(), ToolExit> {
    let id = arguments.value("--transactionalId").unwrap_or_default();
    with_admin(arguments, "fenceProducer", async |admin| {
        admin
            .fence_producer(id)
            .await
            .map_err(|error| failed(&format!("force terminate transactionalId `{id}`"), error))
    })
}

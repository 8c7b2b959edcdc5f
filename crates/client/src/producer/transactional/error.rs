//! The errors of transactions. Their type says whether the producer can continue.

use protocol::ErrorCode;

use crate::Error;

/// The transaction cannot be committed. After its abort, the same producer can do the work again in a new one.
#[derive(Clone, Debug, thiserror::Error)]
#[error(transparent)]
pub struct AbortableError(pub Error);

/// The producer cannot continue, and each later call returns this error. A new producer with the same transactional id
/// completes the last transaction. If `commit` returned this error, the transaction may be committed or aborted.
#[derive(Clone, Debug, thiserror::Error)]
#[error(transparent)]
pub struct FatalError(pub Error);

/// An error inside a transaction.
#[derive(Clone, Debug, thiserror::Error)]
pub enum TransactionError {
    /// The program aborts the transaction, and can then repeat it.
    #[error(transparent)]
    Abortable(#[from] AbortableError),
    /// The program needs a new producer.
    #[error(transparent)]
    Fatal(#[from] FatalError),
}

impl TransactionError {
    /// Classifies the error of a record or of offsets. INVALID_PRODUCER_EPOCH is abortable, because a partition cannot
    /// tell a transaction that timed out from a producer that was replaced. The coordinator decides that at the abort.
    pub(super) fn of(error: Error) -> TransactionError {
        match error {
            Error::Unsupported(_)
            | Error::Broker(
                ErrorCode::ProducerFenced
                | ErrorCode::InvalidProducerIdMapping
                | ErrorCode::TransactionalIdAuthorizationFailed
                | ErrorCode::ClusterAuthorizationFailed
                | ErrorCode::UnsupportedVersion,
                _,
            ) => FatalError(error).into(),
            _ => AbortableError(error).into(),
        }
    }

    /// The error that caused this one.
    pub fn reason(&self) -> &Error {
        match self {
            TransactionError::Abortable(AbortableError(error))
            | TransactionError::Fatal(FatalError(error)) => error,
        }
    }
}

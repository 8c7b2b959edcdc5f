//! Reproduces the Java-specific output of Kafka's tools: exception class names and log lines.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use client::Error;
use protocol::ErrorCode;

use crate::admin::capitalized;
use crate::dates;
use crate::output::note;

/// Prints an error on stderr in the format of Kafka's log.
pub fn log_error(text: &str, logger: &str, exception: Option<&str>) {
    let time = dates::format(dates::now_ms(), "yyyy-MM-dd HH:mm:ss,SSS");
    note!("[{time}] ERROR {text} ({logger})");
    if let Some(exception) = exception {
        note!("{exception}");
    }
}

/// Prints a warning on stderr, such as a client's retry. The same text is printed again only after `WARN_INTERVAL_MS`.
pub fn warn(text: &str) {
    static LAST_PRINTED: Mutex<BTreeMap<String, i64>> = Mutex::new(BTreeMap::new());
    let mut last_printed = LAST_PRINTED.lock().unwrap_or_else(PoisonError::into_inner);
    let now = dates::now_ms();
    if last_printed.get(text).is_some_and(|at| now - at < WARN_INTERVAL_MS) {
        return;
    }
    last_printed.insert(text.to_owned(), now);
    let time = dates::format(now, "yyyy-MM-dd HH:mm:ss,SSS");
    note!("[{time}] WARN {text} (org.apache.kafka.clients.NetworkClient)");
}

pub const SSL_EXCEPTION: &str = "org.apache.kafka.common.errors.SslAuthenticationException";

const WARN_INTERVAL_MS: i64 = 5000;

/// The exception class that Kafka's client would throw.
pub fn class(error: &Error) -> String {
    crate::own_command::note_denial(error);
    match error {
        Error::Broker(code, _) => exception(*code),
        Error::TimedOut(_) => "org.apache.kafka.common.errors.TimeoutException".to_owned(),
        Error::Disconnected(_) => "org.apache.kafka.common.errors.DisconnectException".to_owned(),
        Error::Unsupported(_) => "org.apache.kafka.common.errors.UnsupportedVersionException".to_owned(),
        Error::NoOffset(_) => "org.apache.kafka.clients.consumer.NoOffsetForPartitionException".to_owned(),
        Error::Tls(_) => SSL_EXCEPTION.to_owned(),
        Error::Config(_) => "org.apache.kafka.common.config.ConfigException".to_owned(),
        _ => "org.apache.kafka.common.KafkaException".to_owned(),
    }
}

/// The exception class and the error's text, as Java prints them.
pub fn thrown(error: &Error) -> String {
    format!("{}: {error}", class(error))
}

/// The exception class of an error code, as in Kafka's `Errors`. Most are named after the code.
pub fn exception(code: ErrorCode) -> String {
    let name = match code {
        ErrorCode::UnknownServerError => "UnknownServerException",
        ErrorCode::CorruptMessage => "CorruptRecordException",
        ErrorCode::RequestTimedOut => "TimeoutException",
        ErrorCode::MessageTooLarge => "RecordTooLargeException",
        ErrorCode::StaleControllerEpoch => "ControllerMovedException",
        ErrorCode::OffsetMetadataTooLarge => "OffsetMetadataTooLarge",
        ErrorCode::NetworkException => "NetworkException",
        ErrorCode::InvalidTopicException => "InvalidTopicException",
        ErrorCode::RecordListTooLarge => "RecordBatchTooLargeException",
        ErrorCode::TopicAuthorizationFailed => "TopicAuthorizationException",
        ErrorCode::GroupAuthorizationFailed => "GroupAuthorizationException",
        ErrorCode::ClusterAuthorizationFailed => "ClusterAuthorizationException",
        ErrorCode::TopicAlreadyExists => "TopicExistsException",
        ErrorCode::InvalidConfig => "InvalidConfigurationException",
        ErrorCode::OutOfOrderSequenceNumber => "OutOfOrderSequenceException",
        ErrorCode::DuplicateSequenceNumber => "DuplicateSequenceException",
        ErrorCode::InvalidProducerIdMapping => "InvalidPidMappingException",
        ErrorCode::InvalidTransactionTimeout => "InvalidTxnTimeoutException",
        ErrorCode::TransactionalIdAuthorizationFailed => "TransactionalIdAuthorizationException",
        ErrorCode::KafkaStorageError => "KafkaStorageException",
        ErrorCode::SaslAuthenticationFailed => "SaslAuthenticationException",
        ErrorCode::DelegationTokenAuthDisabled => "DelegationTokenDisabledException",
        ErrorCode::DelegationTokenRequestNotAllowed => "UnsupportedByAuthenticationException",
        ErrorCode::DelegationTokenAuthorizationFailed => "DelegationTokenAuthorizationException",
        ErrorCode::NonEmptyGroup => "GroupNotEmptyException",
        ErrorCode::PrincipalDeserializationFailure => "PrincipalDeserializationException",
        ErrorCode::FetchSessionTopicIdError => "FetchSessionTopicIdException",
        ErrorCode::InvalidRegularExpression => "InvalidRegularExpression",
        ErrorCode::InvalidRecord => return "org.apache.kafka.common.InvalidRecordException".to_owned(),
        _ => {
            let name: String = code.name().split('_').map(capitalized).collect();
            return format!("org.apache.kafka.common.errors.{name}Exception");
        }
    };
    format!("org.apache.kafka.common.errors.{name}")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The name and the exception of each error code of Kafka 4.3.1.
    const KAFKAS: &str = include_str!("../testdata/exceptions.txt");

    #[test]
    fn error_codes_map_to_exception_classes() {
        for line in KAFKAS.lines() {
            let [number, name, class] = line.split(' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
            let code = ErrorCode::from(number.parse::<i16>().unwrap());
            assert_eq!((code.name(), &*exception(code)), (name, class));
        }
    }
}

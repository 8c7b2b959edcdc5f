//! Confluent's error codes. The first three digits of a code are its HTTP status.

use gateway::ApiError;

pub const BAD_REQUEST: i32 = 400;
pub const NOT_AUTHENTICATED: i32 = 40101;
pub const NOT_AUTHORIZED: i32 = 40301;
pub const NOT_FOUND: i32 = 404;
pub const NO_TOPIC: i32 = 40401;
pub const NO_PARTITION: i32 = 40402;
pub const NO_INSTANCE: i32 = 40403;
/// v3 has this one code for topics and partitions.
pub const NO_TOPIC_OR_PARTITION: i32 = 40403;
pub const NO_LEADER: i32 = 40404;
pub const NO_GROUP: i32 = 40405;
pub const OTHER_FORMAT: i32 = 40601;
pub const UNREADABLE_RECORD: i32 = 40801;
pub const ALREADY_SUBSCRIBED: i32 = 40901;
pub const INSTANCE_EXISTS: i32 = 40902;
pub const ILLEGAL_STATE: i32 = 40903;
/// An instance does not hold the record that it acknowledges.
pub const NOT_HELD: i32 = 40904;
pub const GONE: i32 = 410;
pub const TOO_LARGE: i32 = 413;
pub const UNKNOWN_MEDIA_TYPE: i32 = 415;
pub const UNPROCESSABLE: i32 = 422;
pub const NO_KEY_SCHEMA: i32 = 42201;
pub const NO_VALUE_SCHEMA: i32 = 42202;
pub const BAD_DATA: i32 = 42203;
pub const BAD_CONSUMER_CONFIG: i32 = 42204;
pub const BAD_SCHEMA: i32 = 42205;
pub const BAD_PAYLOAD: i32 = 42206;
pub const NOT_SERIALIZED: i32 = 42207;
pub const BAD_BATCH: i32 = 42208;
pub const TOO_MANY: i32 = 429;
pub const KAFKA_ERROR: i32 = 50002;
pub const RETRIABLE_KAFKA_ERROR: i32 = 50003;
pub const NO_BROKER: i32 = 50302;

/// Gives a missing topic or partition, and data that does not fit its schema, the code that it has in v3.
pub fn in_v3(error: ApiError) -> ApiError {
    match error.code {
        NO_TOPIC | NO_PARTITION => ApiError { code: NO_TOPIC_OR_PARTITION, ..error },
        BAD_DATA => ApiError::new(BAD_REQUEST, error.message),
        _ => error,
    }
}

//! Asks the application's handler what to do about a record that cannot be written.

use client::{ErrorCode, ProducerRecord};
use streams_topology::{Failure, RecordContext, Response, Stage, TaskId};

use crate::instance::Shared;

/// The batch does not say which task or node has written the record, so the handler gets task -1 and the topic.
pub fn ask_handler(shared: &Shared, record: &ProducerRecord, error: &client::Error) -> Response {
    let task = TaskId { subtopology: -1, partition: record.partition.unwrap_or(0) };
    let context = RecordContext {
        timestamp: record.timestamp.unwrap_or(-1),
        headers: record.headers.clone(),
        metadata: None,
    };
    let (key, value) = (record.key.as_ref(), record.value.as_ref());
    let failure =
        Failure { stage: Stage::Production, error, task, node: &record.topic, context: &context, key, value };
    // A store would differ from its changelog for ever.
    if shared
        .topics
        .subtopologies
        .values()
        .flat_map(|one| &one.changelogs)
        .any(|topic| *topic.name == *record.topic)
    {
        return Response::fail();
    }
    let mut response = shared.task_config.handle(&failure);
    // A refused dead letter must not cause another one.
    if response.dead_letters.iter().any(|letter| letter.topic == record.topic) {
        return Response::fail();
    }
    // The dead letter of a record that is too large would be too large too.
    if error.code() == Some(ErrorCode::MessageTooLarge) {
        response
            .dead_letters
            .iter_mut()
            .for_each(|letter| drop(letter.value.take_if(|value| Some(&*value) == record.value.as_ref())));
    }
    if response.resumes {
        tracing::warn!("A record for {} is skipped: {error}", record.topic);
    }
    response
}

//! The share consumer, the admin calls for groups and configs, and dead letters, against a node in this process. With
//! `QUEUES_BOOTSTRAP=host:port`, the tests use that cluster instead. It needs `group.share.min.record.lock.duration.ms=1000`.

mod admin;
mod consumer;
mod dead_letters;
mod late_topic;
mod queue;

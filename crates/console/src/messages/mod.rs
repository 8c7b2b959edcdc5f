//! The messages of a topic: lists, searches and the live view, one whole message, and sending.
//!
//! `read` takes a request and starts a reader, `browse` or `live`. A reader gets batches from `source`. `scan` walks
//! through them on a worker thread (`walk`), selects records (`filter`) and turns them into text (`decode`, `message`).
//! `events` writes the response. `with_schema` asks the schema registry.

mod browse;
mod decode;
mod draft;
mod envelope;
mod events;
mod expression;
mod filter;
#[cfg(test)]
mod fuzz;
mod json_field;
mod live;
mod message;
mod message_pack;
mod produce;
mod read;
mod scan;
mod single;
mod source;
mod walk;
mod with_schema;
mod workers;

use gateway::{Routes, routes};

pub fn routes() -> Routes {
    Routes::new()
        .routes(routes!(read::read_messages, produce::produce_messages))
        .routes(routes!(single::get_message))
        .routes(routes!(single::resend_message))
}

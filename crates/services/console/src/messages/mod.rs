//! The messages of a topic: lists, searches and the live view, one whole message, and sending.
//!
//! `read` takes a request and starts a reader, `browse` or `live`. A reader gets batches from `source`. `scan` walks
//! through them on a worker thread (`walk`), selects records with the crate `record-view`, and turns them into lines
//! (`message`, `export`). `events` writes the response.

mod browse;
mod chosen_schemas;
mod draft;
mod draft_original;
mod draft_schemas;
mod events;
mod export;
#[cfg(test)]
mod fuzz;
mod live;
mod message;
mod produce;
mod read;
mod scan;
mod single;
mod source;
mod walk;
mod workers;

use gateway::{Routes, routes};

pub fn routes() -> Routes {
    Routes::new()
        .routes(routes!(read::read_messages, produce::produce_messages))
        .routes(routes!(read::read_messages_with_files))
        .routes(routes!(produce::preview_messages))
        .routes(routes!(single::get_message))
        .routes(routes!(single::get_message_with_files))
        .routes(routes!(single::resend_message))
}

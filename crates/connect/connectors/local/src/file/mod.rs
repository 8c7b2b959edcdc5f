//! Kafka's `FileStreamSourceConnector` and `FileStreamSinkConnector`.

mod input;
mod sink;
mod source;

pub use sink::FileSink;
pub use source::FileSource;

use connect_api::Config;

/// The configured file. `None` stands for standard input or output.
fn file_name(config: &Config) -> Option<&str> {
    config.optional_string("file").filter(|name| !name.is_empty())
}

//! Gives a shard the text of `/metrics`, for a client that asks for it with Kafka's protocol. A shard asks for one
//! scrape at a time, which bounds the threads.

use std::io::{self, Write};
use std::sync::Arc;
use std::thread;

use actor::event::{ActorId, Event};

use crate::network::mailboxes::{Mail, Mailboxes};
use crate::runtime::services::NodeHandle;

/// The whole response is in memory, unlike that of the metrics port.
const TEXT_BYTES_MAX: usize = 32 << 20;
const CUT: &str = "# The rest is cut off. The metrics port serves all metrics.\n";

pub(crate) fn scrape_for_shard(node: Option<Arc<NodeHandle>>, mailboxes: &Mailboxes, shard: ActorId) {
    let own = mailboxes.clone();
    let scrape = move || {
        let mut text = BoundedText::default();
        let outcome = node.and_then(|node| node.metrics(&mut text));
        own.post(shard, Mail::Event(Event::Scraped(outcome.map(|()| text.finish().into()))));
    };
    if thread::Builder::new().name("scrape".to_owned()).spawn(scrape).is_err() {
        mailboxes.post(shard, Mail::Event(Event::Scraped(None)));
    }
}

#[derive(Default)]
struct BoundedText(Vec<u8>);

impl BoundedText {
    fn finish(mut self) -> String {
        if self.0.len() == TEXT_BYTES_MAX {
            let lines_end = self.0.iter().rposition(|byte| *byte == b'\n').map_or(0, |index| index + 1);
            self.0.truncate(lines_end);
            self.0.extend(CUT.as_bytes());
        }
        String::from_utf8_lossy(&self.0).into_owned()
    }
}

impl Write for BoundedText {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.extend_from_slice(&bytes[..bytes.len().min(TEXT_BYTES_MAX - self.0.len())]);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_text_ends_with_a_whole_line_and_a_note() {
        let mut text = BoundedText::default();
        text.write_all(b"a 1\n").unwrap();
        text.write_all(&vec![b'b'; TEXT_BYTES_MAX]).unwrap();
        text.write_all(b" 2\n").unwrap();
        assert_eq!(text.finish(), format!("a 1\n{CUT}"));
    }
}

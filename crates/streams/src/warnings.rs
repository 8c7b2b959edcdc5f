//! The library logs with `tracing`. A program that installs no subscriber would never see that a setting has no effect
//! or that the cluster is down, so the library's own threads then print warnings and errors to standard error.

use std::fmt::{self, Write as _};
use std::io::Write as _;

use tracing::dispatcher::{self, DefaultGuard};
use tracing::field::Field;
use tracing::level_filters::LevelFilter;
use tracing::subscriber::NoSubscriber;
use tracing::{Event, Level, Metadata, Subscriber, span};

/// Prints this thread's warnings while the result lives, unless the program has a subscriber.
pub fn print_by_default() -> Option<DefaultGuard> {
    let has_none = dispatcher::get_default(|current| current.is::<NoSubscriber>());
    has_none.then(|| tracing::subscriber::set_default(Printer))
}

/// For `ClientConfig::warn`.
pub fn warn(text: &str) {
    tracing::warn!("{text}");
}

struct Printer;

impl Subscriber for Printer {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event() && *metadata.level() <= Level::WARN
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::WARN)
    }

    fn event(&self, event: &Event<'_>) {
        let mut line = event.metadata().level().to_string();
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            let _ = match field.name() {
                "message" => write!(line, " {value:?}"),
                name => write!(line, " {name}={value:?}"),
            };
        });
        let _ = writeln!(std::io::stderr(), "{line}");
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}

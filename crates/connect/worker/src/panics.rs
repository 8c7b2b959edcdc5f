//! What a panic does on the threads of a worker. tokio swallows the panic of a spawned task, and a plugin could take the
//! closed channel for the end of its data. So a hook reports each panic before the thread unwinds.

use std::cell::RefCell;
use std::panic::PanicHookInfo;
use std::sync::Once;

use tokio::sync::mpsc;

#[derive(Debug)]
pub struct Panic {
    /// The file and the line.
    pub location: String,
    /// It may quote a secret.
    pub message: String,
}

#[derive(Clone)]
pub enum OnPanic {
    Report(mpsc::Sender<Panic>),
    Abort,
}

thread_local! {
    static ON_PANIC: RefCell<Option<OnPanic>> = const { RefCell::new(None) };
}

impl OnPanic {
    /// Applies to the calling thread from now on.
    pub fn apply(self) {
        static HOOK: Once = Once::new();
        HOOK.call_once(|| {
            let print = std::panic::take_hook();
            std::panic::set_hook(Box::new(move |panic| {
                print(panic);
                // A thread that is ending has no local variables any more.
                if let Ok(Some(action)) = ON_PANIC.try_with(|action| action.borrow().clone()) {
                    action.handle(panic);
                }
            }));
        });
        ON_PANIC.set(Some(self));
    }

    fn handle(self, panic: &PanicHookInfo<'_>) {
        let OnPanic::Report(reports) = self else { std::process::abort() };
        let location = panic.location().map(|place| format!("{}:{}", place.file(), place.line()));
        let message = panic.payload_as_str().unwrap_or("no message").to_owned();
        // The first panic is the cause.
        let _ = reports.try_send(Panic { location: location.unwrap_or_default(), message });
    }
}

/// Makes a panic on the calling thread end the process. This is for a thread that all connectors need and that runs no
/// plugin: without one of its tasks, the worker would seem alive and do nothing.
pub fn abort_on_panic_in_this_thread() {
    OnPanic::Abort.apply();
}

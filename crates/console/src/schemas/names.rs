//! The names of all subjects, kept for the search. A slow registry must not hold up the search for other things.

use std::sync::Arc;
use std::time::Duration;

use gateway::Access;
use tokio::sync::watch::Sender;
use tokio::time::{Instant, timeout};

const AGE_MAX: Duration = Duration::from_secs(2);
const WAIT: Duration = Duration::from_millis(120);

#[derive(Default)]
struct Names {
    subjects: Arc<Vec<String>>,
    read_at: Option<Instant>,
    is_reading: bool,
}

/// The subjects that the caller's login has last seen. There are none while the registry fails.
pub async fn recent_subjects(access: &Access) -> Arc<Vec<String>> {
    let Some(registry) = access.registry() else { return Arc::default() };
    let names = access.shared::<Sender<Names>>();
    let is_due = names.send_if_modified(|names| {
        let is_old = names.read_at.is_none_or(|at| at.elapsed() > AGE_MAX);
        is_old && !std::mem::replace(&mut names.is_reading, true)
    });
    if is_due {
        let (registry, names) = (registry.clone(), Arc::clone(&names));
        let reading = tokio::spawn(async move {
            let subjects = super::get(&registry, "/subjects".to_owned()).await.unwrap_or_default();
            let read_at = Some(Instant::now());
            names.send_replace(Names { subjects: Arc::new(subjects), read_at, is_reading: false });
        });
        drop(timeout(WAIT, reading).await);
    }
    Arc::clone(&names.borrow().subjects)
}

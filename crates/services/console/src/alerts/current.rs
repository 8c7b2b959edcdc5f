//! The alerts that are in force: those of the file's last valid content. A mistake in the file must not end the alerts.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use super::Alerts;

/// The file that some alerts were read from, with its content then.
pub struct Source {
    pub path: PathBuf,
    pub bytes: Vec<u8>,
}

#[derive(Clone)]
pub struct InForce {
    pub alerts: Arc<Alerts>,
    /// Why the file's present content is not used.
    pub error: Option<String>,
}

pub struct Current(Mutex<InForce>);

impl Current {
    pub fn new(alerts: Alerts) -> Current {
        Current(Mutex::new(InForce { alerts: Arc::new(alerts), error: None }))
    }

    /// Reads the file, and parses it if it has changed. Its time of change could stay the same, and its size too.
    pub fn refresh(&self) -> InForce {
        let mut in_force = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(Source { path, bytes }) = &in_force.alerts.source else { return in_force.clone() };
        if std::fs::read(path).is_ok_and(|now| now == *bytes) {
            in_force.error = None;
            return in_force.clone();
        }
        match Alerts::read(path) {
            Ok(alerts) => {
                tracing::info!("the changed alerts of {} are in force", path.display());
                *in_force = InForce { alerts: Arc::new(alerts), error: None };
            }
            Err(error) => {
                if in_force.error.as_ref() != Some(&error) {
                    tracing::warn!("the earlier alerts stay in force: {error}");
                }
                in_force.error = Some(error);
            }
        }
        in_force.clone()
    }
}

//! Warns when a default of the original leaves the table different from the records. A user who has set the key has
//! chosen that, and gets no warning.

use std::cell::Cell;

use connect_api::{Config, Health};

#[derive(Clone, Copy)]
pub enum Omission {
    Delete,
    Truncate,
    /// A null has become its field's default.
    Null,
}

pub struct OmissionWarnings {
    pub health: Health,
    /// By omission: the user knows of it.
    is_known: [Cell<bool>; 3],
}

impl OmissionWarnings {
    pub fn new(config: &Config) -> OmissionWarnings {
        let keys = ["delete.enabled", "truncate.enabled", "replace.null.with.default"];
        let is_known = keys.map(|key| Cell::new(config.originals().contains_key(key)));
        OmissionWarnings { health: Health::default(), is_known }
    }

    /// `place` is a topic, or the column of a null.
    pub fn warn(&self, omission: Omission, place: &str) {
        if self.is_known[omission as usize].replace(true) {
            return;
        }
        let (key, problem, value) = match omission {
            Omission::Delete => ("delete.enabled", "skipped a delete from the topic", "true"),
            Omission::Truncate => ("truncate.enabled", "skipped a truncate from the topic", "true"),
            Omission::Null => {
                ("replace.null.with.default", "written the default for a null of the column", "false")
            }
        };
        let message = format_args!(
            "The sink has {problem} {place}. To correct the table, set {key}={value} and reset the connector's offsets. \
             With either value of that key, this warning ends."
        );
        self.health.warn(key, message);
    }
}

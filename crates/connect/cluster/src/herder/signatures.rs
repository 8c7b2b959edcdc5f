//! Signs further requests between the workers of a group with its session key.

use super::Herder;
use crate::Signature;

impl Herder {
    /// `None` in standalone mode, and while the group has no key. `text` must not be JSON, so that its signature fits no
    /// task configs.
    pub fn sign(&self, text: &str) -> Option<Signature> {
        let rules = &self.shared.distributed.as_ref()?.config.keys;
        self.shared.read(|local| rules.sign(local.configs.session_key.as_ref()?, text.as_bytes()))
    }

    /// Whether a worker of this group has signed the text.
    pub fn is_signed(&self, text: &str, signature: &Signature) -> bool {
        self.shared.distributed.as_ref().is_some_and(|distributed| {
            let (rules, text) = (&distributed.config.keys, text.as_bytes());
            self.shared
                .read(|local| rules.verify(local.configs.session_key.as_ref(), text, Some(signature)).is_ok())
        })
    }
}

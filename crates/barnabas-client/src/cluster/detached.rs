//! Handles for the tasks of `background`. They share the metadata of the application's handle, but none of its
//! connections, whose tasks stop while the application blocks its runtime.

use std::sync::Arc;

use super::pool::Pool;
use super::{Cluster, Inner};
use crate::background;

impl Cluster {
    /// A handle with connections of its own, because a broker holds a join back, and with it all later requests.
    pub(crate) fn for_group(&self) -> Cluster {
        self.detached(Arc::default())
    }

    /// A handle whose connections all share consumers of the cluster use.
    pub(crate) fn for_share_groups(&self) -> Cluster {
        let pool = Arc::clone(&self.state().share_group_pool);
        self.detached(pool)
    }

    fn detached(&self, pool: Arc<Pool>) -> Cluster {
        let mut config = self.config().clone();
        config.warn = background::warn;
        Cluster { inner: Arc::new(Inner { config, state: Arc::clone(&self.inner.state) }), pool }
    }

    /// Closes the connections for lookups once their requests have ended. A member needs them only to find its
    /// coordinator and to join, and a process may have thousands of members.
    pub(crate) fn keep_only_coordinators(&self) {
        self.pool.release_general();
    }
}

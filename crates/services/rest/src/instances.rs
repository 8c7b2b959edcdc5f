//! The consumer instances of this process. An instance belongs to the login that has made it, and is closed when it is
//! idle.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use client::boxed;
use gateway::{Access, ApiError};
use tokio::sync::{MappedMutexGuard, MutexGuard};
use tokio::task::AbortHandle;
use tokio::time::{Instant, sleep_until};

use crate::Limits;
use crate::errors::{INSTANCE_EXISTS, NO_INSTANCE, TOO_MANY};
use crate::producing::lock;
use crate::queues::Worker;
use crate::v2::Reader;

/// The group and the name of an instance.
pub type Key = (String, String);

#[derive(Default)]
pub struct Instances(Mutex<HashMap<Key, (Arc<Instance>, AbortHandle)>>);

/// The consumer of an instance.
pub enum Member {
    Reader(Box<Reader>),
    Worker(Box<Worker>),
}

pub struct Instance {
    owner: Access,
    /// None after the instance was closed. Requests to one instance run one after the other.
    member: tokio::sync::Mutex<Option<Member>>,
    used: Mutex<Instant>,
}

impl Instance {
    pub fn new(owner: Access, member: Member) -> Instance {
        Instance { owner, member: tokio::sync::Mutex::new(Some(member)), used: Mutex::new(Instant::now()) }
    }

    pub async fn reader(&self) -> Result<MappedMutexGuard<'_, Reader>, ApiError> {
        let found = MutexGuard::try_map(self.member.lock().await, |member| match member {
            Some(Member::Reader(reader)) => Some(&mut **reader),
            _ => None,
        });
        let mut reader = found.map_err(|_| no_instance())?;
        reader.settle().await;
        Ok(reader)
    }

    pub async fn worker(&self) -> Result<MappedMutexGuard<'_, Worker>, ApiError> {
        let found = MutexGuard::try_map(self.member.lock().await, |member| match member {
            Some(Member::Worker(worker)) => Some(&mut **worker),
            _ => None,
        });
        found.map_err(|_| no_instance())
    }

    async fn close(&self) {
        let member = self.member.lock().await.take();
        match member {
            Some(Member::Reader(mut reader)) => {
                reader.settle().await;
                reader.unsubscribe().await;
            }
            Some(Member::Worker(worker)) => worker.close().await,
            None => {}
        }
    }
}

impl Instances {
    pub fn add(self: &Arc<Self>, key: Key, instance: Instance, limits: &Limits) -> Result<(), ApiError> {
        let mut all = lock(&self.0);
        if all.contains_key(&key) {
            return Err(name_is_taken());
        }
        let of_login = all.values().filter(|(other, _)| other.owner.same_login(&instance.owner)).count();
        for (count, limit, whose) in
            [(of_login, limits.instances_per_login_max, "login"), (all.len(), limits.instances_max, "node")]
        {
            if count >= limit {
                let text = format!(
                    "This {whose} has {count} consumer instances, which is the limit. Delete unused ones."
                );
                return Err(ApiError::new(TOO_MANY, text));
            }
        }
        let idle_time =
            instance.owner.target().rest_clients.instance_idle_time.unwrap_or(limits.instance_idle_time);
        let instance = Arc::new(instance);
        let expiry = Arc::clone(self).expire(key.clone(), Arc::downgrade(&instance), idle_time);
        all.insert(key, (instance, tokio::spawn(boxed(expiry)).abort_handle()));
        Ok(())
    }

    /// The instance of another login is not found.
    pub fn find(&self, key: &Key, caller: &Access) -> Option<Arc<Instance>> {
        let instance =
            Arc::clone(&lock(&self.0).get(key).filter(|(found, _)| found.owner.same_login(caller))?.0);
        *lock(&instance.used) = Instant::now();
        Some(instance)
    }

    /// Closes the instance. Its name may belong to a newer instance by now.
    pub async fn close(&self, key: &Key, instance: &Arc<Instance>) {
        let removed = {
            let mut all = lock(&self.0);
            all.get(key).is_some_and(|(found, _)| Arc::ptr_eq(found, instance)).then(|| all.remove(key))
        };
        if let Some((_, expiry)) = removed.flatten() {
            expiry.abort();
        }
        instance.close().await;
    }

    async fn expire(self: Arc<Self>, key: Key, instance: Weak<Instance>, idle_time: Duration) {
        let mut end = Instant::now() + idle_time;
        loop {
            sleep_until(end).await;
            let Some(instance) = instance.upgrade() else { return };
            let is_busy = instance.member.try_lock().is_err();
            end = if is_busy { Instant::now() } else { *lock(&instance.used) } + idle_time;
            if end <= Instant::now() {
                lock(&self.0).remove(&key);
                return instance.close().await;
            }
        }
    }
}

pub fn no_instance() -> ApiError {
    ApiError::new(NO_INSTANCE, "Consumer instance not found.")
}

pub fn name_is_taken() -> ApiError {
    ApiError::new(INSTANCE_EXISTS, "This group already has a consumer instance with this name.")
}

/// The name is no secret: only its login can use an instance.
pub fn random_name() -> String {
    let random = || RandomState::new().hash_one(());
    format!("rest-consumer-{:016x}{:016x}", random(), random())
}

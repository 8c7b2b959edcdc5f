//! Sends messages to a thread that sleeps in `epoll_wait`. A mailbox is a channel plus an eventfd that wakes the
//! thread. Only a sleeping thread costs a system call, and only one for a burst of messages.

use std::io;
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::mpsc;

use rustix::event::epoll::{self, EventData, EventFlags};
use rustix::event::{EventfdFlags, eventfd};

const AWAKE: u8 = 0;
const SLEEPING: u8 = 1;
/// The receiver must look for messages before it sleeps again.
const NOTIFIED: u8 = 2;

#[derive(Debug)]
struct Wakeup {
    fd: OwnedFd,
    state: AtomicU8,
}

/// The sending end. Messages of one sender arrive in order.
#[derive(Debug)]
pub struct Sender<T> {
    channel: mpsc::Sender<T>,
    wakeup: Arc<Wakeup>,
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        Sender { channel: self.channel.clone(), wakeup: Arc::clone(&self.wakeup) }
    }
}

impl<T> Sender<T> {
    pub fn send(&self, message: T) {
        self.queue(message);
        self.wake();
    }

    /// A receiver that sleeps sees the message when it wakes up for any reason.
    pub fn queue(&self, message: T) {
        // If the receiver is gone, the process is shutting down.
        let _ = self.channel.send(message);
    }

    pub fn wake(&self) {
        if self.wakeup.state.swap(NOTIFIED, Ordering::SeqCst) == SLEEPING {
            let _ = rustix::io::write(&self.wakeup.fd, &1u64.to_ne_bytes());
        }
    }
}

#[derive(Debug)]
pub struct Receiver<T> {
    channel: mpsc::Receiver<T>,
    wakeup: Arc<Wakeup>,
}

impl<T> Receiver<T> {
    pub fn register(&self, epoll: &OwnedFd, token: u64) -> io::Result<()> {
        // Each write is a new edge, so the eventfd is never read. Its counter has 64 bits.
        Ok(epoll::add(epoll, &self.wakeup.fd, EventData::new_u64(token), EventFlags::IN | EventFlags::ET)?)
    }

    /// Must be called before `epoll_wait`. Returns false if the call must not block, because messages may be waiting.
    pub fn prepare_to_sleep(&self) -> bool {
        self.wakeup.state.compare_exchange(AWAKE, SLEEPING, Ordering::SeqCst, Ordering::SeqCst).is_ok()
    }

    /// Must be called after `epoll_wait`. The caller must then take all messages, or call `keep_awake`.
    pub fn on_awake(&self) {
        // A swap also reads, so the messages of a sender that has just set `NOTIFIED` are visible afterwards.
        self.wakeup.state.swap(AWAKE, Ordering::SeqCst);
    }

    pub fn keep_awake(&self) {
        self.wakeup.state.store(NOTIFIED, Ordering::SeqCst);
    }

    pub fn take(&self) -> Option<T> {
        self.channel.try_recv().ok()
    }
}

pub fn mailbox<T>() -> io::Result<(Sender<T>, Receiver<T>)> {
    let fd = eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?;
    let wakeup = Arc::new(Wakeup { fd, state: AtomicU8::new(AWAKE) });
    let (sender, receiver) = mpsc::channel();
    Ok((Sender { channel: sender, wakeup: Arc::clone(&wakeup) }, Receiver { channel: receiver, wakeup }))
}

#[cfg(test)]
mod tests {
    use rustix::event::Timespec;

    use super::*;

    #[test]
    fn only_the_first_message_to_a_sleeping_thread_costs_a_system_call() {
        let (sender, receiver) = mailbox().unwrap();
        let mut count = [0u8; 8];
        sender.send(0);
        assert!(rustix::io::read(&receiver.wakeup.fd, &mut count).is_err());
        assert!(!receiver.prepare_to_sleep());
        receiver.on_awake();
        assert!(receiver.prepare_to_sleep());
        (1..=1000).for_each(|number| sender.send(number));
        assert_eq!(rustix::io::read(&receiver.wakeup.fd, &mut count), Ok(8));
        assert_eq!(u64::from_ne_bytes(count), 1);
        receiver.on_awake();
        assert!(std::iter::from_fn(|| receiver.take()).eq(0..=1000));
    }

    #[test]
    fn no_wake_up_is_lost() {
        let (to_first, first) = mailbox().unwrap();
        let (to_second, second) = mailbox().unwrap();
        let echo = |receiver: Receiver<u32>, sender: Sender<u32>| {
            let epoll = epoll::create(epoll::CreateFlags::CLOEXEC).unwrap();
            receiver.register(&epoll, 0).unwrap();
            let mut last = 0;
            while last < 20_000 {
                if receiver.prepare_to_sleep() {
                    let mut events = Vec::with_capacity(1);
                    let timeout = Timespec { tv_sec: 60, tv_nsec: 0 };
                    let woken =
                        epoll::wait(&epoll, rustix::buffer::spare_capacity(&mut events), Some(&timeout));
                    assert_ne!(woken, Ok(0), "asleep after message {last}");
                }
                receiver.on_awake();
                while let Some(number) = receiver.take() {
                    last = number;
                    sender.send(number + 1);
                }
            }
        };
        to_first.send(1);
        std::thread::scope(|scope| {
            scope.spawn(|| echo(first, to_second));
            echo(second, to_first);
        });
    }
}

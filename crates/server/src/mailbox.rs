//! Sends messages to a thread that sleeps in `epoll_wait`. A mailbox is a channel plus an eventfd that wakes the
//! thread. A burst of messages causes only one wake-up.

use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;

use rustix::event::{EventfdFlags, eventfd};

#[derive(Debug)]
struct Wakeup {
    fd: OwnedFd,
    is_pending: AtomicBool,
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
    /// Sends a message. If the receiver is gone, the process is shutting down and the message is dropped.
    pub fn send(&self, message: T) {
        if self.channel.send(message).is_ok() && !self.wakeup.is_pending.swap(true, Ordering::SeqCst) {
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
    /// The eventfd to register with epoll. It is readable while messages may be waiting.
    pub fn fd(&self) -> BorrowedFd<'_> {
        self.wakeup.fd.as_fd()
    }

    /// Resets the eventfd. This must run before `take`, so that later messages wake the thread again.
    pub fn reset(&self) {
        let mut count = [0u8; 8];
        let _ = rustix::io::read(&self.wakeup.fd, &mut count);
        // This must be a swap rather than a store. A store could become visible only after `take` has checked for
        // messages. A sender in between would then still see a pending wake-up and would not wake the thread for its
        // message.
        self.wakeup.is_pending.swap(false, Ordering::SeqCst);
    }

    /// Makes the thread's next `epoll_wait` return immediately. Used when messages remain in the mailbox.
    pub fn wake(&self) {
        if !self.wakeup.is_pending.swap(true, Ordering::SeqCst) {
            let _ = rustix::io::write(&self.wakeup.fd, &1u64.to_ne_bytes());
        }
    }

    pub fn take(&self) -> Option<T> {
        self.channel.try_recv().ok()
    }
}

pub fn mailbox<T>() -> std::io::Result<(Sender<T>, Receiver<T>)> {
    let fd = eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?;
    let wakeup = Arc::new(Wakeup { fd, is_pending: AtomicBool::new(false) });
    let (sender, receiver) = mpsc::channel();
    Ok((Sender { channel: sender, wakeup: Arc::clone(&wakeup) }, Receiver { channel: receiver, wakeup }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_of_a_sender_keep_their_order_and_wake_the_thread_once() {
        let (sender, receiver) = mailbox().unwrap();
        let other = sender.clone();
        let thread = std::thread::spawn(move || (0..1000).for_each(|i| other.send(i)));
        thread.join().unwrap();
        sender.send(1000);
        receiver.reset();
        let got: Vec<i32> = std::iter::from_fn(|| receiver.take()).collect();
        assert_eq!(got, (0..=1000).collect::<Vec<_>>());
        let mut count = [0u8; 8];
        assert!(rustix::io::read(receiver.fd(), &mut count).is_err(), "no message is left");
        sender.send(1);
        assert_eq!(rustix::io::read(receiver.fd(), &mut count), Ok(8));
    }
}

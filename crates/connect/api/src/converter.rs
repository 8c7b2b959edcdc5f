//! Converters turn keys, values and headers into Kafka's bytes and back.

use std::future::{Ready, ready};
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::future::LocalBoxFuture;

use crate::{Bytes, Data, Health, Result};

/// The part of a record that a converter serves. It decides the subject in a schema registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// `key.converter`
    Key,
    /// `value.converter`
    Value,
}

/// A converter's answer, to be awaited. Only an answer that must wait, as for a schema registry, allocates.
#[must_use]
pub enum Converted<'a, T> {
    /// The answer is known.
    Now(Ready<Result<T>>),
    /// The answer needs another system.
    Later(LocalBoxFuture<'a, Result<T>>),
}

impl<'a, T> Converted<'a, T> {
    /// An answer that is known.
    #[inline]
    pub fn now(result: Result<T>) -> Converted<'a, T> {
        Converted::Now(ready(result))
    }

    /// An answer that needs another system.
    pub fn later(future: impl Future<Output = Result<T>> + 'a) -> Converted<'a, T> {
        Converted::Later(Box::pin(future))
    }
}

impl<T> Future for Converted<'_, T> {
    type Output = Result<T>;

    #[inline]
    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<T>> {
        match self.get_mut() {
            Converted::Now(result) => Pin::new(result).poll(context),
            Converted::Later(future) => future.as_mut().poll(context),
        }
    }
}

/// Converts the keys or the values of one task. `None` is Kafka's null.
pub trait Converter {
    /// Java's `fromConnectData`. `headers` are the record's converted headers; the converter may add to them.
    fn encode<'a>(
        &'a mut self,
        topic: &'a str,
        headers: &'a mut Vec<client::Header>,
        data: &'a Data,
    ) -> Converted<'a, Option<Bytes>>;

    /// Java's `toConnectData`.
    fn decode<'a>(
        &'a mut self,
        topic: &'a str,
        headers: &'a [client::Header],
        bytes: Option<&'a Bytes>,
    ) -> Converted<'a, Data>;

    /// Gives the converter the task's [`Health`], so that it can warn of values that it changes.
    fn set_health(&mut self, _health: Health) {}
}

/// Converts the headers of one task. `None` is Kafka's null.
pub trait HeaderConverter {
    /// Java's `fromConnectHeader`.
    fn encode_header(&mut self, topic: &str, key: &str, data: &Data) -> Result<Option<Bytes>>;

    /// Java's `toConnectHeader`.
    fn decode_header(&mut self, topic: &str, key: &str, bytes: Option<&Bytes>) -> Result<Data>;

    /// Like [`Converter::set_health`].
    fn set_health(&mut self, _health: Health) {}
}

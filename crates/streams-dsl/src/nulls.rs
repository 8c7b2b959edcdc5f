//! Null keys and values. A record holds `None` for a null, except that a type such as `Option<T>` has a value of its
//! own for it, which its serde recognizes. Closures get no `None`: see "Null keys and values" in `docs/STREAMS-DSL.md`.

use std::any::{Any, type_name};
use std::borrow::Cow;

use bytes::Bytes;
use streams_topology::{BoxError, Item, Outcome, SerdeOf, TaskContext};

/// `item`, unless it is a null in either form.
pub(crate) fn present<'a, T: Item>(serde: &SerdeOf<T>, item: Option<&'a T>) -> Option<&'a T> {
    item.filter(|item| !serde.is_null(item))
}

/// `item`, unless it is a null in either form.
pub(crate) fn into_present<T: Item>(serde: &SerdeOf<T>, item: Option<T>) -> Option<T> {
    item.filter(|item| !serde.is_null(item))
}

/// The key that a closure gets.
pub(crate) fn shown<K: Item>(key: Option<&K>) -> Result<Cow<'_, K>, BoxError> {
    key.map_or_else(|| stand_in().map(Cow::Owned), |key| Ok(Cow::Borrowed(key)))
}

/// The key that a closure gets for a record without one. Many topics have no keys, and their programs ignore the key.
pub(crate) fn stand_in<K: Item>() -> Result<K, BoxError> {
    let mut key: Option<K> = None;
    fill_with_empty(&mut key);
    key.ok_or_else(|| no_stand_in(type_name::<K>()))
}

fn fill_with_empty(key: &mut dyn Any) {
    fn fill<T: Default + 'static>(key: &mut dyn Any) -> bool {
        key.downcast_mut::<Option<T>>().map(|key| *key = Some(T::default())).is_some()
    }
    let fills =
        [fill::<String>, fill::<Bytes>, fill::<Vec<u8>>, fill::<()>, fill::<i64>, fill::<i32>, fill::<i16>];
    let _ = fills.iter().any(|fill| fill(key));
}

fn no_stand_in(key_type: &str) -> BoxError {
    format!("a record has no key, but an operator needs a {key_type}: give the stream the key type Option<{key_type}>")
        .into()
}

/// Counts a record that an operator cannot use.
pub(crate) fn skip(context: &mut TaskContext, reason: &'static str) -> Outcome {
    context.drop_record(reason);
    Ok(())
}

pub(crate) const NO_KEY: &str = "the record has no key";
pub(crate) const NO_VALUE: &str = "the record has no value";
pub(crate) const NO_KEY_OR_VALUE: &str = "the record has no key or no value";
pub(crate) const NOT_LATEST: &str = "the versioned table has a newer row";

//! Null keys and values. A record holds `None` for a null, except that a type such as `Option<T>` has a value of its
//! own for it, which its serde recognizes. Only the closures of `_nullable` operators get a `None`. The other operators
//! count each null that they keep from their closure: see "Null keys and values" in `docs/streams/dsl.md`.

use std::any::{Any, TypeId, type_name};
use std::borrow::Cow;

use bytes::Bytes;
use streams_topology::{BoxError, Item, NullPart, Outcome, SerdeOf, TaskContext};

/// `item`, unless it is a null in either form.
pub(crate) fn present<'a, T: Item>(serde: &SerdeOf<T>, item: Option<&'a T>) -> Option<&'a T> {
    item.filter(|item| !serde.is_null(item))
}

/// `item`, unless it is a null in either form.
pub(crate) fn into_present<T: Item>(serde: &SerdeOf<T>, item: Option<T>) -> Option<T> {
    item.filter(|item| !serde.is_null(item))
}

/// The key that a closure gets.
pub(crate) fn shown<'a, K: Item>(
    context: &mut TaskContext,
    key: Option<&'a K>,
) -> Result<Cow<'a, K>, BoxError> {
    key.map_or_else(|| stand_in(context).map(Cow::Owned), |key| Ok(Cow::Borrowed(key)))
}

/// The key that a closure gets for a record without one. Many topics have no keys, and their programs ignore the key.
fn stand_in<K: Item>(context: &mut TaskContext) -> Result<K, BoxError> {
    let key = key_of("", 0).ok_or_else(|| no_stand_in(type_name::<K>()))?;
    let remedy = "give the stream a key type such as Option<String>, or use a _nullable operator";
    context.note_unseen_null(NullPart::Key, "the closure gets an empty key or zero in its place", remedy)?;
    Ok(key)
}

/// The key that `selector` computes. If the record has no key and the result is only an echo of the stand-in, it is a
/// null as in Java, so that the record does not meet those whose key really is zero or empty.
pub(crate) fn selected<K: Item, KOut: Item>(
    context: &mut TaskContext,
    key: Option<&K>,
    selector: impl Fn(&K) -> KOut,
) -> Result<Option<KOut>, BoxError> {
    let result = selector(&*shown(context, key)?);
    if key.is_some() || !is_empty(&result) {
        return Ok(Some(result));
    }
    // Only a second call tells an echo from a zero that the selector has found in the value.
    let is_echo = other_key().is_some_and(|other| !is_empty(&selector(&other)));
    Ok((!is_echo).then_some(result))
}

/// A key and a value, either of which may be null.
type Pair<K, V> = (Option<K>, Option<V>);

/// What `mapper` gives for a record without a key. As in [`selected`], an echo of the stand-in is a null.
pub(crate) fn mapped_without_key<
    K: Item,
    V: Item,
    KOut: Item,
    VOut: Item,
    Pairs: IntoIterator<Item = (KOut, VOut)>,
>(
    context: &mut TaskContext,
    value: V,
    mapper: impl Fn(K, V) -> Result<Pairs, BoxError>,
) -> Result<Vec<Pair<KOut, VOut>>, BoxError> {
    let pairs = Vec::from_iter(mapper(stand_in(context)?, value.clone())?);
    // A value that only depends on the key, such as its length, must not become a deletion.
    let may_be_key = |value: &VOut| TypeId::of::<VOut>() == TypeId::of::<K>() && is_empty(value);
    let is_doubtful = pairs.iter().any(|(key, value)| is_empty(key) || may_be_key(value));
    let others = if is_doubtful { other_key().and_then(|key| mapper(key, value).ok()) } else { None };
    let mut others = others.into_iter().flatten();
    let without_echoes = |(key, value): (KOut, VOut)| {
        let Some((other_key, other_value)) = others.next() else { return (Some(key), Some(value)) };
        let is_key_echo = is_empty(&key) && !is_empty(&other_key);
        let is_value_echo = may_be_key(&value) && is_other_key(&other_value);
        ((!is_key_echo).then_some(key), (!is_value_echo).then_some(value))
    };
    Ok(pairs.into_iter().map(without_echoes).collect())
}

/// The key of a closure's second call.
fn other_key<K: Item>() -> Option<K> {
    key_of("12345", 12345)
}

fn is_other_key(item: &dyn Any) -> bool {
    fn is<T: Item + PartialEq>(item: &dyn Any) -> bool {
        item.downcast_ref::<T>().is_some_and(|item| other_key::<T>().as_ref() == Some(item))
    }
    [is::<String>, is::<Bytes>, is::<Vec<u8>>, is::<i64>, is::<i32>, is::<i16>].iter().any(|is| is(item))
}

/// `text` or `number` as a key, for the types that have a stand-in.
fn key_of<K: Item>(text: &str, number: i16) -> Option<K> {
    fn fill<T: 'static>(key: &mut dyn Any, make: impl FnOnce() -> T) {
        if let Some(key) = key.downcast_mut::<Option<T>>() {
            *key = Some(make());
        }
    }
    let mut key: Option<K> = None;
    fill(&mut key, || text.to_owned());
    fill(&mut key, || Bytes::copy_from_slice(text.as_bytes()));
    fill(&mut key, || text.as_bytes().to_vec());
    fill(&mut key, || ());
    fill(&mut key, || i64::from(number));
    fill(&mut key, || i32::from(number));
    fill(&mut key, || number);
    key
}

/// Whether the key is an empty text, empty bytes or zero.
fn is_empty(key: &dyn Any) -> bool {
    fn is_default<T: Default + PartialEq + 'static>(key: &dyn Any) -> bool {
        key.downcast_ref::<T>().is_some_and(|key| *key == T::default())
    }
    let texts = [is_default::<String>, is_default::<Bytes>, is_default::<Vec<u8>>];
    let signed = [is_default::<i64>, is_default::<i32>, is_default::<i16>];
    let unsigned = [is_default::<u64>, is_default::<u32>, is_default::<u16>];
    [texts, signed, unsigned].as_flattened().iter().any(|is_default| is_default(key))
}

/// Counts a record without a value that an operator passes on without asking its closure.
pub(crate) fn pass_unseen(context: &mut TaskContext, remedy: &str) -> Outcome {
    context.note_unseen_null(NullPart::Value, "the record passes without a call of the closure", remedy)
}

/// Drops a record without a value without asking the closure, if the application allows that.
pub(crate) fn drop_unseen(context: &mut TaskContext, remedy: &str) -> Outcome {
    context.check_dropped_null(remedy)?;
    skip(context, NO_VALUE)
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

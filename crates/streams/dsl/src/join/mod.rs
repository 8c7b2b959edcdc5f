//! Joins: of two streams, of a stream and a table, and of two tables by their key or by a foreign key.

mod foreign;
mod grace_buffer;
mod lookup;
mod stream_sides;
mod streams;
mod tables;
mod unmatched;

use std::sync::Arc;

use streams_topology::{BoxError, Item, TaskContext};

use crate::nulls::shown;

/// Which rows a join keeps if they have no partner.
#[derive(Clone, Copy, PartialEq)]
enum JoinType {
    Inner,
    Left,
    Outer,
}

impl JoinType {
    /// Whether the left side and the right side keep a row without a partner.
    fn keeps(self) -> [bool; 2] {
        [self != JoinType::Inner, self == JoinType::Outer]
    }
}

/// Joins the values of a key. `None` is a null or a missing row, and the result is `None` if the join has no row for
/// these values.
type Joiner<K, L, R, Out> = Arc<
    dyn Fn(&mut TaskContext, Option<&K>, Option<&L>, Option<&R>) -> Result<Option<Out>, BoxError>
        + Send
        + Sync,
>;

fn without_key<K, L, R, Out>(
    joiner: impl Fn(Option<&L>, Option<&R>) -> Option<Result<Out, BoxError>> + Send + Sync + 'static,
) -> Joiner<K, L, R, Out> {
    Arc::new(move |_, _, left, right| joiner(left, right).transpose())
}

fn with_key<K: Item, L, R, Out>(
    joiner: impl Fn(&K, Option<&L>, Option<&R>) -> Option<Result<Out, BoxError>> + Send + Sync + 'static,
) -> Joiner<K, L, R, Out> {
    Arc::new(move |context, key, left, right| joiner(&*shown(context, key)?, left, right).transpose())
}

/// The joiner as the right side of a join calls it, with its own value first.
fn mirrored<K: Item, L: Item, R: Item, Out: Item>(joiner: Joiner<K, L, R, Out>) -> Joiner<K, R, L, Out> {
    Arc::new(move |context, key, right, left| joiner(context, key, left, right))
}

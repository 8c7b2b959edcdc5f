//! The options of the operators whose names end in `_with`. Options hold the serdes of their operator. `new` and
//! `named` need types that have a default serde, and `with` takes serdes, so a missing serde is a compile error.

mod joins;
mod materialized;
mod topics;

use streams_topology::{Data, SerdeOf};

pub(crate) use joins::KeyPartitioner;
pub use joins::{Joined, StreamJoined, TableJoined};
pub use materialized::Materialized;
pub(crate) use materialized::StoreOptions;
pub(crate) use topics::Partitioner;
pub use topics::{Consumed, Grouped, Produced, Repartitioned};

/// The serde of an option.
pub(crate) struct Choice<T> {
    serde: SerdeOf<T>,
    is_given: bool,
}

impl<T> Choice<T> {
    pub fn given(serde: SerdeOf<T>) -> Choice<T> {
        Choice { serde, is_given: true }
    }

    pub fn of_type() -> Choice<T>
    where
        T: Data,
    {
        Choice { serde: T::serde(), is_given: false }
    }

    /// The given serde, else the one that the stream or table has had so far, else the default of the type.
    pub fn or(&self, inherited: Option<&SerdeOf<T>>) -> SerdeOf<T> {
        inherited.filter(|_| !self.is_given).unwrap_or(&self.serde).clone()
    }

    pub fn if_given(&self) -> Option<&SerdeOf<T>> {
        self.is_given.then_some(&self.serde)
    }
}

/// Implements `new`, `with` and `Default` for options that have the function `of`, which takes a choice for each serde.
macro_rules! constructors {
    ($options:ident, $($serde:ident: $type:ident),+) => {
        impl<$($type: streams_topology::Data),+> $options<$($type),+> {
            /// Options with the serdes that the stream or table has had so far, or else those of the types.
            pub fn new() -> Self {
                Self::of($(super::Choice::<$type>::of_type()),+)
            }
        }

        impl<$($type: streams_topology::Data),+> Default for $options<$($type),+> {
            fn default() -> Self {
                Self::new()
            }
        }

        impl<$($type),+> $options<$($type),+> {
            /// Options with the given serdes.
            pub fn with($($serde: streams_topology::SerdeOf<$type>),+) -> Self {
                Self::of($(super::Choice::given($serde)),+)
            }
        }
    };
}

/// Implements `named` for options that have the method `name`.
macro_rules! named {
    ($options:ident, $($type:ident),+) => {
        impl<$($type: streams_topology::Data),+> $options<$($type),+> {
            /// Short for `new().name(name)`.
            pub fn named(name: &str) -> Self {
                Self::new().name(name)
            }
        }
    };
}

use {constructors, named};

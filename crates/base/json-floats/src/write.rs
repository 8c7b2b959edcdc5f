//! A serializer that passes everything on to another, except the floats that JSON lacks.

use serde::ser::{self, Error, Serialize, Serializer};

use crate::{INFINITY, NAN, NEG_INFINITY};

/// What becomes of NaN and infinity.
#[derive(Clone, Copy, Debug)]
pub enum NonFinite {
    /// An error.
    Refused,
    /// `"NaN"`, `"Infinity"` or `"-Infinity"`.
    Named,
    /// `{"double": "NaN"}`, which an Avro union cannot mistake for a string.
    Tagged,
}

impl NonFinite {
    /// The value, with this rule for all its floats.
    pub fn apply<T: Serialize + ?Sized>(self, value: &T) -> impl Serialize {
        With { inner: value, rule: self }
    }

    #[cold]
    fn write<S: Serializer>(self, number: f64, serializer: S) -> Result<S::Ok, S::Error> {
        let name = match number {
            f64::INFINITY => INFINITY,
            f64::NEG_INFINITY => NEG_INFINITY,
            _ => NAN,
        };
        match self {
            NonFinite::Refused => Err(S::Error::custom(format_args!("JSON has no number {name}"))),
            NonFinite::Named => serializer.serialize_str(name),
            NonFinite::Tagged => serializer.collect_map([("double", name)]),
        }
    }
}

/// A value, a serializer, or the serializer of a compound value.
struct With<T> {
    inner: T,
    rule: NonFinite,
}

impl<T: Serialize + ?Sized> Serialize for With<&T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.inner.serialize(With { inner: serializer, rule: self.rule })
    }
}

type Name = &'static str;

macro_rules! scalars {
    ($($method:ident($($argument:ident: $type:ty),*);)*) => {$(
        fn $method(self, $($argument: $type),*) -> Result<S::Ok, S::Error> {
            self.inner.$method($($argument),*)
        }
    )*};
}

macro_rules! wrappers {
    ($($method:ident($($argument:ident: $type:ty),*);)*) => {$(
        fn $method<T: Serialize + ?Sized>(self, $($argument: $type,)* value: &T) -> Result<S::Ok, S::Error> {
            self.inner.$method($($argument,)* &self.rule.apply(value))
        }
    )*};
}

macro_rules! compounds {
    ($($method:ident($($argument:ident: $type:ty),*) -> $compound:ident;)*) => {$(
        type $compound = With<S::$compound>;

        fn $method(self, $($argument: $type),*) -> Result<Self::$compound, S::Error> {
            Ok(With { inner: self.inner.$method($($argument),*)?, rule: self.rule })
        }
    )*};
}

impl<S: Serializer> Serializer for With<S> {
    type Ok = S::Ok;
    type Error = S::Error;

    fn serialize_f32(self, number: f32) -> Result<S::Ok, S::Error> {
        if number.is_finite() {
            self.inner.serialize_f32(number)
        } else {
            self.rule.write(number.into(), self.inner)
        }
    }

    fn serialize_f64(self, number: f64) -> Result<S::Ok, S::Error> {
        if number.is_finite() {
            self.inner.serialize_f64(number)
        } else {
            self.rule.write(number, self.inner)
        }
    }

    fn collect_str<T: std::fmt::Display + ?Sized>(self, value: &T) -> Result<S::Ok, S::Error> {
        self.inner.collect_str(value)
    }

    scalars! {
        serialize_bool(value: bool);
        serialize_i8(value: i8);
        serialize_i16(value: i16);
        serialize_i32(value: i32);
        serialize_i64(value: i64);
        serialize_i128(value: i128);
        serialize_u8(value: u8);
        serialize_u16(value: u16);
        serialize_u32(value: u32);
        serialize_u64(value: u64);
        serialize_u128(value: u128);
        serialize_char(value: char);
        serialize_str(value: &str);
        serialize_bytes(value: &[u8]);
        serialize_none();
        serialize_unit();
        serialize_unit_struct(name: Name);
        serialize_unit_variant(name: Name, index: u32, variant: Name);
    }

    wrappers! {
        serialize_some();
        serialize_newtype_struct(name: Name);
        serialize_newtype_variant(name: Name, index: u32, variant: Name);
    }

    compounds! {
        serialize_seq(length: Option<usize>) -> SerializeSeq;
        serialize_tuple(length: usize) -> SerializeTuple;
        serialize_tuple_struct(name: Name, length: usize) -> SerializeTupleStruct;
        serialize_tuple_variant(name: Name, index: u32, variant: Name, length: usize) -> SerializeTupleVariant;
        serialize_map(length: Option<usize>) -> SerializeMap;
        serialize_struct(name: Name, length: usize) -> SerializeStruct;
        serialize_struct_variant(name: Name, index: u32, variant: Name, length: usize) -> SerializeStructVariant;
    }
}

macro_rules! members {
    ($($compound:ident::$method:ident($($key:ident)?) { $($more:item)? })*) => {$(
        impl<S: ser::$compound> ser::$compound for With<S> {
            type Ok = S::Ok;
            type Error = S::Error;

            fn $method<T: Serialize + ?Sized>(&mut self, $($key: Name,)? value: &T) -> Result<(), S::Error> {
                self.inner.$method($($key,)? &self.rule.apply(value))
            }

            fn end(self) -> Result<S::Ok, S::Error> {
                self.inner.end()
            }

            $($more)?
        }
    )*};
}

members! {
    SerializeSeq::serialize_element() {}
    SerializeTuple::serialize_element() {}
    SerializeTupleStruct::serialize_field() {}
    SerializeTupleVariant::serialize_field() {}
    SerializeStruct::serialize_field(key) {}
    SerializeStructVariant::serialize_field(key) {}
    SerializeMap::serialize_value() {
        // serde_json itself refuses a key that is not finite.
        fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), S::Error> {
            self.inner.serialize_key(key)
        }
    }
}

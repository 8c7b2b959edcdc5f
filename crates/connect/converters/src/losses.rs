//! What Kafka's and Confluent's converters change or drop without a word. Here it is a bad record, unless the connector
//! accepts that loss.

use std::cell::{Cell, Ref, RefCell};
use std::rc::Rc;

use connect_api::{AcceptedLosses, Health, Loss, Result, Type};

#[derive(Clone, Copy, Debug)]
pub(crate) enum Change {
    /// With JSON's name of the type that was found, and the declared type.
    Misfit(&'static str, Type),
    LongNumber,
    EmptyArray,
    UnknownField,
    DuplicateKey,
    TrailingText,
    InvalidText,
    UnmappableCharacter,
    KeyMilliseconds,
    UnsignedInteger,
    NullCollection,
}

impl Change {
    /// The kind of loss, what the converter would do, and how to avoid that.
    fn describe(self) -> (Loss, &'static str, &'static str) {
        match self {
            Change::Misfit(..) => (Loss::WrongType, "change a value", "correct the producer or the schema"),
            Change::LongNumber => {
                (Loss::Rounding, "round a long JSON number to a double", "write JSON, or make it a string")
            }
            Change::EmptyArray => (
                Loss::OmittedField,
                "leave out an empty array, whose type Avro needs",
                "write JSON, or leave the payload unexpanded",
            ),
            Change::UnknownField => {
                (Loss::OmittedField, "drop a field that the schema lacks", "add it to the schema")
            }
            Change::DuplicateKey => (
                Loss::OverwrittenField,
                "keep only the last value of a repeated name",
                "correct the producer",
            ),
            Change::TrailingText => (
                Loss::OmittedField,
                "drop the text after the first JSON value",
                "produce one value per record",
            ),
            Change::InvalidText => (
                Loss::InvalidText,
                "replace invalid text with U+FFFD",
                "use ByteArrayConverter, or the converter and the converter.encoding that fit the producer",
            ),
            Change::UnmappableCharacter => (
                Loss::InvalidText,
                "replace characters with question marks",
                "set its key converter.encoding=UTF-8",
            ),
            Change::KeyMilliseconds => (
                Loss::Rounding,
                "write a time in a key without its milliseconds",
                "use another key.converter than StringConverter, or format the time with TimestampConverter",
            ),
            Change::UnsignedInteger => (
                Loss::Overflow,
                "read an unsigned integer of 2^63 or more as a negative one",
                "produce it as a string or a decimal",
            ),
            Change::NullCollection => (
                Loss::NullValue,
                "write a null array or map as an empty one",
                "use another converter than ProtobufConverter",
            ),
        }
    }
}

/// The losses that one converter may cause. Its encoders and decoders have clones.
#[derive(Clone, Default)]
pub(crate) struct Losses {
    /// A copy from `health`, which would take a lock for each value.
    accepted: Rc<Cell<AcceptedLosses>>,
    health: Rc<RefCell<Health>>,
}

impl Losses {
    pub fn set_health(&self, health: &Health) {
        self.accepted.set(health.accepted_losses());
        self.health.replace(health.clone());
    }

    pub fn health(&self) -> Ref<'_, Health> {
        self.health.borrow()
    }

    pub fn accepts(&self, loss: Loss) -> bool {
        self.accepted.get().contains(loss)
    }

    /// The error has no value, because a status is less private than a record.
    #[cold]
    pub fn check(&self, change: Change, field: Option<&str>) -> Result<()> {
        let (loss, action, keep) = change.describe();
        if self.accepts(loss) {
            return Ok(());
        }
        let mut what = format!("The converter would {action}");
        if let Some(name) = field {
            what += &format!(", in the field {name}");
        }
        if let Change::Misfit(found, declared) = change {
            what += &format!(", because this JSON {found} does not fit the type {declared}");
        }
        Err(loss.refusal(what, keep))
    }
}

//! Carries an edit over to the original bytes of a Protobuf message, which may have what its JSON lacks: unknown fields,
//! or `-0.0`. A field is edited if it differs between the encodings of the old and the new JSON. All others are copied.
//!
//! All bytes here have been decoded before, so they are valid and their depth is limited.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use prost_reflect::prost::encoding::{
    DecodeContext, WireType, decode_key, decode_varint, encode_key, encode_varint, key_len, skip_field,
};
use prost_reflect::{Kind, MessageDescriptor};

use crate::Error;

/// One occurrence of a field.
#[derive(Clone, Copy)]
struct Field<'a> {
    number: u32,
    wire_type: WireType,
    raw: &'a [u8],
    /// The bytes without the tag and the length.
    body: &'a [u8],
}

/// The fields of a message by their numbers. The entries of a map are sorted by key, because their order is random.
struct Message<'a> {
    descriptor: &'a MessageDescriptor,
    fields: BTreeMap<u32, Vec<Field<'a>>>,
}

#[derive(PartialEq)]
enum Shape {
    Unknown,
    Scalar,
    Single(MessageDescriptor),
    /// The items of a list, or the entries of a map.
    Repeated(MessageDescriptor),
}

/// `unedited` and `edited` are the encodings of the old and the new JSON.
pub fn merge(
    descriptor: &MessageDescriptor,
    original: &[u8],
    unedited: &[u8],
    edited: &[u8],
) -> Result<Vec<u8>, Error> {
    merge_sorted(descriptor, original, &sorted(descriptor, unedited), &sorted(descriptor, edited))
}

/// The size of the fields that the schema lacks, at any depth.
pub fn unknown_bytes(descriptor: &MessageDescriptor, bytes: &[u8]) -> usize {
    let message = Message::new(descriptor, bytes);
    let size = |field: &Field<'_>| match message.shape(field.number) {
        Shape::Unknown => field.raw.len(),
        Shape::Scalar => 0,
        Shape::Single(inner) | Shape::Repeated(inner) => unknown_bytes(&inner, field.body),
    };
    message.fields.values().flatten().map(size).sum()
}

/// The same bytes for equal messages.
fn sorted(descriptor: &MessageDescriptor, bytes: &[u8]) -> Vec<u8> {
    let message = Message::new(descriptor, bytes);
    let mut out = Vec::with_capacity(bytes.len());
    for field in message.fields.values().flatten() {
        match message.shape(field.number) {
            Shape::Unknown | Shape::Scalar => out.extend(field.raw),
            Shape::Single(inner) | Shape::Repeated(inner) => {
                field.write(&sorted(&inner, field.body), &mut out)
            }
        }
    }
    out
}

fn merge_sorted(
    descriptor: &MessageDescriptor,
    original: &[u8],
    unedited: &[u8],
    edited: &[u8],
) -> Result<Vec<u8>, Error> {
    if unedited == edited {
        return Ok(original.to_vec());
    }
    let messages = [original, unedited, edited].map(|bytes| Message::new(descriptor, bytes));
    let [_, before, after] = &messages;
    let mut changed = BTreeMap::new();
    for &number in BTreeSet::from_iter(before.fields.keys().chain(after.fields.keys())) {
        let [own, old, new] = messages.each_ref().map(|message| message.get(number));
        if old.iter().map(|field| field.raw).eq(new.iter().map(|field| field.raw)) {
            continue;
        }
        let mut bytes = Vec::new();
        match (after.shape(number), new) {
            (Shape::Unknown, _) => continue,
            // An `Any` can get another type.
            (Shape::Single(inner), [field]) if before.shape(number) == after.shape(number) => {
                field.write(&merge_sorted(&inner, &joined(own), &joined(old), field.body)?, &mut bytes);
            }
            (Shape::Repeated(inner), _) => {
                for (field, source) in new.iter().zip(sources(&inner, own, old, new)?) {
                    match source.and_then(|index| own.get(index).zip(old.get(index))) {
                        Some((own, old)) => {
                            field.write(&merge_sorted(&inner, own.body, old.body, field.body)?, &mut bytes);
                        }
                        None => bytes.extend(field.raw),
                    }
                }
            }
            _ => bytes.extend(new.iter().flat_map(|field| field.raw)),
        }
        changed.insert(number, bytes);
    }
    let mut out = Vec::with_capacity(original.len());
    for field in fields(original) {
        match changed.get_mut(&field.number) {
            // This empties the bytes, so they take the place of the field's first occurrence.
            Some(bytes) => out.append(bytes),
            None => out.extend(field.raw),
        }
    }
    out.extend(changed.into_values().flatten());
    Ok(out)
}

/// For each new item, the index of the old one from which it comes. An item may move or change, but not both.
fn sources<'a>(
    item: &MessageDescriptor,
    own: &[Field<'a>],
    old: &[Field<'a>],
    new: &[Field<'a>],
) -> Result<Vec<Option<usize>>, Error> {
    let identity = |field: &Field<'a>| if item.is_map_entry() { field.map_key() } else { field.raw };
    let stays = |index: &usize| old.get(*index).map(identity) == new.get(*index).map(identity);
    let mut moved: BTreeMap<&[u8], VecDeque<usize>> = BTreeMap::new();
    for (index, field) in old.iter().enumerate().filter(|(index, _)| !stays(index)) {
        moved.entry(identity(field)).or_default().push_back(index);
    }
    let mut sources = Vec::with_capacity(new.len());
    let mut added = BTreeSet::new();
    for (index, field) in new.iter().enumerate() {
        let source = if stays(&index) {
            Some(index)
        } else {
            moved.get_mut(identity(field)).and_then(VecDeque::pop_front)
        };
        if source.is_none() {
            added.insert(index);
        }
        sources.push(source);
    }
    let removed: BTreeSet<usize> = moved.into_values().flatten().collect();
    if removed == added && !item.is_map_entry() {
        return Ok((0..).zip(sources).map(|(index, source)| source.or(Some(index))).collect());
    }
    let hides_fields =
        |index: &usize| own.get(*index).is_some_and(|field| unknown_bytes(item, field.body) > 0);
    if !added.is_empty() && removed.iter().any(hides_fields) {
        return Err(Error::Input(format!(
            "a {} of the original has unknown fields, and it is unclear to which new item they belong. Change items in \
             one edit, and add, remove or move them in another. To drop the fields, choose a subject",
            item.name()
        )));
    }
    Ok(sources)
}

/// A message that occurs several times is the sum of its parts.
fn joined(parts: &[Field<'_>]) -> Vec<u8> {
    parts.iter().flat_map(|part| part.body).copied().collect()
}

fn fields(mut rest: &[u8]) -> impl Iterator<Item = Field<'_>> {
    std::iter::from_fn(move || {
        let start = Some(rest).filter(|rest| !rest.is_empty())?;
        let (number, wire_type) = decode_key(&mut rest).ok()?;
        let after_key = rest;
        skip_field(wire_type, number, &mut rest, DecodeContext::default()).ok()?;
        let mut body = after_key.get(..after_key.len() - rest.len())?;
        match wire_type {
            WireType::LengthDelimited => _ = decode_varint(&mut body).ok()?,
            WireType::StartGroup => body = body.get(..body.len().checked_sub(key_len(number))?)?,
            _ => {}
        }
        Some(Field { number, wire_type, raw: start.get(..start.len() - rest.len())?, body })
    })
}

impl<'a> Field<'a> {
    /// Appends this field with another body.
    fn write(&self, body: &[u8], out: &mut Vec<u8>) {
        encode_key(self.number, self.wire_type, out);
        if self.wire_type == WireType::StartGroup {
            out.extend(body);
            encode_key(self.number, WireType::EndGroup, out);
        } else {
            encode_varint(body.len() as u64, out);
            out.extend(body);
        }
    }

    /// Writers may leave out the key 0.
    fn map_key(&self) -> &'a [u8] {
        let key = fields(self.body).filter(|field| field.number == 1).last();
        key.map(|key| key.body).filter(|key| key.iter().any(|byte| *byte != 0)).unwrap_or_default()
    }
}

impl<'a> Message<'a> {
    fn new(descriptor: &'a MessageDescriptor, bytes: &'a [u8]) -> Message<'a> {
        let mut by_number: BTreeMap<u32, Vec<Field<'a>>> = BTreeMap::new();
        for field in fields(bytes) {
            by_number.entry(field.number).or_default().push(field);
        }
        for (number, entries) in &mut by_number {
            if descriptor.get_field(*number).is_some_and(|field| field.is_map()) {
                // Of two entries with the same key, the last one counts.
                let by_key = BTreeMap::from_iter(entries.iter().map(|entry| (entry.map_key(), *entry)));
                *entries = by_key.into_values().collect();
            }
        }
        Message { descriptor, fields: by_number }
    }

    fn get(&self, number: u32) -> &[Field<'a>] {
        self.fields.get(&number).map_or(&[], Vec::as_slice)
    }

    fn shape(&self, number: u32) -> Shape {
        if number == 2 && self.descriptor.full_name() == "google.protobuf.Any" {
            let url = self.get(1).last().and_then(|url| str::from_utf8(url.body).ok());
            let name = url.and_then(|url| url.rsplit('/').next()).unwrap_or_default();
            return self
                .descriptor
                .parent_pool()
                .get_message_by_name(name)
                .map_or(Shape::Scalar, Shape::Single);
        }
        let own =
            self.descriptor.get_field(number).map(|field| (field.kind(), field.is_list() || field.is_map()));
        match own
            .or_else(|| self.descriptor.get_extension(number).map(|field| (field.kind(), field.is_list())))
        {
            Some((Kind::Message(inner), true)) => Shape::Repeated(inner),
            Some((Kind::Message(inner), false)) => Shape::Single(inner),
            Some(_) => Shape::Scalar,
            None => Shape::Unknown,
        }
    }
}

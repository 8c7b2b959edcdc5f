//! Whether a reader's Avro schema reads all data of a writer's: the rules of schema resolution in the specification.
//! Unlike Avro's Java library, it also refuses a logical type that gives the same bytes another value.

use std::collections::{BTreeMap, BTreeSet};

use super::logical::Logical;
use super::{Avro, Field, Id, Kind, Node, split_name};
use crate::readable::time::{MICROS, MILLIS, Meaning, Time};
use crate::search::Search;

struct Comparison<'a> {
    reader: &'a Avro,
    writer: &'a Avro,
}

pub(crate) fn compare(reader: &Avro, writer: &Avro, search: &mut Search) {
    search.at("", |search| Comparison { reader, writer }.nodes(reader.root, writer.root, search));
}

impl Comparison<'_> {
    fn nodes(&self, read: Id, written: Id, search: &mut Search) {
        let (reader, writer) = (&self.reader.nodes[read], &self.writer.nodes[written]);
        if let Some(read) = self.reader.logical(read).and_then(unit)
            && let Some(written) = self.writer.logical(written).and_then(unit)
            && read != written
        {
            let predicate = format!(
                "is {read} in the {} schema and {written} in the {} schema, so a reader would get wrong values. Add a \
                 new field instead, or give the subject the compatibility level NONE",
                search.reader, search.writer
            );
            return search.report("LOGICAL_TYPE_CHANGED", "The type", predicate);
        }
        search.visit((read, written), |search| match (&reader.kind, &writer.kind) {
            (_, Kind::Union(branches)) => {
                for (index, branch) in branches.iter().enumerate() {
                    search.at(index, |search| self.nodes(read, *branch, search));
                }
            }
            (Kind::Union(branches), _) => self.branches(branches, written, search),
            (Kind::Array(read), Kind::Array(written)) => {
                search.at("items", |search| self.nodes(*read, *written, search))
            }
            (Kind::Map(read), Kind::Map(written)) => {
                search.at("values", |search| self.nodes(*read, *written, search))
            }
            (Kind::Long, Kind::Int)
            | (Kind::Float, Kind::Int | Kind::Long)
            | (Kind::Double, Kind::Int | Kind::Long | Kind::Float)
            | (Kind::String, Kind::Bytes)
            | (Kind::Bytes, Kind::String) => {}
            (read, written) if read.name() == written.name() => self.same_kind(reader, writer, search),
            (read, written) => search.changed("TYPE_MISMATCH", "The type", read.name(), written.name()),
        });
    }

    fn branches(&self, branches: &[Id], written: Id, search: &mut Search) {
        let writer = &self.writer.nodes[written];
        search.spend(branches.len() / 16);
        search.spend(branches.iter().map(|branch| aliases(&self.reader.nodes[*branch])).sum::<usize>() / 16);
        let mut candidates =
            branches.iter().filter(|branch| names_match(&self.reader.nodes[**branch], writer));
        if candidates.any(|branch| search.trial(|search| self.nodes(*branch, written, search))) {
            return;
        }
        match branches.iter().find(|branch| self.reader.type_name(**branch) == writer.type_name()) {
            Some(namesake) => self.nodes(*namesake, written, search),
            None => search.only_in_writer(
                "MISSING_UNION_BRANCH",
                format_args!("The type '{}'", writer.type_name()),
                "",
            ),
        }
    }

    fn same_kind(&self, reader: &Node, writer: &Node, search: &mut Search) {
        if !names_match(reader, writer) {
            search.at("name", |search| {
                search.changed("NAME_MISMATCH", "The name", reader.type_name(), writer.type_name())
            });
        }
        match (&reader.kind, &writer.kind) {
            (Kind::Fixed(read), Kind::Fixed(written)) if read != written => {
                search.at("size", |search| search.changed("FIXED_SIZE_MISMATCH", "The size", read, written));
            }
            (Kind::Enum { symbols: read, default: None }, Kind::Enum { symbols: written, .. }) => {
                search.spend(read.len() + written.len());
                let known: BTreeSet<&String> = read.iter().collect();
                for symbol in written.iter().filter(|symbol| !known.contains(symbol)) {
                    let (subject, why) =
                        (format_args!("The symbol '{symbol}'"), ", whose enum has no default");
                    search
                        .at("symbols", |search| search.only_in_writer("MISSING_ENUM_SYMBOLS", subject, why));
                }
            }
            _ => self.fields(reader.fields(), writer.fields(), search),
        }
    }

    fn fields(&self, read: &[Field], written: &[Field], search: &mut Search) {
        search.spend(written.len());
        let written: BTreeMap<&String, Id> = written.iter().map(|field| (&field.name, field.node)).collect();
        for (index, field) in read.iter().enumerate() {
            search.spend(1 + field.aliases.len());
            let names =
                [&field.name].into_iter().chain(field.aliases.iter().filter(|alias| **alias != field.name));
            let mut sources = names.filter_map(|name| written.get(name));
            let subject = format_args!("The field '{}'", field.name);
            search.at(format_args!("fields/{index}"), |search| match (sources.next(), sources.next()) {
                (Some(source), None) => search.at("type", |search| self.nodes(field.node, *source, search)),
                (Some(_), Some(_)) => {
                    search.report("NAME_MISMATCH", subject, "matches several fields through its aliases")
                }
                (None, _) if field.default.is_some() => {}
                (None, _) => search.only_in_reader(
                    "READER_FIELD_MISSING_DEFAULT_VALUE",
                    subject,
                    ", and has no default value",
                ),
            });
        }
    }
}

/// What a logical type's number counts. A precision and a time zone do not change that number.
fn unit(logical: Logical) -> Option<String> {
    Some(match logical {
        Logical::Decimal { shape, .. } => format!("a decimal with the scale {}", shape.scale?),
        Logical::BigDecimal => "a big-decimal".to_owned(),
        Logical::Time(Time { meaning, unit_nanos }) => {
            let kind = match meaning {
                Meaning::Date => return Some("a date".to_owned()),
                Meaning::Instant | Meaning::Local => "timestamp",
                Meaning::TimeOfDay | Meaning::Duration => "time",
            };
            let unit = match unit_nanos {
                MILLIS => "milliseconds",
                MICROS => "microseconds",
                _ => "nanoseconds",
            };
            format!("a {kind} in {unit}")
        }
        _ => return None,
    })
}

fn aliases(node: &Node) -> usize {
    node.named.as_ref().map_or(0, |named| named.aliases.len())
}

pub(super) fn names_match(reader: &Node, writer: &Node) -> bool {
    let (Some(read), Some(written)) = (&reader.named, &writer.named) else { return true };
    split_name(&read.full_name).1 == split_name(&written.full_name).1
        || read.aliases.contains(&written.full_name)
}

//! JSON to Avro's binary encoding. A missing field gets its default.

use serde_json::{Map, Value};

use super::logical::Logical;
use super::{Avro, Field, Id, Kind, varint};
use crate::readable::{self, Rounded};
use crate::{VALUE_DEPTH_MAX, excerpt};

/// Defaults and the search for a union's branch can multiply the work, so it is counted: a step for a value or 16 bytes.
const STEPS_MAX: usize = 20_000_000;
const MISMATCH_STEPS: usize = 20;
const LOGICAL_STEPS: usize = 10;

struct Encoder<'a> {
    avro: &'a Avro,
    bytes: Vec<u8>,
    steps: usize,
    /// In a default, a record may have members that are no fields.
    is_default: bool,
    form: Form<'a>,
}

/// How the logical types of a value are written.
#[derive(Clone, Copy)]
pub(crate) enum Form<'a> {
    /// Avro's JSON encoding, from a person or a program.
    Given,
    /// Avro's JSON encoding, from a default or a conversion.
    Trusted,
    Readable(&'a Rounded),
}

/// Where and why a value does not fit.
struct Mismatch {
    /// The innermost segment comes first.
    path: Vec<String>,
    reason: String,
    is_limit: bool,
    /// The reason is about a logical type, and says more than the list of a union's branches.
    is_logical: bool,
}

impl Mismatch {
    fn new(reason: String) -> Mismatch {
        Mismatch { path: Vec::new(), reason, is_limit: false, is_logical: false }
    }

    fn within(mut self, segment: impl ToString) -> Mismatch {
        self.path.push(excerpt(segment));
        self
    }

    fn detail(&self) -> (usize, bool) {
        (self.path.len(), self.is_logical)
    }

    fn text(mut self) -> String {
        self.path.reverse();
        format!("at /{}: {}", self.path.join("/"), self.reason)
    }
}

impl Avro {
    pub fn encode(&self, value: &Value, form: Form<'_>) -> Result<Vec<u8>, String> {
        let mut encoder = Encoder { avro: self, bytes: Vec::new(), steps: 0, is_default: false, form };
        encoder.value(self.root, value, 0).map_err(Mismatch::text)?;
        // Confluent's serializers write a schema "bytes" without the length.
        if matches!(self.nodes[self.root].kind, Kind::Bytes) {
            let mut content = encoder.bytes.as_slice();
            varint::read(&mut content);
            return Ok(content.to_vec());
        }
        Ok(encoder.bytes)
    }

    /// Whether a readable value may fit a branch of a union. Of an object only the names are checked, so that nested unions
    /// do not multiply the work.
    pub(super) fn may_fit(&self, branch: Id, value: &Value) -> bool {
        match (&self.nodes[branch].kind, value) {
            (Kind::Map(_), Value::Object(_)) => true,
            (Kind::Record { fields, .. }, Value::Object(members)) => {
                let is_given = |field: &&Field| members.contains_key(&field.name);
                fields.iter().filter(is_given).count() == members.len()
                    && fields.iter().all(|field| is_given(&field) || field.default.is_some())
            }
            _ => {
                let form = Form::Readable(&Rounded::default());
                Encoder { avro: self, bytes: Vec::new(), steps: 0, is_default: false, form }
                    .value(branch, value, 0)
                    .is_ok()
            }
        }
    }

    pub(super) fn check_defaults(&self) -> Result<(), String> {
        let mut encoder =
            Encoder { avro: self, bytes: Vec::new(), steps: 0, is_default: true, form: Form::Trusted };
        for node in &self.nodes[self.first_own..] {
            for field in node.fields() {
                let Some(default) = &field.default else { continue };
                encoder.bytes.clear();
                encoder.value(field.node, default, 0).map_err(|mismatch| {
                    format!(
                        "the default of the field {} in {} is invalid {}",
                        field.name,
                        node.type_name(),
                        mismatch.text()
                    )
                })?;
            }
        }
        Ok(())
    }
}

impl Encoder<'_> {
    fn value(&mut self, id: Id, value: &Value, depth: usize) -> Result<(), Mismatch> {
        let mismatch = |reason| Mismatch { is_logical: true, ..Mismatch::new(reason) };
        match (self.form, self.avro.logical(id)) {
            (Form::Readable(rounded), Some(logical)) if !value.is_null() => {
                self.steps += LOGICAL_STEPS + value.as_str().map_or(0, str::len);
                self.check_limits(depth)?;
                let plain = logical.read(value, rounded).map_err(mismatch)?;
                self.steps += plain.as_str().map_or(0, str::len);
                self.trusted(id, &plain, depth)
            }
            (Form::Given, Some(Logical::Decimal { shape, .. }))
                if from_latin1(value).is_some_and(|bytes| shape.is_mistaken_text(&bytes)) =>
            {
                self.steps += value.as_str().map_or(0, str::len);
                self.check_limits(depth)?;
                Err(mismatch(format!(
                    "{} would be stored as another number: in Avro's JSON encoding, a decimal is the bytes of its \
                     unscaled integer, like \"\\u0004\\u00e2\" for 12.50",
                    excerpt(value)
                )))
            }
            _ => self.plain(id, value, depth),
        }
    }

    fn trusted(&mut self, id: Id, value: &Value, depth: usize) -> Result<(), Mismatch> {
        let form = std::mem::replace(&mut self.form, Form::Trusted);
        let result = self.plain(id, value, depth);
        self.form = form;
        result
    }

    fn check_limits(&self, depth: usize) -> Result<(), Mismatch> {
        if depth > 2 * VALUE_DEPTH_MAX || self.steps > STEPS_MAX {
            let reason = "the value is too large or too deeply nested for this schema".to_owned();
            return Err(Mismatch { is_limit: true, ..Mismatch::new(reason) });
        }
        Ok(())
    }

    fn plain(&mut self, id: Id, value: &Value, depth: usize) -> Result<(), Mismatch> {
        self.steps += 1 + value.as_str().map_or(0, |text| text.len() / 16);
        self.check_limits(depth)?;
        let avro = self.avro;
        match (&avro.nodes[id].kind, value) {
            (Kind::Union(branches), _) => self.union(branches, value, depth),
            (Kind::Record { fields, .. }, Value::Object(members)) => self.record(fields, members, depth),
            (Kind::Array(item), Value::Array(items)) => self.block(items.len(), |encoder| {
                items.iter().enumerate().try_for_each(|(index, value)| {
                    encoder.value(*item, value, depth + 1).map_err(|mismatch| mismatch.within(index))
                })
            }),
            (Kind::Map(member), Value::Object(members)) => self.block(members.len(), |encoder| {
                members.iter().try_for_each(|(name, value)| {
                    encoder.steps += name.len() / 16;
                    encoder.sized(name.as_bytes());
                    encoder.value(*member, value, depth + 1).map_err(|mismatch| mismatch.within(name))
                })
            }),
            (kind, _) => self.scalar(kind, value).ok_or_else(|| self.expected(avro.type_name(id), value)),
        }
    }

    fn expected(&mut self, wanted: &str, value: &Value) -> Mismatch {
        self.steps += MISMATCH_STEPS;
        Mismatch::new(readable::expected(wanted, value))
    }

    fn scalar(&mut self, kind: &Kind, value: &Value) -> Option<()> {
        match kind {
            Kind::Null => value.as_null()?,
            Kind::Boolean => self.bytes.push(value.as_bool()?.into()),
            Kind::Int => self.long(i32::try_from(value.as_i64()?).ok()?.into()),
            Kind::Long => self.long(value.as_i64()?),
            // The cast would turn such a number into infinity. Java accepts it as a default.
            Kind::Float
                if !matches!(self.form, Form::Trusted)
                    && value.as_f64().is_some_and(|number| (number as f32).is_infinite()) =>
            {
                return None;
            }
            Kind::Float => self.bytes.extend((fraction(value, self.form)? as f32).to_le_bytes()),
            Kind::Double => self.bytes.extend(fraction(value, self.form)?.to_le_bytes()),
            Kind::String => self.sized(value.as_str()?.as_bytes()),
            // Java does not check the characters and the size of a default.
            Kind::Bytes | Kind::Fixed(_) if self.is_default => _ = value.as_str()?,
            Kind::Bytes => self.sized(&from_latin1(value)?),
            Kind::Fixed(size) => self.bytes.extend(from_latin1(value).filter(|bytes| bytes.len() == *size)?),
            Kind::Enum { symbols, .. } => {
                self.steps += symbols.len() / 16;
                self.long(symbols.iter().position(|symbol| value == symbol)? as i64);
            }
            _ => return None,
        }
        Some(())
    }

    fn record(
        &mut self,
        fields: &[Field],
        members: &Map<String, Value>,
        depth: usize,
    ) -> Result<(), Mismatch> {
        let mut used = 0;
        for field in fields {
            self.steps += field.name.len() / 16;
            let given = members.get(&field.name).inspect(|_| used += 1);
            let result = match (given, &field.default) {
                (Some(value), _) => self.value(field.node, value, depth + 1),
                (None, Some(default)) => self.trusted(field.node, default, depth + 1),
                (None, None) => Err(Mismatch::new("the field is missing and has no default".to_owned())),
            };
            result.map_err(|mismatch| mismatch.within(&field.name))?;
        }
        if used == members.len() || self.is_default {
            return Ok(());
        }
        self.steps += fields.len() * used / 16;
        let unknown = members.keys().find(|name| fields.iter().all(|field| field.name != **name));
        Err(Mismatch::new("the record has no such field".to_owned())
            .within(unknown.map_or("", String::as_str)))
    }

    /// Tries the branch that `{"type": value}` names, and then each branch with the bare value. A number is rounded only
    /// if no branch holds it exactly.
    fn union(&mut self, branches: &[Id], value: &Value, depth: usize) -> Result<(), Mismatch> {
        let avro = self.avro;
        self.steps += branches.len() / 16;
        let only_member =
            value.as_object().filter(|members| members.len() == 1).and_then(|members| members.iter().next());
        let wrapped = only_member.and_then(|(name, inner)| {
            branches.iter().position(|branch| avro.type_name(*branch) == name).map(|index| (index, inner))
        });
        let (start, mut deepest) = (self.bytes.len(), None::<Mismatch>);
        let is_exact =
            |branch: &Id| holds_exactly(&avro.nodes[*branch].kind, value) && avro.logical(*branch).is_none();
        let needless_rounding = |branch: &Id| {
            matches!(avro.nodes[*branch].kind, Kind::Float | Kind::Double)
                && branches.iter().any(|other| other != branch && is_exact(other))
                && !is_exact(branch)
        };
        let is_trusted = matches!(self.form, Form::Trusted);
        let bare = (0..branches.len()).filter(|index| is_trusted || !needless_rounding(&branches[*index]));
        for (index, candidate) in wrapped.into_iter().chain(bare.map(|index| (index, value))) {
            self.bytes.truncate(start);
            self.long(index as i64);
            match self.value(branches[index], candidate, depth + 1) {
                Err(mismatch) if !mismatch.is_limit => {
                    self.steps += MISMATCH_STEPS;
                    if deepest.as_ref().is_none_or(|deepest| mismatch.detail() > deepest.detail()) {
                        deepest = Some(mismatch);
                    }
                }
                result => return result,
            }
        }
        Err(deepest.filter(|deepest| wrapped.is_some() || deepest.detail() > (0, false)).unwrap_or_else(
            || {
                let names: Vec<&str> =
                    branches.iter().take(10).map(|branch| avro.type_name(*branch)).collect();
                self.expected(&format!("one of [{}]", names.join(", ")), value)
            },
        ))
    }

    fn block(
        &mut self,
        count: usize,
        items: impl FnOnce(&mut Self) -> Result<(), Mismatch>,
    ) -> Result<(), Mismatch> {
        if count > 0 {
            self.long(count as i64);
            items(self)?;
        }
        self.long(0);
        Ok(())
    }

    fn long(&mut self, number: i64) {
        varint::write(number, &mut self.bytes);
    }

    fn sized(&mut self, bytes: &[u8]) {
        self.long(bytes.len() as i64);
        self.bytes.extend_from_slice(bytes);
    }
}

pub(super) fn from_latin1(value: &Value) -> Option<Vec<u8>> {
    value.as_str()?.chars().map(|character| u8::try_from(character).ok()).collect()
}

/// Whether the value is a number that a reader gets back unchanged from this type.
fn holds_exactly(kind: &Kind, value: &Value) -> bool {
    let Value::Number(number) = value else { return false };
    match (kind, number.as_i128(), number.as_f64()) {
        (Kind::Int, Some(integer), _) => i32::try_from(integer).is_ok(),
        (Kind::Long, Some(integer), _) => i64::try_from(integer).is_ok(),
        (Kind::Float, Some(integer), _) => integer as f32 as i128 == integer,
        (Kind::Double, Some(integer), _) => integer as f64 as i128 == integer,
        // An `f32` arrives here widened, and the decoder reads a `float` by its shortest digits.
        (Kind::Float, None, Some(double)) => {
            let float = double as f32;
            f64::from(float) == double || float.to_string().parse() == Ok(double)
        }
        (Kind::Double, None, _) => true,
        _ => false,
    }
}

fn fraction(value: &Value, form: Form<'_>) -> Option<f64> {
    // The serdes do not know where the unions are. They write `{"double": "NaN"}` everywhere, which no string takes.
    let name = match (form, value) {
        (Form::Given, Value::Object(members)) if members.len() == 1 => members.get("double")?,
        _ => value,
    };
    match name.as_str() {
        Some("NaN") => Some(f64::NAN),
        Some("Infinity") => Some(f64::INFINITY),
        Some("-Infinity") => Some(f64::NEG_INFINITY),
        _ => value.as_f64(),
    }
}

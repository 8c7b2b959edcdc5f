//! Writes arrays, maps and structs: as PostgreSQL's arrays and hstore, or else as JSON.

use std::fmt::Write;

use base64::Engine;
use connect_api::{Error, Result, Schema, Type, Value};

use super::form::Form;
use super::render::Renderer;
use crate::database::{Kind, Literal, write_hex};

impl Renderer<'_> {
    pub(super) fn nested(self, value: &Value, form: &Form, kind: &Kind, out: &mut String) -> Result<()> {
        match (value, kind) {
            (Value::Array(items), Kind::Array(kind)) => {
                let delimiter = if **kind == Kind::Geometry { ':' } else { ',' };
                self.array(items, form, kind, delimiter, out)
            }
            (Value::Array(items), Kind::Boxes) => self.array(items, form, &Kind::Shape, ';', out),
            (_, Kind::Hstore) => {
                let mut json = String::new();
                self.json(value, form, &mut json)?;
                hstore_of_json(&json, out)
            }
            _ => self.json(value, form, out),
        }
    }

    fn array(
        self,
        items: &[Value],
        form: &Form,
        kind: &Kind,
        delimiter: char,
        out: &mut String,
    ) -> Result<()> {
        let (form, mut buffer) = (item_form(form), String::new());
        list(['{', delimiter, '}'], items, out, |item, out| {
            if let Value::Array(inner) = item {
                return self.array(inner, form, kind, delimiter, out);
            }
            match self.literal(item, form, kind, &mut buffer)? {
                Literal::Null => out.push_str("NULL"),
                Literal::Text(text) => quote(text, out),
                Literal::Bytes(bytes) => {
                    out.push_str("\\\\x");
                    write_hex(&bytes, out);
                }
                number => write_number(&number, out),
            }
            Ok(())
        })
    }

    fn json(self, value: &Value, form: &Form, out: &mut String) -> Result<()> {
        let member = |name: &str, value: &Value, form: &Form, out: &mut String| {
            write_string(name, out);
            out.push(':');
            self.json(value, form, out)
        };
        match (value, form) {
            (Value::Array(items), _) => {
                list(['[', ',', ']'], items, out, |item, out| self.json(item, item_form(form), out))
            }
            (Value::Map(map), _) => list(['{', ',', '}'], map.iter(), out, |(key, value), out| {
                member(&key.to_string(), value, &form_of_value(value), out)
            }),
            (Value::Struct(fields), Form::Nested | Form::Geometry) => {
                list(['{', ',', '}'], fields.iter(), out, |(field, value), out| {
                    member(&field.name, value, &Form::of(&field.schema), out)
                })
            }
            (Value::Boolean(truth), _) => write!(out, "{truth}").map_err(Error::data),
            _ => self.json_scalar(value, form, out),
        }
    }

    fn json_scalar(self, value: &Value, form: &Form, out: &mut String) -> Result<()> {
        match self.literal(value, form, &Kind::Other, &mut String::new())? {
            Literal::Null => out.push_str("null"),
            Literal::Text(text) => write_string(text, out),
            Literal::Bytes(bytes) => {
                write_string(&base64::engine::general_purpose::STANDARD.encode(bytes), out)
            }
            // JSON has no such numbers.
            Literal::Float32(number) if !number.is_finite() => write_string(&number.to_string(), out),
            Literal::Float64(number) if !number.is_finite() => write_string(&number.to_string(), out),
            number => write_number(&number, out),
        }
        Ok(())
    }
}

/// Debezium gives an hstore as a JSON object.
pub fn hstore_of_json(json: &str, out: &mut String) -> Result<()> {
    let entries: connect_api::JsonMap =
        serde_json::from_str(json).map_err(|_| Error::data("an hstore needs a map or a JSON object"))?;
    list([' ', ',', ' '], &entries, out, |(key, value), out| {
        quote(key, out);
        out.push_str("=>");
        match value {
            serde_json::Value::Null => out.push_str("NULL"),
            serde_json::Value::String(text) => quote(text, out),
            other => quote(&other.to_string(), out),
        }
        Ok(())
    })
}

fn list<T>(
    [open, delimiter, close]: [char; 3],
    items: impl IntoIterator<Item = T>,
    out: &mut String,
    mut write: impl FnMut(T, &mut String) -> Result<()>,
) -> Result<()> {
    out.push(open);
    for (place, item) in items.into_iter().enumerate() {
        out.extend((place > 0).then_some(delimiter));
        write(item, out)?;
    }
    out.push(close);
    Ok(())
}

fn item_form(form: &Form) -> &Form {
    if let Form::Array(item) = form { item } else { &Form::Nested }
}

fn form_of_value(value: &Value) -> Form {
    let schema = value
        .as_struct()
        .map(|fields| fields.schema().clone())
        .or_else(|| connect_api::values::infer_schema(value));
    Form::of(&schema.unwrap_or_else(|| Schema::of(Type::Map)))
}

fn quote(text: &str, out: &mut String) {
    out.push('"');
    for character in text.chars() {
        out.extend(matches!(character, '"' | '\\').then_some('\\'));
        out.push(character);
    }
    out.push('"');
}

fn write_string(text: &str, out: &mut String) {
    let _ = write!(out, "{}", serde_json::Value::from(text));
}

fn write_number(number: &Literal<'_>, out: &mut String) {
    let _ = match number {
        Literal::Integer(number) => write!(out, "{number}"),
        Literal::Float32(number) => write!(out, "{number:?}"),
        Literal::Float64(number) => write!(out, "{number:?}"),
        Literal::Decimal(digits) => write!(out, "{digits}"),
        Literal::Null | Literal::Text(_) | Literal::Bytes(_) => Ok(()),
    };
}

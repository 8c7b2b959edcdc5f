//! Finds the logical types that differ between two versions of an Avro schema. Confluent's registry ignores them, although
//! a reader with another scale or unit gets other values from the same bytes.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

/// A type, and the namespace that encloses it.
type Scoped<'a> = (&'a Value, &'a str);

/// The named types of a schema by their full names.
struct Names<'a>(BTreeMap<String, Scoped<'a>>);

/// A sentence for each change. Each list has a schema, and then the schemas that it imports.
pub fn between(old: &[Value], new: &[Value]) -> Vec<String> {
    let old_names = Names::of(old);
    let new_names = Names::of(new);
    let roots = old.first().zip(new.first());
    let mut pending = Vec::from_iter(roots.map(|(old, new)| ("The value".to_owned(), (old, ""), (new, ""))));
    let mut seen_records = BTreeSet::new();
    let mut changes = BTreeSet::new();
    while let Some((place, old, new)) = pending.pop() {
        for ((old, old_space), (new, new_space)) in pairs(old_names.branches(old), new_names.branches(new)) {
            changes.extend(change(old, new).map(|change| format!("{place} {change}")));
            for key in ["items", "values"] {
                if let Some((old, new)) = old.get(key).zip(new.get(key)) {
                    pending.push((place.clone(), (old, old_space), (new, new_space)));
                }
            }
            // A record may contain itself.
            if !seen_records.insert((std::ptr::from_ref(old), std::ptr::from_ref(new))) {
                continue;
            }
            let old_fields: BTreeMap<&str, &Value> =
                items(&old["fields"]).map(|field| (name(field), &field["type"])).collect();
            for field in items(&new["fields"]) {
                let aliases = items(&field["aliases"]).filter_map(Value::as_str);
                if let Some(earlier) =
                    [name(field)].into_iter().chain(aliases).find_map(|it| old_fields.get(it))
                {
                    pending.push((
                        format!("The field {}.{}", name(new), name(field)),
                        (*earlier, namespace((old, old_space))),
                        (&field["type"], namespace((new, new_space))),
                    ));
                }
            }
        }
    }
    changes.into_iter().collect()
}

fn change(old: &Value, new: &Value) -> Option<String> {
    let before = logical_type(old)?;
    let after = logical_type(new).filter(|after| *after != before)?;
    let is_same_unit = old["logicalType"] == new["logicalType"] && scale(old) == scale(new);
    let effect = match is_same_unit {
        true => "Programs with the lower precision may refuse the values of the others",
        false => {
            "A program with one version reads wrong values from the records of the other, without an error"
        }
    };
    Some(format!("changes from {before} to {after}. {effect}."))
}

fn logical_type(schema: &Value) -> Option<String> {
    Some(match schema["logicalType"].as_str()? {
        "decimal" => format!("decimal(precision {}, scale {})", schema["precision"], scale(schema)),
        other => other.to_owned(),
    })
}

fn scale(schema: &Value) -> i64 {
    schema["scale"].as_i64().unwrap_or(0)
}

/// The branches of two unions that hold the same values.
fn pairs<'a>(old: Vec<Scoped<'a>>, new: Vec<Scoped<'a>>) -> Vec<(Scoped<'a>, Scoped<'a>)> {
    if let ([old], [new]) = (old.as_slice(), new.as_slice()) {
        return vec![(*old, *new)];
    }
    let kind = |(schema, _): Scoped<'a>| match schema["type"].as_str().unwrap_or_default() {
        "record" | "fixed" => name(schema),
        other => other,
    };
    let new: BTreeMap<&str, Scoped<'a>> = new.into_iter().map(|branch| (kind(branch), branch)).collect();
    let promoted = |old| if kind(old) == "int" { new.get("long") } else { None };
    old.into_iter().filter_map(|old| Some((old, *new.get(kind(old)).or_else(|| promoted(old))?))).collect()
}

impl<'a> Names<'a> {
    fn of(schemas: &'a [Value]) -> Names<'a> {
        let mut names = BTreeMap::new();
        let mut pending: Vec<Scoped<'a>> = schemas.iter().map(|schema| (schema, "")).collect();
        while let Some((schema, outer)) = pending.pop() {
            let inner = namespace((schema, outer));
            if schema.get("name").is_some() {
                names.insert(format!("{inner}.{}", name(schema)), (schema, outer));
            }
            let parts = ["items", "values"].into_iter().filter_map(|key| schema.get(key));
            let fields = items(&schema["fields"]).map(|field| &field["type"]);
            pending.extend(items(schema).chain(parts).chain(fields).map(|part| (part, inner)));
        }
        Names(names)
    }

    /// The definitions of a type or of its branches, without plain primitive types.
    fn branches(&self, (schema, space): Scoped<'a>) -> Vec<Scoped<'a>> {
        let definition = |branch: &'a Value| match branch.as_str() {
            None => Some((branch, space)),
            Some(name) => {
                let full_names = [name.to_owned(), format!("{space}.{name}"), format!(".{name}")];
                full_names.iter().find_map(|name| self.0.get(name)).copied()
            }
        };
        let all = schema.as_array().map_or(std::slice::from_ref(schema), Vec::as_slice);
        all.iter().filter_map(definition).collect()
    }
}

/// The namespace of what is inside the type.
fn namespace((schema, outer): Scoped<'_>) -> &str {
    let of_name = schema["name"].as_str().and_then(|name| Some(name.rsplit_once('.')?.0));
    of_name.or(schema["namespace"].as_str()).unwrap_or(outer)
}

/// The name without its namespace.
fn name(schema: &Value) -> &str {
    schema["name"].as_str().and_then(|name| name.rsplit('.').next()).unwrap_or_default()
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn decimal(precision: u8, scale: u8) -> Value {
        json!({ "type": "bytes", "logicalType": "decimal", "precision": precision, "scale": scale })
    }

    fn record(field: Value) -> Value {
        json!({ "type": "record", "name": "shop.R", "fields": [
            { "name": "next", "type": ["null", "R"] }, { "name": "a", "type": field },
        ] })
    }

    #[test]
    fn changes_are_found_wherever_the_type_is() {
        let time = |base, name| json!({ "type": base, "logicalType": name });
        let list = |items| json!({ "type": "array", "items": items });
        let date = || time("int", "date");
        for (old, new, expected) in [
            (decimal(9, 2), decimal(9, 2), ""),
            (json!("bytes"), decimal(9, 2), ""),
            (json!([date(), decimal(9, 2)]), json!([decimal(9, 2), date()]), ""),
            (
                decimal(9, 2),
                decimal(9, 3),
                "R.a changes from decimal(precision 9, scale 2) to decimal(precision 9, scale 3). A",
            ),
            (decimal(9, 2), json!(["null", decimal(8, 2)]), "lower precision"),
            (list(decimal(9, 2)), list(decimal(9, 0)), "wrong values"),
            (
                json!([date(), decimal(9, 2)]),
                json!([time("long", "time-micros"), decimal(9, 2)]),
                "date to time-micros",
            ),
        ] {
            let found = between(&[record(old)], &[record(new)]);
            assert_eq!(found.len(), usize::from(!expected.is_empty()), "{found:?}");
            assert!(found.concat().contains(expected), "{found:?}");
        }
    }

    #[test]
    fn imports_and_aliases_are_followed() {
        let money = |scale| json!({ "type": "fixed", "name": "Money", "namespace": "shop", "logicalType": "decimal", "scale": scale });
        let mut renamed = record(json!("shop.Money"));
        renamed["fields"][1]["name"] = json!("b");
        renamed["fields"][1]["aliases"] = json!(["a"]);
        let found = between(&[record(json!("Money")), money(2)], &[renamed, money(3)]);
        assert!(found.concat().starts_with("The field R.b changes"), "{found:?}");
    }
}

//! Writes Debezium's forms of PostgreSQL's own geometric types as the text that PostgreSQL reads, and adapts WKB.

use std::fmt::Write;

use connect_api::{Struct, Value};

use super::event::member;

/// The types that Debezium gives as WKB. An extension of the value names the type.
pub const OUTLINES: [&str; 4] = ["box", "lseg", "path", "polygon"];
/// The codes of shapes in WKB.
const LINE_STRING: u32 = 2;
const POLYGON: u32 = 3;
/// PostGIS sets this bit of the code if an SRID follows it.
const HAS_SRID: u32 = 0x2000_0000;

/// The type among [`OUTLINES`] of the value, or of an array's first item that has one.
pub fn outline_type(value: &Value) -> Option<&'static str> {
    match value {
        Value::Struct(parts) => OUTLINES.into_iter().find(|name| extension(parts, "type") == Some(name)),
        Value::Array(items) => items.iter().find_map(outline_type),
        _ => None,
    }
}

/// `None` if the geometry is none of these types. `out` may then have a part of a text.
pub fn write(parts: &Struct, out: &mut String) -> Option<()> {
    if let Some(point) = point(parts) {
        return write_points(&[point], ("", ""), out);
    }
    if let Some(center) = member(parts, "center").as_struct() {
        let [x, y] = point(center)?;
        return write!(out, "<({x:?},{y:?}),{:?}>", number(parts, "radius")?).ok();
    }
    if let [Some(a), Some(b), Some(c)] = ["a", "b", "c"].map(|name| number(parts, name)) {
        return write!(out, "{{{a:?},{b:?},{c:?}}}").ok();
    }
    let Value::Bytes(wkb) = member(parts, "wkb") else { return None };
    let points = points(wkb)?;
    let is_closed = extension(parts, "closed") == Some("true");
    match (extension(parts, "type")?, points.as_slice()) {
        ("box", &[corner, _, opposite, ..]) => write_points(&[corner, opposite], ("", ""), out),
        ("path" | "polygon", all) if is_closed => write_points(all, ("(", ")"), out),
        ("lseg" | "path", all) => write_points(all, ("[", "]"), out),
        // WKB repeats the first point at the end.
        ("polygon", [own @ .., _]) => write_points(own, ("(", ")"), out),
        _ => None,
    }
}

fn extension<'a>(parts: &'a Struct, name: &str) -> Option<&'a str> {
    let Value::Map(extensions) = member(parts, "extensions") else { return None };
    extensions.get(name)?.as_str()
}

fn number(parts: &Struct, name: &str) -> Option<f64> {
    if let Value::Float64(number) = member(parts, name) { Some(*number) } else { None }
}

fn point(parts: &Struct) -> Option<[f64; 2]> {
    Some([number(parts, "x")?, number(parts, "y")?])
}

/// The points of a line string, or of a polygon without holes.
pub fn points(wkb: &[u8]) -> Option<Vec<[f64; 2]>> {
    let (order, mut rest) = wkb.split_first()?;
    let is_little_endian = *order == 1;
    let mut next = || {
        let (bytes, after) = rest.split_first_chunk()?;
        rest = after;
        Some(if is_little_endian { u32::from_le_bytes(*bytes) } else { u32::from_be_bytes(*bytes) })
    };
    match next()? {
        LINE_STRING => {}
        POLYGON if next()? == 1 => {}
        _ => return None,
    }
    let count = next()?;
    let (numbers, []) = rest.as_chunks() else { return None };
    let (pairs, []) = numbers.as_chunks::<2>() else { return None };
    let read = if is_little_endian { f64::from_le_bytes } else { f64::from_be_bytes };
    (pairs.len() == count as usize).then(|| pairs.iter().map(|pair| pair.map(read)).collect())
}

/// The same WKB with this SRID inside, as PostGIS extends the format, or without one if it is 0.
pub fn with_srid(wkb: &[u8], srid: u32) -> Option<Vec<u8>> {
    let (&order, rest) = wkb.split_first()?;
    let (&code, rest) = rest.split_first_chunk()?;
    let code = if order == 1 { u32::from_le_bytes(code) } else { u32::from_be_bytes(code) };
    let body = if code & HAS_SRID == 0 { rest } else { rest.get(4..)? };
    let bytes = if order == 1 { u32::to_le_bytes } else { u32::to_be_bytes };
    Some(match srid {
        0 => [&[order][..], &bytes(code & !HAS_SRID), body].concat(),
        _ => [&[order][..], &bytes(code | HAS_SRID), &bytes(srid), body].concat(),
    })
}

fn write_points(points: &[[f64; 2]], (open, close): (&str, &str), out: &mut String) -> Option<()> {
    out.push_str(open);
    for (place, [x, y]) in points.iter().enumerate() {
        write!(out, "{}({x:?},{y:?})", if place == 0 { "" } else { "," }).ok()?;
    }
    out.push_str(close);
    Some(())
}

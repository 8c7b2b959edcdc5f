//! PostgreSQL's geometric types, those of PostGIS, and the vectors of pgvector.

use connect_api::{Map, Schema, SchemaBuilder, Struct, Type, Value};
use connect_cdc::logical;
use connect_db_connections::postgres::bytea;

/// The codes of shapes in the format WKB.
const LINE_STRING: u32 = 2;
const POLYGON: u32 = 3;
/// In the extended WKB of PostGIS, this bit of the code says that a reference system follows.
const HAS_SRID: u32 = 0x2000_0000;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Shape {
    Point,
    Circle,
    Line,
    Box,
    Segment,
    Path,
    Polygon,
    Geometry,
    Geography,
    Vector,
    HalfVector,
    SparseVector,
}

impl Shape {
    pub fn named(name: &str, is_built_in: bool) -> Option<Shape> {
        Some(match (name, is_built_in) {
            ("point", true) => Shape::Point,
            ("circle", true) => Shape::Circle,
            ("line", true) => Shape::Line,
            ("box", true) => Shape::Box,
            ("lseg", true) => Shape::Segment,
            ("path", true) => Shape::Path,
            ("polygon", true) => Shape::Polygon,
            ("geometry", _) => Shape::Geometry,
            ("geography", _) => Shape::Geography,
            ("vector", _) => Shape::Vector,
            ("halfvec", _) => Shape::HalfVector,
            ("sparsevec", _) => Shape::SparseVector,
            _ => return None,
        })
    }

    pub fn schema(self) -> SchemaBuilder {
        let named = |name: &str| logical::named(Type::Struct, &format!("io.debezium.data.{name}"));
        let vector = |name: &str, items| SchemaBuilder::array(Schema::of(items)).name(name).version(1);
        match self {
            Shape::Point => logical::point(),
            Shape::Circle => (named("geometry.Circle").doc("Geometry (CIRCLE)").optional())
                .field("center", logical::point())
                .field("radius", Type::Float64),
            Shape::Line => (named("geometry.Line").doc("Geometry (LINE)").optional())
                .field("a", Type::Float64)
                .field("b", Type::Float64)
                .field("c", Type::Float64),
            Shape::Box | Shape::Segment | Shape::Path | Shape::Polygon | Shape::Geometry => {
                logical::geometry()
            }
            Shape::Geography => logical::geography(),
            Shape::Vector => vector("io.debezium.data.DoubleVector", Type::Float64),
            Shape::HalfVector => vector("io.debezium.data.FloatVector", Type::Float32),
            Shape::SparseVector => named("SparseDoubleVector")
                .field("dimensions", Type::Int16)
                .field("vector", SchemaBuilder::map(Schema::of(Type::Int16), Schema::of(Type::Float64))),
        }
    }

    pub fn value(self, schema: &Schema, text: &str) -> Option<Value> {
        if matches!(self, Shape::Geometry | Shape::Geography) {
            return postgis(schema, text);
        }
        let numbers = text.split(|c| "()[]{}<>,:/".contains(c)).filter(|number| !number.is_empty());
        let numbers: Vec<f64> = numbers.map(|number| number.parse().ok()).collect::<Option<_>>()?;
        let structure = |values| Value::Struct(Struct::from_values(schema.clone(), values));
        Some(match (self, &numbers[..]) {
            (Shape::Point, &[x, y]) => logical::point_value(schema, x, y, None),
            (Shape::Circle, &[x, y, radius]) => structure(vec![
                logical::point_value(&schema.field("center")?.schema, x, y, None),
                radius.into(),
            ]),
            (Shape::Line, &[a, b, c]) => structure(vec![a.into(), b.into(), c.into()]),
            (Shape::Box, &[x1, y1, x2, y2]) => {
                outline(schema, POLYGON, &[x1, y1, x1, y2, x2, y2, x2, y1, x1, y1], &[("type", "box")])
            }
            (Shape::Segment, points) => outline(schema, LINE_STRING, points, &[("type", "lseg")]),
            (Shape::Path, points) => {
                let closed = if text.starts_with('(') { "true" } else { "false" };
                outline(schema, LINE_STRING, points, &[("type", "path"), ("closed", closed)])
            }
            (Shape::Polygon, points @ &[x, y, ..]) => {
                // WKB repeats the first point at the end. A sink must know whether the polygon did so itself.
                match points.ends_with(&[x, y]) {
                    true => outline(schema, POLYGON, points, &[("type", "polygon"), ("closed", "true")]),
                    false => outline(schema, POLYGON, &[points, &[x, y]].concat(), &[("type", "polygon")]),
                }
            }
            (Shape::Vector, items) => Value::Array(items.iter().map(|&item| item.into()).collect()),
            (Shape::HalfVector, items) => {
                Value::Array(items.iter().map(|&item| (item as f32).into()).collect())
            }
            (Shape::SparseVector, [pairs @ .., dimensions]) => {
                let small = |number: f64| i16::try_from(number as i64).ok();
                let pairs = pairs.as_chunks().0.iter().map(|&[index, item]| Some((small(index)?, item)));
                structure(vec![small(*dimensions)?.into(), pairs.collect::<Option<Map>>()?.into()])
            }
            _ => return None,
        })
    }
}

/// A built-in shape as WKB. The extensions tell a sink which type it had.
fn outline(schema: &Schema, code: u32, coordinates: &[f64], extensions: &[(&str, &str)]) -> Value {
    let mut wkb = vec![1];
    let rings = (code == POLYGON).then_some(1);
    let header = [Some(code), rings, Some(coordinates.len() as u32 / 2)];
    wkb.extend(header.into_iter().flatten().flat_map(u32::to_le_bytes));
    wkb.extend(coordinates.iter().flat_map(|number| number.to_le_bytes()));
    let extensions: Map = extensions.iter().copied().collect();
    Value::Struct(Struct::from_values(
        schema.clone(),
        vec![Value::Bytes(wkb.into()), Value::Null, extensions.into()],
    ))
}

fn postgis(schema: &Schema, hex: &str) -> Option<Value> {
    let wkb = bytea(&format!("\\x{hex}"))?;
    let read = if *wkb.first()? == 1 { u32::from_le_bytes } else { u32::from_be_bytes };
    let number = |at: usize| wkb.get(at..)?.first_chunk().copied().map(read);
    let srid = if number(1)? & HAS_SRID == 0 { None } else { Some(number(5)? as i32) };
    Some(logical::geometry_value(schema, wkb.into(), srid))
}

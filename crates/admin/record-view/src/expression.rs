//! Conditions on the fields of JSON, such as `amount > 100 and country == "DE"`.
//!
//! `minijinja` parses them. Only comparisons and their combinations are taken from its tree, so a condition has no
//! loop and builds no value. They are evaluated here, because the library orders a number and a string by their kinds,
//! and a decimal is a string.

use std::cell::OnceCell;
use std::cmp::Ordering;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use bigdecimal::BigDecimal;
use jiff::fmt::temporal::Pieces;
use jiff::tz::Offset;
use minijinja::machinery::ast::{BinOpKind, CompareOpKind, Expr, UnaryOpKind};
use minijinja::value::ValueKind;
use serde::Deserializer;
use serde::de::{SeqAccess, Visitor};
use serde_json::value::RawValue;

use crate::field::Field;
use crate::json_field::FieldPath;

const TEXT_BYTES_MAX: usize = 1000;
/// The parser needs much stack for each level.
const DEPTH_MAX: usize = 10;
/// Each field is one pass over the message.
const FIELDS_MAX: usize = 20;
const NUMBER_BYTES_MAX: usize = 200;
const EXPONENT_MAX: u64 = 1000;
const EXAMPLE: &str = "Write it like amount > 100 and country == \"DE\"";

pub struct Expression {
    root: Node,
    fields: Vec<Field>,
    /// One for each field.
    uses: Vec<FieldUse>,
}

#[derive(Default)]
struct FieldUse {
    was_read: AtomicBool,
    was_found: AtomicBool,
}

enum Node {
    And(Vec<Node>),
    Or(Vec<Node>),
    Not(Box<Node>),
    Compare(Operand, fn(Option<Ordering>) -> bool, Operand),
    /// The second is a text or a field with an array.
    In(Operand, Operand),
    Truth(Operand),
}

#[derive(Clone)]
enum Operand {
    /// An index into `Expression::fields`.
    Field(usize),
    Constant(Scalar),
}

#[derive(Clone)]
enum Scalar {
    /// Also a missing field.
    Null,
    Boolean(bool),
    Number(BigDecimal),
    Text(String),
    /// An array, an object or a number beyond the limits, as JSON.
    Other(String),
}

impl Expression {
    pub fn parse(text: &str) -> Result<Expression, String> {
        if text.len() > TEXT_BYTES_MAX || depth(text) > DEPTH_MAX {
            return Err(format!("it has more than {TEXT_BYTES_MAX} bytes or {DEPTH_MAX} levels"));
        }
        let tree = minijinja::machinery::parse_expr(text)
            .map_err(|error| format!("{}. {EXAMPLE}", error.detail().unwrap_or("it is incomplete")))?;
        let mut reader = Reader { text, fields: Vec::new() };
        let root = reader.node(&tree)?;
        let uses = reader.fields.iter().map(|_| FieldUse::default()).collect();
        Ok(Expression { root, fields: reader.fields, uses })
    }

    pub fn missing_fields(&self) -> Vec<String> {
        let fields = self.fields.iter().zip(&self.uses);
        let missing = fields.filter(|(_, used)| used.was_read.load(Relaxed) && !used.was_found.load(Relaxed));
        missing.map(|(field, _)| field.label()).collect()
    }

    /// `text` gives the key or the value. It is called only for a part that the condition needs.
    pub fn holds<T: AsRef<[u8]>>(&self, text: impl Fn(bool) -> Option<T>) -> bool {
        let parts = [OnceCell::new(), OnceCell::new()];
        let values = vec![OnceCell::new(); self.fields.len()];
        let read = |index: usize| {
            let Field { is_of_key, path } = &self.fields[index];
            let Some(part) = parts[usize::from(*is_of_key)].get_or_init(|| text(*is_of_key)) else {
                return Scalar::Null;
            };
            let bytes = part.as_ref();
            let found = path.first(bytes);
            self.uses[index].was_read.store(true, Relaxed);
            self.uses[index].was_found.fetch_or(found.is_some() || path.is_empty(), Relaxed);
            match found {
                Some(json) => Scalar::of_json(&json),
                None if path.is_empty() => Scalar::Text(String::from_utf8_lossy(bytes).into_owned()),
                None => Scalar::Null,
            }
        };
        self.root.holds(&|index| values[index].get_or_init(|| read(index)))
    }
}

/// The deepest nesting of brackets, and of prefixes such as `not`, which the parser also reads recursively.
fn depth(text: &str) -> usize {
    use minijinja::machinery::Token;
    let mut level = 0_usize;
    let mut prefixes = 0;
    let mut deepest = 0;
    for (token, _) in minijinja::machinery::tokenize(text, true, Default::default()).map_while(Result::ok) {
        match token {
            Token::ParenOpen | Token::BracketOpen | Token::BraceOpen => level += 1,
            Token::ParenClose | Token::BracketClose | Token::BraceClose => level = level.saturating_sub(1),
            Token::Minus | Token::Ident("not" | "else") => prefixes += 1,
            Token::Ident("and" | "or") | Token::Comma if level <= 1 => prefixes = 0,
            _ => {}
        }
        deepest = deepest.max(level + prefixes);
    }
    deepest
}

struct Reader<'a> {
    text: &'a str,
    fields: Vec<Field>,
}

impl Reader<'_> {
    fn node(&mut self, tree: &Expr<'_>) -> Result<Node, String> {
        match tree {
            Expr::UnaryOp(unary) if matches!(unary.op, UnaryOpKind::Not) => {
                Ok(Node::Not(Box::new(self.node(&unary.expr)?)))
            }
            Expr::BinOp(binary) => {
                let operator = match binary.op {
                    BinOpKind::ScAnd => {
                        return Ok(Node::And(vec![self.node(&binary.left)?, self.node(&binary.right)?]));
                    }
                    BinOpKind::ScOr => {
                        return Ok(Node::Or(vec![self.node(&binary.left)?, self.node(&binary.right)?]));
                    }
                    BinOpKind::Eq => CompareOpKind::Eq,
                    BinOpKind::Ne => CompareOpKind::Ne,
                    BinOpKind::Lt => CompareOpKind::Lt,
                    BinOpKind::Lte => CompareOpKind::Lte,
                    BinOpKind::Gt => CompareOpKind::Gt,
                    BinOpKind::Gte => CompareOpKind::Gte,
                    BinOpKind::In => CompareOpKind::In,
                    _ => return Err(unsupported()),
                };
                self.comparison(&binary.left, operator, &binary.right)
            }
            Expr::Compare(chain) => {
                let lefts = [&chain.expr].into_iter().chain(chain.ops.iter().map(|step| &step.expr));
                let steps =
                    lefts.zip(&chain.ops).map(|(left, step)| self.comparison(left, step.op, &step.expr));
                steps.collect::<Result<_, _>>().map(Node::And)
            }
            _ => self.operand(tree).map(Node::Truth),
        }
    }

    fn comparison(
        &mut self,
        left: &Expr<'_>,
        operator: CompareOpKind,
        right: &Expr<'_>,
    ) -> Result<Node, String> {
        let test: fn(Option<Ordering>) -> bool = match operator {
            CompareOpKind::Eq => is_equal,
            CompareOpKind::Ne => |order| !is_equal(order),
            CompareOpKind::Lt => |order| order.is_some_and(Ordering::is_lt),
            CompareOpKind::Lte => |order| order.is_some_and(Ordering::is_le),
            CompareOpKind::Gt => |order| order.is_some_and(Ordering::is_gt),
            CompareOpKind::Gte => |order| order.is_some_and(Ordering::is_ge),
            CompareOpKind::In => return self.membership(left, right),
            CompareOpKind::NotIn => return Ok(Node::Not(Box::new(self.membership(left, right)?))),
        };
        Ok(Node::Compare(self.operand(left)?, test, self.operand(right)?))
    }

    fn membership(&mut self, left: &Expr<'_>, right: &Expr<'_>) -> Result<Node, String> {
        let wanted = self.operand(left)?;
        let items = match right {
            Expr::List(list) => &list.items,
            Expr::Tuple(tuple) => &tuple.items,
            _ => return Ok(Node::In(wanted, self.operand(right)?)),
        };
        let tests = items.iter().map(|item| Ok(Node::Compare(wanted.clone(), is_equal, self.operand(item)?)));
        tests.collect::<Result<_, _>>().map(Node::Or)
    }

    fn operand(&mut self, tree: &Expr<'_>) -> Result<Operand, String> {
        if let Some(constant) = self.constant(tree) {
            return Ok(Operand::Constant(constant));
        }
        if is_of_record(tree) {
            return Err(
                "fields have no prefix. Write amount for record.value.amount, and _key for the key. A field \
                        that is named record is _value.record"
                    .to_owned(),
            );
        }
        let field = field(tree).ok_or_else(unsupported)?;
        if let Some(index) = self.fields.iter().position(|known| *known == field) {
            return Ok(Operand::Field(index));
        }
        if self.fields.len() == FIELDS_MAX {
            return Err(format!("it has more than {FIELDS_MAX} fields"));
        }
        self.fields.push(field);
        Ok(Operand::Field(self.fields.len() - 1))
    }

    fn constant(&self, tree: &Expr<'_>) -> Option<Scalar> {
        match tree {
            Expr::Var(name) if name.id == "null" => Some(Scalar::Null),
            Expr::UnaryOp(unary) if matches!(unary.op, UnaryOpKind::Neg) => {
                match self.constant(&unary.expr)? {
                    Scalar::Number(number) => Some(Scalar::Number(-number)),
                    _ => None,
                }
            }
            Expr::Const(constant) => match constant.value.kind() {
                ValueKind::None => Some(Scalar::Null),
                ValueKind::Bool => Some(Scalar::Boolean(constant.value.is_true())),
                ValueKind::String => Some(Scalar::Text(constant.value.as_str()?.to_owned())),
                _ => {
                    // The parser has rounded a fraction to a double, and the text has all its digits.
                    let span = constant.span();
                    let written = self.text.get(span.start_offset as usize..span.end_offset as usize);
                    written
                        .and_then(number)
                        .or_else(|| number(&constant.value.to_string()))
                        .map(Scalar::Number)
                }
            },
            _ => None,
        }
    }
}

fn unsupported() -> String {
    format!("it may have only fields, constants, comparisons, in, and, or and not. {EXAMPLE}")
}

/// Whether the path begins as in the filters of kafbat UI. Here it would be a missing field, and match nothing.
fn is_of_record(tree: &Expr<'_>) -> bool {
    match tree {
        Expr::GetAttr(member) if matches!(&member.expr, Expr::Var(name) if name.id == "record") => {
            matches!(member.name, "key" | "keyAsText" | "value" | "valueAsText")
        }
        Expr::GetAttr(member) => is_of_record(&member.expr),
        Expr::GetItem(item) => is_of_record(&item.expr),
        _ => false,
    }
}

fn field(mut tree: &Expr<'_>) -> Option<Field> {
    let mut steps = Vec::new();
    let first = loop {
        match tree {
            Expr::Var(name) => break name.id,
            Expr::GetAttr(member) => {
                steps.push(member.name.to_owned());
                tree = &member.expr;
            }
            Expr::GetItem(item) => {
                let Expr::Const(index) = &item.subscript_expr else { return None };
                steps.push(index.value.to_string());
                tree = &item.expr;
            }
            _ => return None,
        }
    };
    if !matches!(first, "_key" | "_value") {
        steps.push(first.to_owned());
    }
    steps.reverse();
    Some(Field { is_of_key: first == "_key", path: FieldPath::of_steps(steps)? })
}

fn is_equal(order: Option<Ordering>) -> bool {
    order == Some(Ordering::Equal)
}

fn number(text: &str) -> Option<BigDecimal> {
    let is_plain =
        text.len() <= NUMBER_BYTES_MAX && text.bytes().all(|byte| b"0123456789+-.eE".contains(&byte));
    let number: BigDecimal = is_plain.then(|| text.parse().ok())??;
    (number.fractional_digit_count().unsigned_abs() <= EXPONENT_MAX).then_some(number)
}

/// The order of two times, which their texts do not have if they differ in their offsets or their decimal places. `None`
/// unless both have a date and a time, with offsets in both or in neither.
fn time_order(left: &str, right: &str) -> Option<Ordering> {
    let read = |text: &str| {
        // Most texts are no times, and an error of the parser allocates.
        let pieces =
            matches!(text.as_bytes().get(10), Some(b'T' | b' ')).then(|| Pieces::parse(text).ok())??;
        let local = pieces.date().to_datetime(pieces.time()?);
        let offset = pieces.to_numeric_offset();
        Some((offset.is_some(), offset.unwrap_or(Offset::UTC).to_timestamp(local).ok()?))
    };
    let (left_has_offset, left) = read(left)?;
    let (right_has_offset, right) = read(right)?;
    (left_has_offset == right_has_offset).then(|| left.cmp(&right))
}

impl Node {
    fn holds<'a>(&'a self, field: &dyn Fn(usize) -> &'a Scalar) -> bool {
        let value = |operand: &'a Operand| match operand {
            Operand::Field(index) => field(*index),
            Operand::Constant(constant) => constant,
        };
        match self {
            Node::And(parts) => parts.iter().all(|part| part.holds(field)),
            Node::Or(parts) => parts.iter().any(|part| part.holds(field)),
            Node::Not(inner) => !inner.holds(field),
            Node::Compare(left, test, right) => test(value(left).order(value(right))),
            Node::In(wanted, whole) => match (value(wanted), value(whole)) {
                (Scalar::Text(part), Scalar::Text(text)) => text.contains(part),
                (wanted, Scalar::Other(json)) => {
                    serde_json::Deserializer::from_str(json).deserialize_seq(HasItem(wanted)).unwrap_or(false)
                }
                _ => false,
            },
            Node::Truth(operand) => !matches!(value(operand), Scalar::Null | Scalar::Boolean(false)),
        }
    }
}

impl Scalar {
    fn of_json(json: &str) -> Scalar {
        match json {
            "null" => Scalar::Null,
            "true" | "false" => Scalar::Boolean(json == "true"),
            _ if json.starts_with('"') => serde_json::from_str(json).map_or(Scalar::Null, Scalar::Text),
            _ => number(json).map_or_else(|| Scalar::Other(json.to_owned()), Scalar::Number),
        }
    }

    /// `None` for values of different kinds.
    fn order(&self, other: &Scalar) -> Option<Ordering> {
        match (self, other) {
            (Scalar::Null, Scalar::Null) => Some(Ordering::Equal),
            (Scalar::Boolean(left), Scalar::Boolean(right)) => Some(left.cmp(right)),
            (Scalar::Number(left), Scalar::Number(right)) => Some(left.cmp(right)),
            (Scalar::Number(left), Scalar::Text(right)) => Some(left.cmp(&number(right)?)),
            (Scalar::Text(_), Scalar::Number(_)) => other.order(self).map(Ordering::reverse),
            (Scalar::Text(left), Scalar::Text(right)) => match number(left).zip(number(right)) {
                // Decimals are texts. So are codes like "007" and "7", which must not become equal.
                Some((first, second)) => Some(first.cmp(&second).then_with(|| left.cmp(right))),
                None => Some(time_order(left, right).unwrap_or_else(|| left.cmp(right))),
            },
            _ => None,
        }
    }
}

struct HasItem<'a>(&'a Scalar);

impl<'de> Visitor<'de> for HasItem<'_> {
    type Value = bool;

    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("an array")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<bool, A::Error> {
        let mut is_found = false;
        while let Some(item) = items.next_element::<&RawValue>()? {
            is_found = is_found || is_equal(self.0.order(&Scalar::of_json(item.get())));
        }
        Ok(is_found)
    }
}

#[cfg(test)]
mod tests {
    use testkit::fuzzing::{each_seed, mutate, pick};

    use super::*;

    const VALUE: &str = r#"{"amount": "120.50", "fee": "99", "id": 9007199254740993, "rate": 0.10000000000000000001,
        "country": "DE", "day": "2026-03-01", "tags": ["a", 2], "to": {"zip-code": "007"}, "paid": false, "城市": "北京",
        "at": "2026-03-01T09:30:00.500Z", "local": "2026-03-01T09:30:00.000"}"#;
    const ROWS: [(&str, bool); 25] = [
        ("at > '2026-03-01T09:30:00Z' and at < '2026-03-01T09:31Z'", true),
        ("at == '2026-03-01T17:30:00.5+08:00' and at < '2026-03-01T05:00:00-05:00'", true),
        ("local == '2026-03-01 09:30' and local <= '2026-03-01T09:30:00'", true),
        ("at > '2026-03-01' and at > '2026-03-01T09:00'", true),
        ("amount > 100 and country == \"DE\"", true),
        ("amount > 1000 or country != 'DE'", false),
        ("amount == 120.5 and amount > fee", true),
        ("-1 < fee <= 99", true),
        ("id == 9007199254740993", true),
        ("id == 9007199254740992", false),
        ("rate > 0.1 and rate == 0.10000000000000000001", true),
        ("day >= '2026-02' and day < '2026-04'", true),
        ("country in ['FR', 'DE'] and country not in ('FR', 'IT')", true),
        ("2 in tags and 'b' not in tags and 'E' in country", true),
        ("tags[0] == 'a' and to['zip-code'] == '007'", true),
        ("to['zip-code'] == '7'", false),
        ("missing > 0 or missing < 0 or country > 0", false),
        ("missing == null and to.missing == none and missing != 1", true),
        ("not paid and to and not missing", true),
        ("paid == false", true),
        ("城市 == '北京'", true),
        ("_key == 'order-7' and _value['fee'] == 99", true),
        ("_key.id == 7", false),
        ("_value.record.value == 7 or record.id == 7", false),
        ("not (paid or amount < 1)", true),
    ];

    fn holds(text: &str) -> Result<bool, String> {
        Ok(Expression::parse(text)?.holds(|is_key| Some(if is_key { "order-7" } else { VALUE })))
    }

    #[test]
    fn conditions_compare_exactly() {
        for (text, expected) in ROWS {
            assert_eq!(holds(text), Ok(expected), "{text}");
        }
    }

    #[test]
    fn anything_but_a_condition_is_refused() {
        let many = Vec::from_iter((0..=FIELDS_MAX).map(|index| format!("f{index}"))).join(" or ");
        for (text, reason) in [
            ("amount = 1", "Write it like"),
            ("amount >", "Write it like"),
            ("a && b", "Write it like"),
            ("record.value.items[0].id == 1", "no prefix"),
            ("'a' * 99999999999", "only fields"),
            ("range(9) | length", "only fields"),
            (&"(".repeat(900), "levels"),
            (&"-".repeat(900), "levels"),
            (&many, "more than 20 fields"),
        ] {
            let error = holds(text).unwrap_err();
            assert!(error.contains(reason), "{text}: {error}");
        }
        assert_eq!(holds(&["a"; 200].join(" or ")), Ok(false));
    }

    #[test]
    fn fuzz_changed_conditions_and_messages_never_panic() {
        each_seed(3000, |random| {
            let text =
                String::from_utf8_lossy(&mutate(pick(&ROWS, random).0.as_bytes(), random)).into_owned();
            let message = mutate(VALUE.as_bytes(), random);
            if let Ok(expression) = Expression::parse(&text) {
                expression.holds(|_| Some(&message));
            }
        });
    }
}

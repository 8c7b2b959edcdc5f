//! Whether a reader's JSON Schema accepts a writer's data, by Confluent's rules: types, limits, enums and combinations.
//! As there, the contents of `if` are not compared.

use std::cmp::Ordering::{self, Greater, Less};
use std::collections::BTreeSet;

use serde_json::Value;

use super::shape::{Criterion, Part, Shape};
use super::{Id, Json, Node, ROOT};
use crate::Policy;
use crate::search::Search;

/// A type, a keyword that limits it, the way in which the limit gets tighter, and the kinds of difference.
const LIMITS: [(&str, &str, Ordering, &str, &str); 12] = [
    ("string", "maxLength", Less, "MAX_LENGTH_ADDED", "MAX_LENGTH_DECREASED"),
    ("string", "minLength", Greater, "MIN_LENGTH_ADDED", "MIN_LENGTH_INCREASED"),
    ("number", "maximum", Less, "MAXIMUM_ADDED", "MAXIMUM_DECREASED"),
    ("number", "minimum", Greater, "MINIMUM_ADDED", "MINIMUM_INCREASED"),
    ("number", "exclusiveMaximum", Less, "EXCLUSIVE_MAXIMUM_ADDED", "EXCLUSIVE_MAXIMUM_DECREASED"),
    ("number", "exclusiveMinimum", Greater, "EXCLUSIVE_MINIMUM_ADDED", "EXCLUSIVE_MINIMUM_INCREASED"),
    ("array", "maxItems", Less, "MAX_ITEMS_ADDED", "MAX_ITEMS_DECREASED"),
    ("array", "minItems", Greater, "MIN_ITEMS_ADDED", "MIN_ITEMS_INCREASED"),
    ("array", "maxContains", Less, "MAX_CONTAINS_ADDED", "MAX_CONTAINS_DECREASED"),
    ("array", "minContains", Greater, "MIN_CONTAINS_ADDED", "MIN_CONTAINS_INCREASED"),
    ("object", "maxProperties", Less, "MAX_PROPERTIES_ADDED", "MAX_PROPERTIES_DECREASED"),
    ("object", "minProperties", Greater, "MIN_PROPERTIES_ADDED", "MIN_PROPERTIES_INCREASED"),
];

pub(super) struct Comparison<'a> {
    pub reader: &'a Json,
    pub writer: &'a Json,
    pub policy: Policy,
    /// Under `not`, the two schemas change their roles.
    is_swapped: bool,
}

pub(crate) fn compare(reader: &Json, writer: &Json, policy: Policy, search: &mut Search) {
    search.at("#", |search| {
        Comparison { reader, writer, policy, is_swapped: false }.schemas(ROOT, ROOT, search)
    });
}

impl Comparison<'_> {
    pub fn schemas(&self, read: Id, written: Id, search: &mut Search) {
        self.parts(Part::whole(read), Part::whole(written), search);
    }

    fn parts(&self, read: Part, written: Part, search: &mut Search) {
        if !search.spend(1) {
            return;
        }
        let (Some((read, reader)), Some((written, writer))) =
            (self.reader.shape(read), self.writer.shape(written))
        else {
            return search.give_up();
        };
        for shape in [&reader, &writer] {
            if let Shape::Combined(_, parts) = shape {
                search.spend(parts.len() / 16);
            }
        }
        let pair = (read.number(), 2 * written.number() + usize::from(self.is_swapped));
        search.visit(pair, |search| match (&reader, &writer) {
            (Shape::Anything, _) | (_, Shape::Nothing) | (Shape::Conditional, Shape::Conditional) => {}
            (Shape::Combined(..), _) | (_, Shape::Combined(..)) => {
                self.combined((read, &reader), (written, &writer), search)
            }
            (Shape::Typed(read, reader), Shape::Typed(written, writer)) => {
                self.typed((read, reader), (written, writer), search)
            }
            (Shape::Enum(read), Shape::Enum(written)) => values(read, written, search),
            (Shape::Not(read), Shape::Not(written)) => self.negated(*read, *written, search),
            _ => search.changed("TYPE_CHANGED", "The type", reader.name(), writer.name()),
        });
    }

    fn fits(&self, read: Part, written: Part, search: &mut Search) -> bool {
        search.trial(|search| self.parts(read, written, search))
    }

    fn negated(&self, read: Part, written: Part, search: &mut Search) {
        let swapped =
            Comparison { reader: self.writer, writer: self.reader, is_swapped: !self.is_swapped, ..*self };
        if !swapped.fits(written, read, search) {
            let predicate = format_args!("excludes more in the {} schema", { search.reader });
            search.at("not", |search| search.report("NOT_TYPE_EXTENDED", "The keyword", predicate));
        }
    }

    fn combined(
        &self,
        (read, reader): (Part, &Shape),
        (written, writer): (Part, &Shape),
        search: &mut Search,
    ) {
        use Criterion::{All, Any, One};
        let fits_a_part = match (reader, writer) {
            (Shape::Combined(All, read), Shape::Combined(All, written)) => {
                return self.branches(All, read, written, search);
            }
            (Shape::Combined(criterion @ Any, read), Shape::Combined(Any | One, written))
            | (Shape::Combined(criterion @ One, read), Shape::Combined(One, written)) => {
                return self.branches(*criterion, read, written, search);
            }
            (Shape::Combined(One, _), _) if written.is_all_of() => {
                return search.changed("COMBINED_TYPE_CHANGED", "The type", reader.name(), writer.name());
            }
            (Shape::Combined(Any | One, branches), _) => {
                branches.iter().any(|branch| self.fits(*branch, written, search))
            }
            _ => false,
        };
        if fits_a_part
            || matches!(writer, Shape::Combined(All, parts) if parts.iter().any(|part| self.fits(read, *part, search)))
        {
            return;
        }
        let are_combined = matches!((reader, writer), (Shape::Combined(..), Shape::Combined(..)));
        let kind = if are_combined { "COMBINED_TYPE_CHANGED" } else { "TYPE_CHANGED" };
        search.changed(kind, "The type", reader.name(), writer.name());
    }

    /// Each branch of the writer's union needs a branch of its own in the reader. For `allOf` it is the other way round.
    fn branches(&self, criterion: Criterion, read: &[Part], written: &[Part], search: &mut Search) {
        let is_product = criterion == Criterion::All;
        let (needs, offers) =
            if is_product { (read.len(), written.len()) } else { (written.len(), read.len()) };
        if needs > offers {
            let kind = if is_product { "PRODUCT_TYPE_EXTENDED" } else { "SUM_TYPE_NARROWED" };
            return search.changed(
                kind,
                format_args!("The number of schemas of {}", criterion.name()),
                read.len(),
                written.len(),
            );
        }
        let compare = |need: usize, offer: usize, search: &mut Search| match is_product {
            true => self.parts(read[need], written[offer], search),
            false => self.parts(read[offer], written[need], search),
        };
        let mut matching = Matching { owners: vec![None; offers], tried: BTreeSet::new(), compare: &compare };
        for need in 0..needs {
            matching.tried.clear();
            if !matching.assign(need, search) {
                search.at(format_args!("{}/{need}", criterion.name()), |search| {
                    search.report(
                        "COMBINED_TYPE_SUBSCHEMAS_CHANGED",
                        "The subschema",
                        "has no counterpart that fits",
                    );
                    compare(need, need, search);
                });
            }
        }
    }

    fn typed(&self, (read, reader): (&str, &Node), (written, writer): (&str, &Node), search: &mut Search) {
        let family = |name| if name == "integer" { "number" } else { name };
        if family(read) != family(written) {
            // Older converters declared their Base64 decimals as numbers. Confluent's registry allows the correction too.
            if reader.is_connect_bytes && writer.is_connect_bytes {
                return;
            }
            return search.changed("TYPE_CHANGED", "The type", read, written);
        } else if (read, written) == ("integer", "number") {
            search.changed("TYPE_NARROWED", "The type", read, written);
        }
        for (_, keyword, tighter, added, tightened) in LIMITS.iter().filter(|limit| limit.0 == family(read)) {
            let is_tighter = |read: &Value, written: &Value| order(read, written) == Some(*tighter);
            limit(
                keyword,
                (reader.keyword(keyword), writer.keyword(keyword)),
                (added, tightened),
                is_tighter,
                search,
            );
        }
        match family(read) {
            "string" => {
                let patterns = (pattern(self.reader, reader), pattern(self.writer, writer));
                limit("pattern", patterns, ("PATTERN_ADDED", "PATTERN_CHANGED"), Value::ne, search);
                let formats = (reader.keyword("format"), writer.keyword("format"));
                // A new format that is only an annotation rejects no data.
                if reader.assertions.checks_format || formats.1.is_some() {
                    limit("format", formats, ("FORMAT_ADDED", "FORMAT_CHANGED"), Value::ne, search);
                }
            }
            "number" => {
                let factors = (reader.keyword("multipleOf"), writer.keyword("multipleOf"));
                limit(
                    "multipleOf",
                    factors,
                    ("MULTIPLE_OF_ADDED", "MULTIPLE_OF_CHANGED"),
                    is_no_divisor,
                    search,
                );
            }
            "array" => self.arrays(reader, writer, search),
            "object" => self.objects(reader, writer, search),
            _ => {}
        }
    }
}

/// A bipartite matching by augmenting paths.
struct Matching<'a> {
    /// For each offer, the need that it serves.
    owners: Vec<Option<usize>>,
    tried: BTreeSet<usize>,
    compare: &'a dyn Fn(usize, usize, &mut Search),
}

impl Matching<'_> {
    fn assign(&mut self, need: usize, search: &mut Search) -> bool {
        // Free offers come first, from the same position on: branches seldom move.
        for wants_free in [true, false] {
            for offer in (need..self.owners.len()).chain(0..need) {
                let owner = self.owners[offer];
                if !search.spend(1) {
                    return true;
                }
                if owner.is_none() != wants_free
                    || self.tried.contains(&offer)
                    || !search.trial(|search| (self.compare)(need, offer, search))
                {
                    continue;
                }
                self.tried.insert(offer);
                let mut is_free = true;
                if let Some(owner) = owner {
                    search.descend(|search| is_free = self.assign(owner, search));
                }
                if is_free {
                    self.owners[offer] = Some(need);
                    return true;
                }
            }
        }
        false
    }
}

fn pattern<'a>(json: &'a Json, node: &Node) -> Option<&'a Value> {
    Some(json.patterns.text(node.pattern?))
}

fn limit(
    keyword: &str,
    values: (Option<&Value>, Option<&Value>),
    (added, tightened): (&'static str, &'static str),
    is_tighter: impl Fn(&Value, &Value) -> bool,
    search: &mut Search,
) {
    search.spend(values.0.map_or(0, crate::json_size::weight) / 16);
    let subject = format_args!("The keyword '{keyword}'");
    match values {
        (Some(_), None) => search.at(keyword, |search| search.only_in_reader(added, subject, "")),
        (Some(read), Some(written)) if is_tighter(read, written) => {
            search.at(keyword, |search| search.changed(tightened, subject, read, written));
        }
        _ => {}
    }
}

fn order(left: &Value, right: &Value) -> Option<Ordering> {
    match (left.as_number()?.as_i128(), right.as_number()?.as_i128()) {
        (Some(left), Some(right)) => Some(left.cmp(&right)),
        _ => left.as_f64()?.partial_cmp(&right.as_f64()?),
    }
}

fn is_no_divisor(divisor: &Value, number: &Value) -> bool {
    if let (Some(divisor), Some(number)) = (divisor.as_u64(), number.as_u64()) {
        return !number.is_multiple_of(divisor);
    }
    let quotient = number.as_f64().unwrap_or(1.0) / divisor.as_f64().unwrap_or(1.0);
    (quotient - quotient.round()).abs() > quotient.abs() * 1e-12
}

fn values(read: &[Value], written: &[Value], search: &mut Search) {
    let text = |value: &Value| {
        let mut value = value.clone();
        value.sort_all_objects();
        value
            .as_f64()
            .filter(|_| value.is_f64())
            .map_or_else(|| value.to_string(), |number| number.to_string())
    };
    let (read, written): (BTreeSet<_>, BTreeSet<_>) =
        (read.iter().map(text).collect(), written.iter().map(text).collect());
    search.spend(read.iter().chain(&written).map(|text| 1 + text.len() / 64).sum());
    let kind = if read.is_subset(&written) { "ENUM_ARRAY_NARROWED" } else { "ENUM_ARRAY_CHANGED" };
    for lost in written.difference(&read) {
        search.at("enum", |search| search.only_in_writer(kind, format_args!("The value {lost}"), ""));
    }
}

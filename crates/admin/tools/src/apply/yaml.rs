//! YAML and JSON as a tree with line numbers, and a writer for YAML. A scalar stays the text that was typed, so that
//! `no`, `007` and `1.10` are names like any other. Errors quote keys only, because a value may be a secret.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use saphyr_parser::{Event, Parser, ScalarStyle, StrInput};
use serde_json::Value;
use text::Fault;

use crate::spelling;

const DEPTH_MAX: usize = 16;
/// Limits the tree with the copies that anchors and aliases make.
const TREE_BYTES_MAX: usize = 128 << 20;
/// About the memory of a node in a small map, without its text.
const NODE_BYTES: usize = 256;

#[derive(Clone, Debug)]
pub struct Node {
    pub line: usize,
    pub content: Content,
}

#[derive(Clone, Debug)]
pub enum Content {
    Null,
    Text(String),
    List(Vec<Node>),
    Map(BTreeMap<String, Node>),
}

impl Node {
    pub fn fault(&self, reason: impl Into<String>) -> Fault {
        Fault { line: self.line, column: 0, reason: reason.into() }
    }

    pub fn text(&self) -> Result<&str, Fault> {
        match &self.content {
            Content::Text(text) => Ok(text),
            Content::Null => Err(self.fault("the value is missing")),
            _ => Err(self.fault("expected a single value. Put text with brackets or colons in quotes")),
        }
    }

    pub fn name(&self) -> Result<&str, Fault> {
        let text = self.text()?;
        if text.is_empty() || text.trim() != text {
            return Err(self.fault("a name cannot be empty, or begin or end with a space"));
        }
        Ok(text)
    }

    /// A single value counts as a list of one.
    pub fn items(&self) -> &[Node] {
        match &self.content {
            Content::List(items) => items,
            Content::Null => &[],
            _ => std::slice::from_ref(self),
        }
    }

    pub fn entries(&self) -> Result<&BTreeMap<String, Node>, Fault> {
        static EMPTY: BTreeMap<String, Node> = BTreeMap::new();
        match &self.content {
            Content::Map(entries) => Ok(entries),
            Content::Null => Ok(&EMPTY),
            _ => Err(self.fault("expected keys with values, as in `key: value`")),
        }
    }

    pub fn get(&self, key: &str) -> Option<&Node> {
        self.entries().ok()?.get(key)
    }

    pub fn required(&self, key: &str) -> Result<&Node, Fault> {
        self.get(key).ok_or_else(|| self.fault(format!("the key {key} is missing")))
    }

    pub fn check_keys(&self, known: &[&str]) -> Result<(), Fault> {
        match self.entries()?.iter().find(|(key, _)| !known.contains(&key.as_str())) {
            // The text after the sign may be a password.
            Some((key, node)) if key.contains([':', '=']) => {
                Err(node.fault("a key needs a colon and a space before its value"))
            }
            Some((key, node)) => Err(node.fault(format!("unknown key {key:?} {}", hint(key, known)))),
            None => Ok(()),
        }
    }

    /// The value with this name, in any case and with or without underscores.
    pub fn choice<T: Copy>(&self, values: &[T], name: fn(T) -> &'static str) -> Result<T, Fault> {
        let text = self.text()?;
        let plain = |text: &str| text.replace(['_', '-', ' '], "").to_ascii_lowercase();
        values.iter().copied().find(|value| plain(name(*value)) == plain(text)).ok_or_else(|| {
            let names: Vec<&str> = values.iter().copied().map(name).collect();
            self.fault(format!("expected one of {}", names.join(", ")))
        })
    }

    pub fn count(&self, max: i32) -> Result<i32, Fault> {
        let count =
            self.text()?.trim_end_matches(".0").parse().ok().filter(|count| (1..=max).contains(count));
        count.ok_or_else(|| self.fault(format!("expected a whole number from 1 to {max}")))
    }

    fn depth(&self) -> usize {
        let below = match &self.content {
            Content::List(items) => items.iter().map(Node::depth).max(),
            Content::Map(entries) => entries.values().map(Node::depth).max(),
            _ => None,
        };
        below.map_or(0, |depth| depth + 1)
    }
}

pub fn hint(typed: &str, known: &[&str]) -> String {
    match spelling::closest(typed, known.iter().copied()) {
        Some(meant) => format!("(did you mean {meant}?)"),
        None => format!("(expected {})", known.join(", ")),
    }
}

pub fn parse(text: &str) -> Result<Node, Fault> {
    only_document(documents(text)?)
}

/// The documents of a file that are not empty.
pub fn documents(text: &str) -> Result<Vec<Node>, Fault> {
    // The parser takes a NUL for the end of the input.
    if let Some((before, _)) = text.split_once('\0') {
        let line = before.split('\n').count();
        return Err(Fault { line, column: 0, reason: "the file has a NUL byte".to_owned() });
    }
    let text = json_as_yaml(text);
    let mut reader = Reader { parser: Parser::new_from_str(&text), anchors: BTreeMap::new(), bytes: 0 };
    let mut documents = Vec::new();
    let with_advice = |mut fault: Fault| {
        let line = text.lines().nth(fault.line.saturating_sub(1)).unwrap_or_default();
        // YAML calls brackets and braces the flow style.
        if fault.reason.contains("flow") && line.contains(super::variables::START) {
            fault.reason += ". Inside brackets or braces, put a value with a variable in quotes";
        }
        fault
    };
    while let Some(node) = reader.node(0).map_err(with_advice)? {
        if !matches!(node.content, Content::Null) {
            documents.push(node);
        }
    }
    Ok(documents)
}

pub fn only_document(mut documents: Vec<Node>) -> Result<Node, Fault> {
    if let Some(second) = documents.get(1) {
        return Err(second.fault("a second document begins here. Join the two"));
    }
    documents.pop().ok_or_else(|| Fault { line: 1, column: 0, reason: "the file is empty".to_owned() })
}

/// Replaces the two things in valid JSON that the parser refuses: escaped surrogate pairs, and a tab after a colon.
fn json_as_yaml(text: &str) -> String {
    if serde_json::from_str::<serde::de::IgnoredAny>(text).is_err() {
        return text.to_owned();
    }
    static ESCAPES: LazyLock<regex::Regex> =
        LazyLock::new(|| regex::Regex::new(r"\\\\|(\\u[dD][89a-fA-F]..){2}").expect("the pattern is valid"));
    let rewritten = |found: &regex::Captures| match format!("\"{}\"", &found[0]).parse::<Value>() {
        Ok(character) => character.to_string().trim_matches('"').to_owned(),
        Err(_) => found[0].to_owned(),
    };
    ESCAPES.replace_all(text, rewritten).replace('\t', " ")
}

/// Whether a valid document cannot be the beginning of a longer one: it is in braces, or has YAML's end marker.
pub fn is_complete(text: &str) -> bool {
    let is_content = |line: &&str| !line.is_empty() && !line.trim_start().starts_with('#');
    let mut lines = text.split(['\n', '\r']).map(str::trim_end).filter(is_content);
    lines.next().is_some_and(|first| first.trim_start().starts_with('{')) || lines.next_back() == Some("...")
}

struct Reader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    /// Each with its size.
    anchors: BTreeMap<usize, (Node, usize)>,
    bytes: usize,
}

impl Reader<'_> {
    /// None at the end of a list, a map or the file.
    fn node(&mut self, depth: usize) -> Result<Option<Node>, Fault> {
        let is_frame = |event: &Event| {
            matches!(event, Event::StreamStart | Event::DocumentStart(_) | Event::DocumentEnd)
        };
        let next = self.parser.find(|next| !next.as_ref().is_ok_and(|(event, _)| is_frame(event)));
        let next = next.transpose().map_err(|error| Fault {
            line: error.marker().line(),
            column: error.marker().col() + 1,
            reason: error.info().to_owned(),
        });
        let Some((event, span)) = next? else { return Ok(None) };
        let mut node = Node { line: span.start.line(), content: Content::Null };
        let before = self.bytes;
        let anchor = match &event {
            Event::Scalar(_, _, anchor, tag)
            | Event::SequenceStart(anchor, tag)
            | Event::MappingStart(anchor, tag) => {
                if tag.as_ref().is_some_and(|tag| !tag.is_yaml_core_schema() || tag.suffix != "str") {
                    return Err(node.fault("tags are not supported. Put text that begins with ! in quotes"));
                }
                *anchor
            }
            Event::Alias(_) => 0,
            _ => return Ok(None),
        };
        self.reserve(NODE_BYTES, depth, &node)?;
        node.content = match event {
            Event::Scalar(text, ScalarStyle::Plain, _, None)
                if matches!(&*text, "" | "~" | "null" | "Null" | "NULL") =>
            {
                Content::Null
            }
            Event::Scalar(text, ..) => {
                self.reserve(text.len(), depth, &node)?;
                Content::Text(text.into_owned())
            }
            Event::Alias(id) => {
                let (original, bytes) =
                    self.anchors.get(&id).ok_or_else(|| node.fault("the alias refers to itself"))?;
                self.reserve(*bytes, depth + original.depth(), &node)?;
                self.anchors[&id].0.content.clone()
            }
            Event::SequenceStart(..) => Content::List(
                std::iter::from_fn(|| self.node(depth + 1).transpose()).collect::<Result<_, _>>()?,
            ),
            _ => Content::Map(self.entries(depth + 1)?),
        };
        if anchor != 0 {
            let bytes = self.bytes - before;
            self.reserve(bytes, depth, &node)?;
            self.anchors.insert(anchor, (node.clone(), bytes));
        }
        Ok(Some(node))
    }

    fn entries(&mut self, depth: usize) -> Result<BTreeMap<String, Node>, Fault> {
        let mut entries = BTreeMap::new();
        while let Some(key) = self.node(depth)? {
            let content = self.node(depth)?.map_or(Content::Null, |value| value.content);
            if entries.insert(key.text()?.to_owned(), Node { line: key.line, content }).is_some() {
                return Err(key.fault(format!("the key {:?} appears twice", key.text()?)));
            }
        }
        // The merge key of YAML 1.1, which Compose files have made common.
        for defaults in entries.remove("<<").iter().flat_map(Node::items) {
            for (key, value) in defaults.entries()? {
                entries.entry(key.clone()).or_insert_with(|| value.clone());
            }
        }
        Ok(entries)
    }

    fn reserve(&mut self, bytes: usize, depth: usize, node: &Node) -> Result<(), Fault> {
        self.bytes += bytes;
        if self.bytes > TREE_BYTES_MAX || depth > DEPTH_MAX {
            return Err(
                node.fault("the file is too large or too deeply nested, counting the copies of aliases")
            );
        }
        Ok(())
    }
}

/// The lines of an object, or of a list of objects.
pub fn lines(value: &Value) -> Vec<String> {
    let mut out = Vec::new();
    for item in value.as_array().into_iter().flatten() {
        for (index, line) in lines(item).iter().enumerate() {
            out.push(format!("{} {line}", if index == 0 { '-' } else { ' ' }));
        }
    }
    for (key, member) in value.as_object().into_iter().flatten() {
        let nested = lines(member);
        if nested.is_empty() {
            out.push(format!("{}: {}", scalar(key), inline(member)));
        } else {
            out.push(format!("{}:", scalar(key)));
            out.extend(nested.iter().map(|line| format!("  {line}")));
        }
    }
    out
}

fn inline(value: &Value) -> String {
    match value {
        Value::String(text) => scalar(text),
        Value::Array(items) => format!("[{}]", items.iter().map(inline).collect::<Vec<_>>().join(", ")),
        other => other.to_string(),
    }
}

/// Also quotes what other readers, such as Helm, would take for a number or a boolean.
fn scalar(text: &str) -> String {
    let keywords = ["null", "true", "false", "yes", "no", "on", "off", "y", "n"];
    let is_plain = text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-/".contains(c))
        && !keywords.iter().any(|word| word.eq_ignore_ascii_case(text));
    let needs_escape = |c: char| c.is_control() || "\u{2028}\u{2029}\u{feff}\u{fffe}\u{ffff}".contains(c);
    if is_plain {
        text.to_owned()
    } else if text.contains(needs_escape) {
        let escape = |c| if needs_escape(c) { format!("\\u{:04x}", u32::from(c)) } else { String::from(c) };
        Value::from(text).to_string().chars().map(escape).collect()
    } else {
        format!("'{}'", text.replace('\'', "''"))
    }
}

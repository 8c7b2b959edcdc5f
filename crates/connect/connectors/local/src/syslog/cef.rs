//! The Common Event Format: `CEF:0|vendor|product|version|class|name|severity|key=value key=a value`.

/// An event. `header` has the six fields after the format's version.
#[derive(Debug, PartialEq)]
pub struct Event {
    pub header: [String; 6],
    pub extension: Vec<(String, String)>,
}

/// Reads the event that starts in `text` at its beginning or after a blank.
pub fn parse(text: &str) -> Option<Event> {
    let start = if text.starts_with("CEF:") { 0 } else { text.find(" CEF:")? + 1 };
    let (version, mut rest) = text[start + 4..].split_once('|')?;
    version.trim().parse::<u8>().ok()?;
    let mut header: [String; 6] = Default::default();
    for field in &mut header {
        let end = unescaped(rest, '|').next()?;
        (*field, rest) = (unescape(&rest[..end]), &rest[end + 1..]);
    }
    Some(Event { header, extension: extension(rest) })
}

/// A value ends at the last blank before the next key. An `=` without such a blank belongs to the value.
fn extension(text: &str) -> Vec<(String, String)> {
    let (mut keys, mut after) = (Vec::new(), 0);
    for equals in unescaped(text, '=') {
        let start =
            text[after..equals].rfind(' ').map(|blank| after + blank + 1).or((after == 0).then_some(0));
        keys.extend(start.filter(|&start| start < equals).map(|start| (start, equals)));
        after = equals + 1;
    }
    let ends = keys.iter().skip(1).map(|(start, _)| start - 1).chain([text.len()]);
    let pair = |(&(start, equals), end)| (text[start..equals].to_owned(), unescape(&text[equals + 1..end]));
    keys.iter().zip(ends).map(pair).collect()
}

/// The places of `wanted` that no backslash escapes.
fn unescaped(text: &str, wanted: char) -> impl Iterator<Item = usize> {
    let mut is_escaped = false;
    text.char_indices().filter_map(move |(at, character)| {
        let was_escaped = std::mem::replace(&mut is_escaped, false);
        is_escaped = !was_escaped && character == '\\';
        (!was_escaped && character == wanted).then_some(at)
    })
}

fn unescape(text: &str) -> String {
    let (mut plain, mut characters) = (String::new(), text.chars().peekable());
    while let Some(character) = characters.next() {
        plain.push(match characters.next_if(|next| character == '\\' && "\\|=nr".contains(*next)) {
            Some('n') => '\n',
            Some('r') => '\r',
            escaped => escaped.unwrap_or(character),
        });
    }
    plain
}

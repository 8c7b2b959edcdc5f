//! Splits a JSON file into records: the items of its one array, or else its values, as in JSON Lines. A record keeps the
//! file's text, so that no number is rounded.

use serde::de::IgnoredAny;

use crate::Error;
use crate::json_text::{Strings, reason};
use crate::text_reader::TextReader;

/// Calls `each` with the line on which a record begins, and its valid JSON.
pub fn read(
    text: &mut TextReader<'_>,
    each: &mut dyn FnMut(usize, &str) -> Result<(), Error>,
) -> Result<(), Error> {
    let is_array = is_one_array(text)?;
    text.rewind();
    if !is_array {
        while skip_space(text)?.is_some() {
            each(text.line, &value(text)?)?;
        }
        return Ok(());
    }
    skip_space(text)?;
    text.next_byte()?;
    if skip_space(text)? == Some(b']') {
        return Ok(());
    }
    loop {
        skip_space(text)?;
        each(text.line, &value(text)?)?;
        skip_space(text)?;
        match text.next_byte()? {
            Some(b',') => {}
            Some(b']') => return Ok(()),
            _ => return Err(Error::input("invalid JSON: expected `,` or `]`").at(text.line)),
        }
    }
}

fn is_one_array(text: &mut TextReader<'_>) -> Result<bool, Error> {
    if skip_space(text)? != Some(b'[') {
        return Ok(false);
    }
    scan_value(text, &mut |_| true)?;
    Ok(skip_space(text)?.is_none())
}

fn skip_space(text: &mut TextReader<'_>) -> Result<Option<u8>, Error> {
    while matches!(text.peek()?, Some(b' ' | b'\t' | b'\r' | b'\n')) {
        text.next_byte()?;
    }
    text.peek()
}

/// Passes the bytes of one value to `wants_more`. It looks only at quotes and brackets.
fn scan_value(text: &mut TextReader<'_>, wants_more: &mut dyn FnMut(u8) -> bool) -> Result<(), Error> {
    let is_in_word = |byte: u8| !b" \t\r\n,\"[]{}".contains(&byte);
    let mut strings = Strings::default();
    let mut depth = 0_usize;
    while let Some(byte) = text.next_byte()?
        && wants_more(byte)
    {
        match byte {
            _ if strings.step(byte) => continue,
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        if depth == 0 && !(is_in_word(byte) && text.peek()?.is_some_and(is_in_word)) {
            break;
        }
    }
    Ok(())
}

fn value(text: &mut TextReader<'_>) -> Result<String, Error> {
    let line = text.line;
    crate::sniff::check_complete(text.ahead()?).map_err(|error| error.at(line))?;
    let bytes_max = text.record_bytes_max;
    let mut bytes = Vec::new();
    scan_value(text, &mut |byte| {
        bytes.push(byte);
        bytes.len() <= bytes_max
    })?;
    match serde_json::from_slice::<IgnoredAny>(&bytes) {
        Err(error) if !error.is_eof() || bytes.len() <= bytes_max => {
            let place = line + error.line().saturating_sub(1);
            let start = if place > line {
                format!(" in the record that begins on line {line}")
            } else {
                String::new()
            };
            Err(Error::Input(format!("line {place}: invalid JSON{start}: {}", reason(&error))))
        }
        _ if bytes.len() > bytes_max => Err(text.too_long(line)),
        _ => String::from_utf8(bytes).map_err(Error::input),
    }
}

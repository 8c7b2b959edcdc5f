//! Reads the definition of a column: its type, its attributes and its default.

use connect_api::{Error, Result};

use super::tokens::{Token, Tokens};
use super::{Alteration, Placement, Session};
use crate::catalog::{Column, Kind, Literal};

/// Types of several words, and synonyms, with their usual names. A longer one stands before its beginning.
const SYNONYMS: &[(&str, &str)] = &[
    ("NATIONAL CHARACTER VARYING", "NVARCHAR"),
    ("NATIONAL CHAR VARYING", "NVARCHAR"),
    ("NATIONAL VARCHAR", "NVARCHAR"),
    ("NATIONAL CHARACTER", "NCHAR"),
    ("NATIONAL CHAR", "NCHAR"),
    ("NCHAR VARCHAR", "NVARCHAR"),
    ("NCHAR VARYING", "NVARCHAR"),
    ("CHARACTER VARYING", "VARCHAR"),
    ("CHAR VARYING", "VARCHAR"),
    ("CHARACTER", "CHAR"),
    ("LONG VARBINARY", "MEDIUMBLOB"),
    ("LONG", "MEDIUMTEXT"),
];

/// Reads a column. The keys that it declares go to `keys`.
pub fn column(tokens: &mut Tokens, keys: &mut Vec<Alteration>) -> Result<(Column, Placement)> {
    let mut name = tokens.name()?;
    while tokens.eat_symbol('.') {
        name = tokens.name()?;
    }
    let mut column = of_type(name, tokens)?;
    let (mut placement, mut is_serial) = (Placement::Unchanged, column.type_name == "SERIAL");
    while !tokens.is_at_item_end() && !tokens.is_at("PARTITION BY") {
        if tokens.eat("FIRST") {
            placement = Placement::First;
        } else if tokens.eat("AFTER") {
            placement = Placement::After(tokens.name()?);
        } else if tokens.eat("SERIAL DEFAULT VALUE") {
            is_serial = true;
            column.is_optional = false;
        } else if tokens.eat_any(&["UNIQUE KEY", "UNIQUE"]) {
            keys.push(Alteration::AddUniqueKey(None, vec![column.name.clone()]));
        } else if tokens.eat_any(&["PRIMARY KEY", "KEY"]) {
            keys.push(Alteration::AddPrimaryKey(vec![column.name.clone()]));
        } else {
            attribute(tokens, &mut column)?;
        }
    }
    if is_serial {
        keys.push(Alteration::AddUniqueKey(None, vec![column.name.clone()]));
        column.is_auto_incremented = true;
    }
    correct(&mut column, tokens.session);
    Ok((column, placement))
}

fn correct(column: &mut Column, session: &Session) {
    let correction = session.corrections.as_ref().and_then(|corrections| corrections.get(&column.name));
    if let Some(default) = correction.and_then(|correction| correction.default.clone()) {
        column.default = Some(default);
    }
    if let Some(members) = correction.and_then(|correction| correction.members.clone()) {
        column.members = members;
        return;
    }
    // A label in hexadecimal is in the column's character set, which may not be UTF-8.
    let is_doubtful = |member: &String| {
        member.contains(char::REPLACEMENT_CHARACTER) || session.corrections.is_some() && member.contains('?')
    };
    column.has_doubtful_members = column.members.iter().any(is_doubtful);
}

fn of_type(name: String, tokens: &mut Tokens) -> Result<Column> {
    if tokens.eat("mariadb_schema") {
        tokens.eat_symbol('.');
    }
    let type_name = match SYNONYMS.iter().find(|(words, _)| tokens.eat(words)) {
        Some((_, usual)) => (*usual).to_owned(),
        None => tokens.name()?.to_ascii_uppercase(),
    };
    let kind = Kind::of(&type_name);
    let kind =
        kind.ok_or_else(|| Error::data(format!("the column {name} has the unknown type {type_name}")))?;
    tokens.eat("PRECISION");
    let mut column = Column::new(name, type_name, kind);
    let mut arguments = Vec::new();
    if tokens.eat_symbol('(') {
        while arguments.is_empty() || tokens.eat_symbol(',') {
            arguments.push(literal(tokens).map(Literal::into_text).unwrap_or_default());
        }
        tokens.eat_symbol(')');
    }
    column.set_arguments(arguments);
    Ok(column)
}

fn attribute(tokens: &mut Tokens, column: &mut Column) -> Result<()> {
    if let Some(charset) = tokens.charset()? {
        column.charset = Some(charset);
    } else if tokens.eat("NOT NULL") {
        column.is_optional = false;
    } else if tokens.eat("NULL") {
        // The last of these attributes counts, also after `SERIAL`.
        column.is_optional = true;
    } else if tokens.eat("UNSIGNED") {
        column.is_unsigned = true;
    } else if tokens.eat("ZEROFILL") {
        (column.is_unsigned, column.is_zero_filled) = (true, true);
    } else if tokens.eat("AUTO_INCREMENT") {
        column.is_auto_incremented = true;
    } else if tokens.eat("DEFAULT") {
        let is_null = tokens.is_at("NULL");
        column.default = default(tokens);
        column.has_default_expression = !is_null && column.default.is_none();
    } else if tokens.eat("AS") {
        column.is_generated = true;
    } else if tokens.eat("COMMENT") {
        column.comment = Some(tokens.name()?);
    } else if tokens.eat("ASCII") {
        column.charset = Some("latin1".to_owned());
    } else if tokens.eat("UNICODE") {
        column.charset = Some("ucs2".to_owned());
    } else if tokens.eat("BYTE") {
        column.charset = Some("binary".to_owned());
    } else if tokens.eat("REFERENCES") {
        tokens.table()?;
    } else if !tokens.eat_any(&["SET DEFAULT", "SET NULL"]) && !tokens.is_at_item_end() {
        tokens.skip();
    }
    Ok(())
}

/// Reads what follows `DEFAULT`. `NULL` and expressions give `None`.
pub fn default(tokens: &mut Tokens) -> Option<Literal> {
    if tokens.eat_any(&["CURRENT_TIMESTAMP", "NOW", "LOCALTIMESTAMP", "LOCALTIME"]) {
        return Some(Literal::Now);
    }
    if tokens.eat("NULL") {
        return None;
    }
    tokens.eat_any(&["DATE", "TIME", "TIMESTAMP"]);
    match literal(tokens)? {
        Literal::Text(text, _) => Some(Literal::Text(text, tokens.session.time_zone.clone())),
        other => Some(other),
    }
}

fn literal(tokens: &mut Tokens) -> Option<Literal> {
    if matches!(tokens.peek(0), Some(Token::Word(word)) if word.starts_with('_') || word.eq_ignore_ascii_case("n"))
    {
        tokens.take();
    }
    for (word, number) in [("TRUE", "1"), ("FALSE", "0")] {
        if tokens.eat(word) {
            return Some(Literal::Number(number.to_owned()));
        }
    }
    for (letter, bits) in [("x", 4), ("b", 1)] {
        if matches!(tokens.peek(1), Some(Token::Text(_))) && tokens.eat(letter) {
            return bytes(&tokens.name().ok()?, bits);
        }
        if let Some(Token::Word(word)) = tokens.peek(0)
            && let Some(digits) = word.strip_prefix('0').and_then(|rest| rest.strip_prefix(letter))
        {
            let value = bytes(digits, bits);
            tokens.take();
            return value;
        }
    }
    let mut text = None::<String>;
    while let Some(Token::Text(part)) = tokens.peek(0) {
        text.get_or_insert_default().push_str(part);
        tokens.take();
    }
    text.map(|text| Literal::Text(text, None)).or_else(|| number(tokens))
}

/// The tokens know no numbers: `-1.5e-3` comes as six of them.
fn number(tokens: &mut Tokens) -> Option<Literal> {
    let mut text = String::new();
    loop {
        let expects_sign = text.is_empty() || text.ends_with(['e', 'E']);
        match tokens.peek(0) {
            Some(Token::Symbol(sign @ ('-' | '+'))) if expects_sign => text.push(*sign),
            Some(Token::Symbol('.')) => text.push('.'),
            Some(Token::Word(word)) if word.starts_with(|c: char| c.is_ascii_digit()) => text.push_str(word),
            _ => return (!text.is_empty()).then_some(Literal::Number(text)),
        }
        tokens.take();
    }
}

/// The bytes of hexadecimal or binary digits.
fn bytes(digits: &str, bits_per_digit: usize) -> Option<Literal> {
    let byte = |digits: &[u8]| u8::from_str_radix(str::from_utf8(digits).ok()?, 1 << bits_per_digit).ok();
    digits.as_bytes().rchunks(8 / bits_per_digit).rev().map(byte).collect::<Option<_>>().map(Literal::Bytes)
}

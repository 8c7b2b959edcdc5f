//! Reads the clauses of `ALTER TABLE`. The body of `CREATE TABLE` is read as the alterations of an empty table.

use connect_api::Result;
use connect_cdc::TableId;

use super::column::{column, default};
use super::tokens::{Token, Tokens};
use crate::catalog::{Column, Literal};

/// These begin a clause that is neither a column nor a key that identifies rows.
const OTHER_ITEMS: &[&str] = &[
    "INDEX",
    "KEY",
    "FULLTEXT",
    "SPATIAL",
    "FOREIGN",
    "CHECK",
    "PARTITION",
    "PERIOD FOR",
    "VECTOR INDEX",
    "VECTOR KEY",
];

/// These clauses add or remove rows, and the binlog has no events for those rows.
const UNLOGGED_CHANGES: &[&str] = &[
    "TRUNCATE PARTITION",
    "DROP PARTITION",
    "EXCHANGE PARTITION",
    "CONVERT PARTITION",
    "CONVERT TABLE",
    "DISCARD TABLESPACE",
    "DISCARD PARTITION",
    "IMPORT TABLESPACE",
    "IMPORT PARTITION",
];
const CASCADES: &[&str] =
    &["ON DELETE CASCADE", "ON UPDATE CASCADE", "ON DELETE SET NULL", "ON UPDATE SET NULL"];

#[derive(Clone, Debug, PartialEq)]
pub enum Placement {
    /// A new column goes to the end, and a changed one stays.
    Unchanged,
    First,
    After(String),
}

#[derive(Clone, Debug, PartialEq)]
pub enum Alteration {
    AddColumn {
        column: Column,
        placement: Placement,
        if_missing: bool,
    },
    ChangeColumn {
        old: String,
        column: Column,
        placement: Placement,
        if_exists: bool,
    },
    RenameColumn(String, String),
    DropColumn(String),
    SetDefault(String, Option<Literal>),
    AddPrimaryKey(Vec<String>),
    AddUniqueKey(Option<String>, Vec<String>),
    /// The primary key has the name `PRIMARY`.
    DropKey(String),
    RenameKey(String, String),
    DefaultCharset(String),
    ConvertTo(String),
    Comment(String),
    Rename(TableId),
    /// MariaDB keeps a sequence as a table.
    Sequence,
    /// MariaDB keeps the old versions of the rows in the table.
    Versioning(bool),
    /// A foreign key changes this table's rows when their parent changes.
    Cascade,
    /// The clause's words, and the other table whose rows it moves.
    UnloggedChange(&'static str, Option<TableId>),
}

/// Reads `(columns and keys) options`.
pub fn table_body(tokens: &mut Tokens) -> Result<Vec<Alteration>> {
    let mut found = cascade(tokens);
    items(tokens, false, &mut found)?;
    while tokens.peek(0).is_some() && !tokens.is_at("PARTITION BY") {
        option(tokens, &mut found)?;
    }
    Ok(found)
}

/// Reads what follows the name in `ALTER TABLE`.
pub fn clauses(tokens: &mut Tokens) -> Result<Vec<Alteration>> {
    let mut found = cascade(tokens);
    if tokens.eat("WAIT") {
        tokens.take();
    }
    tokens.eat("NOWAIT");
    loop {
        // These clauses come last, and their lists hold names that could be taken for clauses.
        if let Some(words) = UNLOGGED_CHANGES.iter().find(|words| tokens.is_at(words)) {
            while !tokens.eat("TABLE") && tokens.take().is_some() {}
            found.push(Alteration::UnloggedChange(words, tokens.table().ok()));
            return Ok(found);
        }
        if tokens.is_at("ORDER BY") {
            return Ok(found);
        }
        clause(tokens, &mut found)?;
        tokens.skip_item();
        if !tokens.eat_symbol(',') {
            return Ok(found);
        }
    }
}

fn cascade(tokens: &Tokens) -> Vec<Alteration> {
    if CASCADES.iter().any(|words| tokens.has_ahead(words)) { vec![Alteration::Cascade] } else { Vec::new() }
}

fn clause(tokens: &mut Tokens, found: &mut Vec<Alteration>) -> Result<()> {
    if tokens.eat("ADD SYSTEM VERSIONING") {
        found.push(Alteration::Versioning(true));
    } else if tokens.eat("ADD") {
        tokens.eat("COLUMN");
        let if_missing = tokens.eat("IF NOT EXISTS");
        items(tokens, if_missing, found)?;
    } else if tokens.is_at("CHANGE") || tokens.is_at("MODIFY") {
        change(tokens, found)?;
    } else if tokens.eat("DROP") {
        found.extend(dropped(tokens)?);
    } else if tokens.eat("RENAME") {
        found.push(renamed(tokens)?);
    } else if tokens.eat("ALTER") {
        tokens.eat("COLUMN");
        tokens.eat("IF EXISTS");
        let name = tokens.name()?;
        if tokens.eat_any(&["SET DEFAULT", "DROP DEFAULT"]) {
            found.push(Alteration::SetDefault(name, default(tokens)));
        }
    } else if tokens.eat("CONVERT TO") {
        found.extend(tokens.charset()?.map(Alteration::ConvertTo));
    } else {
        while !tokens.is_at_item_end() && !tokens.is_at("PARTITION") {
            option(tokens, found)?;
        }
    }
    Ok(())
}

fn option(tokens: &mut Tokens, found: &mut Vec<Alteration>) -> Result<()> {
    if let Some(charset) = tokens.charset()? {
        found.push(Alteration::DefaultCharset(charset));
    } else if tokens.eat("COMMENT") {
        tokens.eat_symbol('=');
        found.push(Alteration::Comment(tokens.name()?));
    } else if tokens.eat("WITH SYSTEM VERSIONING") {
        found.push(Alteration::Versioning(true));
    } else if tokens.eat("SEQUENCE") {
        tokens.eat_symbol('=');
        found.extend(tokens.eat("1").then_some(Alteration::Sequence));
    } else {
        tokens.skip();
    }
    Ok(())
}

/// Reads one column or key, or a list of them in parentheses.
fn items(tokens: &mut Tokens, if_missing: bool, found: &mut Vec<Alteration>) -> Result<()> {
    if !tokens.eat_symbol('(') {
        return item(tokens, if_missing, found);
    }
    loop {
        item(tokens, if_missing, found)?;
        tokens.skip_item();
        if !tokens.eat_symbol(',') {
            tokens.eat_symbol(')');
            return Ok(());
        }
    }
}

fn item(tokens: &mut Tokens, if_missing: bool, found: &mut Vec<Alteration>) -> Result<()> {
    let mut name = None;
    if tokens.eat("CONSTRAINT") {
        tokens.eat("IF NOT EXISTS");
        if !["PRIMARY", "UNIQUE", "FOREIGN", "CHECK"].iter().any(|word| tokens.is_at(word)) {
            name = Some(tokens.name()?);
        }
    }
    if tokens.eat("PRIMARY KEY") {
        found.extend(key_columns(tokens)?.map(Alteration::AddPrimaryKey));
    } else if tokens.eat("UNIQUE") {
        tokens.eat_any(&["KEY", "INDEX"]);
        tokens.eat("IF NOT EXISTS");
        if !tokens.is_at_symbol('(') && !tokens.is_at("USING") {
            name = Some(tokens.name()?);
        }
        found.extend(key_columns(tokens)?.map(|columns| Alteration::AddUniqueKey(name, columns)));
    } else if !is_at_vector_index(tokens) && !tokens.eat_any(OTHER_ITEMS) {
        let mut keys = Vec::new();
        let (column, placement) = column(tokens, &mut keys)?;
        found.push(Alteration::AddColumn { column, placement, if_missing });
        found.append(&mut keys);
    }
    Ok(())
}

fn is_at_vector_index(tokens: &Tokens) -> bool {
    tokens.is_at("VECTOR") && tokens.peek(1) == Some(&Token::Symbol('('))
}

/// The columns in the next parentheses. A key on an expression gives `None`.
pub fn key_columns(tokens: &mut Tokens) -> Result<Option<Vec<String>>> {
    while !tokens.eat_symbol('(') && tokens.take().is_some() {}
    let mut columns = Some(Vec::new());
    loop {
        if tokens.is_at_symbol('(') {
            columns = None;
        } else if let Some(columns) = &mut columns {
            columns.push(tokens.name()?);
        }
        tokens.skip_item();
        if !tokens.eat_symbol(',') {
            tokens.eat_symbol(')');
            return Ok(columns);
        }
    }
}

fn change(tokens: &mut Tokens, found: &mut Vec<Alteration>) -> Result<()> {
    let renames = tokens.is_at("CHANGE");
    tokens.take();
    tokens.eat("COLUMN");
    let if_exists = tokens.eat("IF EXISTS");
    let old = renames.then(|| tokens.name()).transpose()?;
    let mut keys = Vec::new();
    let (column, placement) = column(tokens, &mut keys)?;
    let old = old.unwrap_or_else(|| column.name.clone());
    found.push(Alteration::ChangeColumn { old, column, placement, if_exists });
    found.append(&mut keys);
    Ok(())
}

fn dropped(tokens: &mut Tokens) -> Result<Option<Alteration>> {
    if tokens.eat("PRIMARY KEY") {
        return Ok(Some(Alteration::DropKey("PRIMARY".to_owned())));
    }
    if tokens.eat("SYSTEM VERSIONING") {
        return Ok(Some(Alteration::Versioning(false)));
    }
    let is_key = tokens.eat_any(&["INDEX", "KEY", "CONSTRAINT"]);
    if !is_key && tokens.eat_any(&["FOREIGN", "CHECK", "PERIOD FOR", "PERIOD IF EXISTS"]) {
        return Ok(None);
    }
    tokens.eat("COLUMN");
    tokens.eat("IF EXISTS");
    let name = tokens.name()?;
    Ok(Some(if is_key { Alteration::DropKey(name) } else { Alteration::DropColumn(name) }))
}

fn renamed(tokens: &mut Tokens) -> Result<Alteration> {
    let is_column = tokens.eat("COLUMN");
    if !is_column && !tokens.eat_any(&["INDEX", "KEY"]) {
        let _ = tokens.eat_any(&["TO", "AS"]) || tokens.eat_symbol('=');
        return tokens.table().map(Alteration::Rename);
    }
    tokens.eat("IF EXISTS");
    let old = tokens.name()?;
    tokens.eat("TO");
    let new = tokens.name()?;
    Ok(if is_column { Alteration::RenameColumn(old, new) } else { Alteration::RenameKey(old, new) })
}

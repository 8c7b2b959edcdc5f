//! Tells statements apart by their first words.

use connect_api::{Error, Result};
use connect_cdc::TableId;

use super::alteration::{clauses, key_columns, table_body};
use super::tokens::Tokens;
use super::{Alteration, Session};

#[derive(Clone, Debug, PartialEq)]
pub enum Statement {
    /// `SET character_set_server`, with which a snapshot's history begins.
    ServerCharset(String),
    CreateDatabase {
        name: String,
        charset: Option<String>,
        if_missing: bool,
    },
    AlterDatabase {
        name: String,
        charset: Option<String>,
    },
    DropDatabase(String),
    CreateTable {
        id: TableId,
        like: Option<TableId>,
        body: Vec<Alteration>,
        if_missing: bool,
    },
    AlterTable(TableId, Vec<Alteration>),
    /// The statement changes this table in a way that the parser cannot read.
    Unreadable(TableId, Error),
    DropTables(Vec<TableId>),
    RenameTables(Vec<(TableId, TableId)>),
    Truncate(TableId),
    /// A change of rows that the server has logged as a statement.
    Write(TableId),
    /// The same, by a function or after `WITH`.
    IndirectWrite,
    /// The statement changes no table.
    Other,
}

impl Statement {
    /// The old and the new name of each table that it renames.
    pub fn renames(&self) -> Vec<(&TableId, &TableId)> {
        match self {
            Statement::AlterTable(id, clauses) => {
                let mut pairs = Vec::new();
                for clause in clauses {
                    if let Alteration::Rename(new) = clause {
                        pairs.push((id, new));
                    }
                }
                pairs
            }
            Statement::RenameTables(pairs) => pairs.iter().map(|(old, new)| (old, new)).collect(),
            _ => Vec::new(),
        }
    }

    /// The tables that DDL defines, under their old and new names. A database has an empty table name.
    pub fn subjects(&self) -> Vec<TableId> {
        match self {
            Statement::CreateDatabase { name, .. }
            | Statement::AlterDatabase { name, .. }
            | Statement::DropDatabase(name) => {
                vec![TableId::new(name, "")]
            }
            Statement::CreateTable { id, .. } | Statement::Unreadable(id, _) => vec![id.clone()],
            Statement::AlterTable(id, _) => {
                [id].into_iter().chain(self.renames().into_iter().map(|(_, new)| new)).cloned().collect()
            }
            Statement::DropTables(ids) => ids.clone(),
            Statement::RenameTables(pairs) => {
                pairs.iter().flat_map(|(old, new)| [old.clone(), new.clone()]).collect()
            }
            Statement::ServerCharset(_)
            | Statement::Truncate(_)
            | Statement::Write(_)
            | Statement::IndirectWrite
            | Statement::Other => Vec::new(),
        }
    }
}

/// An error means that not even the name of the table or the database could be read.
pub fn parse(sql: &str, session: &Session) -> Result<Statement> {
    let tokens = &mut Tokens::new(sql, session);
    if tokens.eat("SET STATEMENT") {
        while !tokens.eat("FOR") && tokens.take().is_some() {}
    }
    Ok(if tokens.eat("CREATE") {
        create(tokens)?
    } else if tokens.eat("ALTER") {
        alter(tokens)?
    } else if tokens.eat("DROP") {
        drop(tokens)?
    } else if tokens.eat_any(&["RENAME TABLE", "RENAME TABLES"]) {
        rename(tokens)?
    } else if tokens.eat_any(&["TRUNCATE TABLE", "TRUNCATE"]) {
        Statement::Truncate(tokens.table()?)
    } else if tokens.eat("SET character_set_server") && tokens.eat_symbol('=') {
        Statement::ServerCharset(tokens.name()?)
    } else if tokens.eat_any(&["INSERT", "REPLACE", "UPDATE", "DELETE"]) {
        while tokens.eat_any(&["LOW_PRIORITY", "HIGH_PRIORITY", "DELAYED", "QUICK", "IGNORE", "INTO", "FROM"])
        {
        }
        tokens.table().map_or(Statement::Other, Statement::Write)
    } else if tokens.eat_any(&["SELECT", "WITH", "DO"]) {
        Statement::IndirectWrite
    } else {
        Statement::Other
    })
}

fn create(tokens: &mut Tokens) -> Result<Statement> {
    tokens.eat("OR REPLACE");
    if tokens.eat_any(&["DATABASE", "SCHEMA"]) {
        let (if_missing, name) = (tokens.eat("IF NOT EXISTS"), tokens.name()?);
        let charset = database_charset(tokens)?.or_else(|| tokens.session.server_charset.clone());
        return Ok(Statement::CreateDatabase { name, charset, if_missing });
    }
    if tokens.eat("UNIQUE INDEX") {
        let (name, id) = index_on(tokens)?;
        let key = key_columns(tokens)?.map(|columns| Alteration::AddUniqueKey(Some(name), columns));
        return Ok(Statement::AlterTable(id, key.into_iter().collect()));
    }
    let is_sequence = tokens.eat("SEQUENCE");
    if !is_sequence && !tokens.eat("TABLE") {
        return Ok(Statement::Other);
    }
    let (if_missing, id) = (tokens.eat("IF NOT EXISTS"), tokens.table()?);
    if is_sequence {
        return Ok(Statement::CreateTable { id, like: None, body: vec![Alteration::Sequence], if_missing });
    }
    if tokens.eat("LIKE") || tokens.eat_after_parenthesis("LIKE") {
        return Ok(Statement::CreateTable { id, like: Some(tokens.table()?), body: Vec::new(), if_missing });
    }
    Ok(match table_body(tokens) {
        Ok(body) => Statement::CreateTable { id, like: None, body, if_missing },
        Err(error) => Statement::Unreadable(id, error),
    })
}

fn alter(tokens: &mut Tokens) -> Result<Statement> {
    if tokens.eat_any(&["DATABASE", "SCHEMA"]) {
        let is_unnamed = ["DEFAULT", "CHARACTER", "CHARSET", "COLLATE"].iter().any(|word| tokens.is_at(word));
        let name = if is_unnamed { tokens.session.database.clone() } else { tokens.name()? };
        return Ok(Statement::AlterDatabase { name, charset: database_charset(tokens)? });
    }
    tokens.eat_any(&["ONLINE", "OFFLINE"]);
    let drops_duplicates = tokens.eat("IGNORE");
    tokens.eat_any(&["ONLINE", "OFFLINE"]);
    if !tokens.eat("TABLE") {
        return Ok(Statement::Other);
    }
    tokens.eat("IF EXISTS");
    let id = tokens.table()?;
    Ok(match clauses(tokens) {
        Ok(mut clauses) => {
            if drops_duplicates {
                clauses.push(Alteration::UnloggedChange("ALTER IGNORE", None));
            }
            Statement::AlterTable(id, clauses)
        }
        Err(error) => Statement::Unreadable(id, error),
    })
}

fn drop(tokens: &mut Tokens) -> Result<Statement> {
    if tokens.eat_any(&["DATABASE", "SCHEMA"]) {
        tokens.eat("IF EXISTS");
        return tokens.name().map(Statement::DropDatabase);
    }
    if tokens.eat("INDEX") {
        let (name, id) = index_on(tokens)?;
        return Ok(Statement::AlterTable(id, vec![Alteration::DropKey(name)]));
    }
    if !tokens.eat_any(&["TABLE", "TABLES", "SEQUENCE"]) {
        return Ok(Statement::Other);
    }
    tokens.eat("IF EXISTS");
    let mut ids = vec![tokens.table()?];
    while tokens.eat_symbol(',') {
        ids.push(tokens.table()?);
    }
    Ok(Statement::DropTables(ids))
}

fn rename(tokens: &mut Tokens) -> Result<Statement> {
    tokens.eat("IF EXISTS");
    let mut pairs = Vec::new();
    while pairs.is_empty() || tokens.eat_symbol(',') {
        let old = tokens.table()?;
        while !tokens.eat("TO") && tokens.take().is_some() {}
        pairs.push((old, tokens.table()?));
    }
    Ok(Statement::RenameTables(pairs))
}

/// Reads `name ... ON table`.
fn index_on(tokens: &mut Tokens) -> Result<(String, TableId)> {
    tokens.eat_any(&["IF NOT EXISTS", "IF EXISTS"]);
    let name = tokens.name()?;
    while !tokens.eat("ON") && tokens.take().is_some() {}
    Ok((name, tokens.table()?))
}

fn database_charset(tokens: &mut Tokens) -> Result<Option<String>> {
    loop {
        let charset = tokens.charset()?;
        if charset.is_some() || tokens.take().is_none() {
            return Ok(charset.filter(|name| name != "default"));
        }
    }
}

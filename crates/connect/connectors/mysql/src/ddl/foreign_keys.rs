//! Reads the foreign keys that change rows from the answer to `SHOW CREATE TABLE`.

use connect_api::Result;
use connect_cdc::TableId;

use super::Session;
use super::tokens::Tokens;

/// What a foreign key does to the rows that refer to a deleted or changed one.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Action {
    Cascade,
    SetNull,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ForeignKey {
    pub name: String,
    pub columns: Vec<String>,
    pub parent: TableId,
    pub parent_columns: Vec<String>,
    pub on_delete: Option<Action>,
    pub on_update: Option<Action>,
}

/// The servers show each foreign key with its name, and quote all other names.
pub fn foreign_keys(sql: &str, session: &Session) -> Result<Vec<ForeignKey>> {
    let tokens = &mut Tokens::new(sql, session);
    let mut keys = Vec::new();
    while tokens.peek(0).is_some() {
        if !tokens.eat("CONSTRAINT") {
            tokens.take();
            continue;
        }
        let name = tokens.name()?;
        if !tokens.eat("FOREIGN KEY") {
            continue;
        }
        let columns = names(tokens)?;
        tokens.eat("REFERENCES");
        let parent = tokens.table()?;
        let parent_columns = names(tokens)?;
        let on_delete = action(tokens, "ON DELETE");
        let on_update = action(tokens, "ON UPDATE");
        if on_delete.or(on_update).is_some() {
            keys.push(ForeignKey { name, columns, parent, parent_columns, on_delete, on_update });
        }
    }
    Ok(keys)
}

fn names(tokens: &mut Tokens) -> Result<Vec<String>> {
    let mut names = Vec::new();
    while tokens.eat_symbol('(') || tokens.eat_symbol(',') {
        names.push(tokens.name()?);
    }
    tokens.eat_symbol(')');
    Ok(names)
}

fn action(tokens: &mut Tokens, event: &str) -> Option<Action> {
    if !tokens.eat(event) || tokens.eat_any(&["RESTRICT", "NO ACTION", "SET DEFAULT"]) {
        None
    } else if tokens.eat("SET NULL") {
        Some(Action::SetNull)
    } else {
        tokens.eat("CASCADE").then_some(Action::Cascade)
    }
}

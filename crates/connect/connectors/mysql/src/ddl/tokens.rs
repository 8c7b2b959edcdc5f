//! Splits a statement into tokens, and walks over them.

use std::iter::Peekable;
use std::str::Chars;

use connect_api::{Error, Result};
use connect_cdc::TableId;

use super::Session;

#[derive(Clone, Debug, PartialEq)]
pub enum Token {
    /// A keyword, a name without quotes, or digits.
    Word(String),
    /// A name in backticks.
    Name(String),
    /// Text in single or double quotes. With `ANSI_QUOTES` the latter is a name, so it is taken as either.
    Text(String),
    Symbol(char),
}

pub struct Tokens<'a> {
    /// The next token is the last one.
    reversed: Vec<Token>,
    pub session: &'a Session,
}

impl<'a> Tokens<'a> {
    pub fn new(sql: &str, session: &'a Session) -> Tokens<'a> {
        let mut reversed = split(sql, session);
        reversed.reverse();
        Tokens { reversed, session }
    }

    pub fn peek(&self, ahead: usize) -> Option<&Token> {
        self.reversed.iter().rev().nth(ahead)
    }

    pub fn take(&mut self) -> Option<Token> {
        self.reversed.pop()
    }

    /// Whether these keywords, between blanks, come next.
    pub fn is_at(&self, words: &str) -> bool {
        words.split(' ').enumerate().all(
            |(ahead, word)| matches!(self.peek(ahead), Some(Token::Word(next)) if next.eq_ignore_ascii_case(word)),
        )
    }

    /// Whether these keywords come anywhere in the rest of the statement.
    pub fn has_ahead(&self, words: &str) -> bool {
        let is_word = |(token, word): (&Token, &str)| matches!(token, Token::Word(own) if own.eq_ignore_ascii_case(word));
        let count = words.split(' ').count();
        self.reversed.windows(count).any(|window| window.iter().rev().zip(words.split(' ')).all(is_word))
    }

    /// Takes these keywords if all of them come next.
    pub fn eat(&mut self, words: &str) -> bool {
        let is_at = self.is_at(words);
        if is_at {
            self.reversed.truncate(self.reversed.len() - words.split(' ').count());
        }
        is_at
    }

    pub fn eat_any(&mut self, choices: &[&str]) -> bool {
        choices.iter().any(|words| self.eat(words))
    }

    /// Takes an opening parenthesis and this keyword if both come next.
    pub fn eat_after_parenthesis(&mut self, word: &str) -> bool {
        matches!(self.peek(1), Some(Token::Word(next)) if next.eq_ignore_ascii_case(word))
            && self.eat_symbol('(')
            && self.eat(word)
    }

    pub fn is_at_symbol(&self, symbol: char) -> bool {
        self.peek(0) == Some(&Token::Symbol(symbol))
    }

    pub fn eat_symbol(&mut self, symbol: char) -> bool {
        self.is_at_symbol(symbol) && self.take().is_some()
    }

    /// Whether the item of a list ends here.
    pub fn is_at_item_end(&self) -> bool {
        matches!(self.peek(0), None | Some(Token::Symbol(',' | ')' | ';')))
    }

    /// Steps over one token, or over a pair of parentheses with all between them.
    pub fn skip(&mut self) {
        let mut depth = 0usize;
        while let Some(token) = self.take() {
            match token {
                Token::Symbol('(') => depth += 1,
                Token::Symbol(')') => depth = depth.saturating_sub(1),
                _ => {}
            }
            if depth == 0 {
                return;
            }
        }
    }

    pub fn skip_item(&mut self) {
        while !self.is_at_item_end() {
            self.skip();
        }
    }

    pub fn name(&mut self) -> Result<String> {
        match self.take() {
            Some(Token::Word(name) | Token::Name(name) | Token::Text(name)) => Ok(name),
            Some(Token::Symbol(symbol)) => Err(Error::data(format!("a name is missing before '{symbol}'"))),
            None => Err(Error::data("a name is missing at the end")),
        }
    }

    pub fn table(&mut self) -> Result<TableId> {
        self.eat_symbol('.');
        let first = self.name()?;
        Ok(if self.eat_symbol('.') {
            TableId::new(&first, &self.name()?)
        } else {
            TableId::new(&self.session.database, &first)
        })
    }

    /// Reads `CHARACTER SET x` or `COLLATE x_y`, if one comes next.
    pub fn charset(&mut self) -> Result<Option<String>> {
        let is_collation = self.eat("COLLATE");
        if !is_collation && !self.eat_any(&["CHARACTER SET", "CHAR SET", "CHARSET"]) {
            return Ok(None);
        }
        self.eat_symbol('=');
        let name = self.name()?.to_ascii_lowercase();
        let charset = name.split('_').next().unwrap_or_default();
        // These collations belong to whatever character set applies.
        if is_collation && matches!(charset, "default" | "uca1400") {
            // The caller steps over one token after `None`.
            self.reversed.push(Token::Name(name));
            return Ok(None);
        }
        Ok(Some(charset.to_owned()))
    }
}

fn is_in_word(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '_' | '$') || !c.is_ascii()
}

fn split(sql: &str, session: &Session) -> Vec<Token> {
    let (mut tokens, mut chars, mut is_in_code_comment) = (Vec::new(), sql.chars().peekable(), false);
    while let Some(c) = chars.next() {
        match c {
            '`' => tokens.push(Token::Name(quoted(&mut chars, c, false))),
            '\'' | '"' => tokens.push(Token::Text(quoted(&mut chars, c, !session.has_plain_backslashes))),
            '#' => drop(chars.find(|&c| c == '\n')),
            '-' if chars.peek() == Some(&'-') && chars.clone().nth(1).is_none_or(|c| c <= ' ') => {
                chars.find(|&c| c == '\n');
            }
            '/' if chars.next_if_eq(&'*').is_some() => is_in_code_comment |= comment(&mut chars, session),
            '*' if is_in_code_comment && chars.next_if_eq(&'/').is_some() => is_in_code_comment = false,
            c if is_in_word(c) => {
                let rest = std::iter::from_fn(|| chars.next_if(|&c| is_in_word(c)));
                tokens.push(Token::Word(std::iter::once(c).chain(rest).collect()));
            }
            c if c <= ' ' => {}
            c => tokens.push(Token::Symbol(c)),
        }
    }
    tokens
}

/// Steps over a comment, or returns true at the start of the code in `/*!50100 code */`. The server blanks the `!` of
/// the comments that it has not run.
fn comment(chars: &mut Peekable<Chars>, session: &Session) -> bool {
    if session.is_mariadb {
        chars.next_if_eq(&'M');
    }
    if chars.next_if_eq(&'!').is_some() {
        while chars.next_if(char::is_ascii_digit).is_some() {}
        return true;
    }
    while chars.any(|c| c == '*') && chars.next_if_eq(&'/').is_none() {}
    false
}

fn quoted(chars: &mut Peekable<Chars>, quote: char, has_escapes: bool) -> String {
    let mut text = String::new();
    while let Some(c) = chars.next() {
        if c == quote && chars.next_if_eq(&quote).is_none() {
            break;
        }
        if c != '\\' || !has_escapes {
            text.push(c);
            continue;
        }
        match chars.next() {
            Some('0') => text.push('\0'),
            Some('b') => text.push('\u{8}'),
            Some('n') => text.push('\n'),
            Some('r') => text.push('\r'),
            Some('t') => text.push('\t'),
            Some('Z') => text.push('\u{1a}'),
            Some(wildcard @ ('%' | '_')) => text.extend(['\\', wildcard]),
            other => text.extend(other),
        }
    }
    text
}

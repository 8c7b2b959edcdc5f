//! Expands `macro_rules!`, because macros define public items such as `ErrorCode` and `Offset`. There is no hygiene, and a
//! separator is a single token. A call that needs more fails the check with an error.

use std::collections::BTreeMap;

use proc_macro2::{Delimiter, Group, Ident, Span, TokenStream, TokenTree};
use quote::ToTokens;
use syn::parse::discouraged::Speculative;
use syn::parse::{Parse, ParseStream, Parser};
use syn::{Error, Result};

/// A piece of either side of a rule.
enum Piece {
    Token(TokenTree),
    Group(Delimiter, Vec<Piece>),
    /// `$name:kind` in a pattern, `$name` in a template.
    Variable {
        name: String,
        kind: String,
    },
    Repetition {
        body: Vec<Piece>,
        separator: Option<TokenTree>,
    },
}

#[derive(Clone)]
enum Capture {
    One(TokenStream),
    Many(Vec<Capture>),
}

type Captures = BTreeMap<String, Capture>;

/// The pattern and the template of each rule.
pub fn rules(definition: &TokenStream) -> Vec<(TokenStream, TokenStream)> {
    let mut sides = Vec::new();
    for token in definition.clone() {
        if let TokenTree::Group(group) = token {
            sides.push(group.stream());
        }
    }
    sides.as_chunks().0.iter().map(|[pattern, template]| (pattern.clone(), template.clone())).collect()
}

pub fn expand(definition: &TokenStream, arguments: &TokenStream) -> Result<TokenStream> {
    for (pattern, template) in rules(definition) {
        if let Ok(captures) = match_all(&pieces(pattern, true), arguments.clone()) {
            return Ok(transcribe(&pieces(template, false), &captures));
        }
    }
    Err(Error::new(Span::call_site(), "no rule matches"))
}

fn pieces(tokens: TokenStream, is_pattern: bool) -> Vec<Piece> {
    let mut result = Vec::new();
    let mut tokens = tokens.into_iter();
    while let Some(token) = tokens.next() {
        result.push(match token {
            TokenTree::Group(group) => Piece::Group(group.delimiter(), pieces(group.stream(), is_pattern)),
            TokenTree::Punct(dollar) if dollar.as_char() == '$' => match tokens.next() {
                Some(TokenTree::Group(group)) => {
                    let separator = tokens.next().filter(|token| !"*+?".contains(&token.to_string()));
                    if separator.is_some() {
                        tokens.next();
                    }
                    Piece::Repetition { body: pieces(group.stream(), is_pattern), separator }
                }
                Some(name) => {
                    let kind = if is_pattern { tokens.nth(1) } else { None };
                    let kind = kind.map(|kind| kind.to_string()).unwrap_or_default();
                    Piece::Variable { name: name.to_string(), kind }
                }
                None => break,
            },
            token => Piece::Token(token),
        });
    }
    result
}

fn match_all(pattern: &[Piece], tokens: TokenStream) -> Result<Captures> {
    (|input: ParseStream| match_start(pattern, input)).parse2(tokens)
}

fn match_start(pattern: &[Piece], input: ParseStream) -> Result<Captures> {
    let mut captures = Captures::new();
    for piece in pattern {
        match piece {
            Piece::Token(token) => match_token(token, input)?,
            Piece::Group(_, inner) => captures.extend(match_all(inner, input.parse::<Group>()?.stream())?),
            Piece::Variable { name, kind } => {
                captures.insert(name.clone(), Capture::One(fragment(kind, input)?));
            }
            Piece::Repetition { body, separator } => {
                let mut rounds = match_rounds(body, separator.as_ref(), input);
                for name in variables(body) {
                    let values = rounds.iter_mut().filter_map(|round| round.remove(name)).collect();
                    captures.insert(name.to_owned(), Capture::Many(values));
                }
            }
        }
    }
    Ok(captures)
}

fn match_rounds(body: &[Piece], separator: Option<&TokenTree>, input: ParseStream) -> Vec<Captures> {
    let mut rounds = Vec::new();
    while !input.is_empty() {
        let ahead = input.fork();
        if !rounds.is_empty() && separator.is_some_and(|token| match_token(token, &ahead).is_err()) {
            break;
        }
        let Ok(round) = match_start(body, &ahead) else { break };
        input.advance_to(&ahead);
        rounds.push(round);
    }
    rounds
}

fn match_token(expected: &TokenTree, input: ParseStream) -> Result<()> {
    let found = input.parse::<TokenTree>()?.to_string();
    if found == expected.to_string() { Ok(()) } else { Err(input.error("another token")) }
}

fn fragment(kind: &str, input: ParseStream) -> Result<TokenStream> {
    fn take<T: Parse + ToTokens>(input: ParseStream) -> Result<TokenStream> {
        Ok(input.parse::<T>()?.into_token_stream())
    }
    match kind {
        "block" => take::<syn::Block>(input),
        "expr" => take::<syn::Expr>(input),
        "ident" => take::<Ident>(input),
        "item" => take::<syn::Item>(input),
        "lifetime" => take::<syn::Lifetime>(input),
        "literal" => take::<syn::Lit>(input),
        "meta" => take::<syn::Meta>(input),
        "pat" => Ok(syn::Pat::parse_multi(input)?.into_token_stream()),
        "path" => take::<syn::Path>(input),
        "tt" => take::<TokenTree>(input),
        "ty" => take::<syn::Type>(input),
        "vis" => take::<syn::Visibility>(input),
        _ => Err(input.error("an unknown kind of fragment")),
    }
}

fn variables(pieces: &[Piece]) -> Vec<&str> {
    let mut names = Vec::new();
    for piece in pieces {
        match piece {
            Piece::Token(_) => {}
            Piece::Variable { name, .. } => names.push(name.as_str()),
            Piece::Group(_, body) | Piece::Repetition { body, .. } => names.extend(variables(body)),
        }
    }
    names
}

fn transcribe(template: &[Piece], captures: &Captures) -> TokenStream {
    let mut out = TokenStream::new();
    for piece in template {
        match piece {
            Piece::Token(token) => token.to_tokens(&mut out),
            Piece::Group(delimiter, inner) => {
                Group::new(*delimiter, transcribe(inner, captures)).to_tokens(&mut out)
            }
            Piece::Variable { name, .. } => match captures.get(name) {
                Some(Capture::One(tokens)) => tokens.to_tokens(&mut out),
                // This is `$crate`.
                _ => Ident::new(name, Span::call_site()).to_tokens(&mut out),
            },
            Piece::Repetition { body, separator } => {
                for (index, round) in (0..).map_while(|index| round(body, captures, index)).enumerate() {
                    if index > 0 {
                        separator.to_tokens(&mut out);
                    }
                    out.extend(transcribe(body, &round));
                }
            }
        }
    }
    out
}

/// What the variables of `body` stand for in one round of a repetition, or `None` after the last round.
fn round(body: &[Piece], captures: &Captures, index: usize) -> Option<Captures> {
    let mut round = Captures::new();
    let mut repeats = false;
    for name in variables(body) {
        let capture = match captures.get(name) {
            Some(Capture::Many(values)) => {
                repeats = true;
                values.get(index)?
            }
            Some(capture) => capture,
            None => continue,
        };
        round.insert(name.to_owned(), capture.clone());
    }
    repeats.then_some(round)
}

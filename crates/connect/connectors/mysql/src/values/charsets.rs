//! Decodes text in each of the server's character sets.
//!
//! The server's tables differ from the standards in some characters, and some sets have no standard. So the connector
//! asks the server once for the meaning of every code.

use std::collections::BTreeMap;
use std::rc::Rc;

use connect_api::{Bytes, Error, Result, Str};

use super::cell::big_endian;
use crate::server::Server;

#[derive(Clone, Debug)]
pub enum Charset {
    Utf8,
    Utf32,
    Standard(&'static encoding_rs::Encoding),
    Table(Rc<CodeTable>),
}

#[derive(Debug)]
pub struct CodeTable {
    /// The character of each code of one to three bytes.
    characters: BTreeMap<u64, char>,
    keeps_ascii: bool,
    is_multibyte: bool,
}

impl Charset {
    pub fn decode(&self, bytes: Bytes) -> Str {
        match self {
            Charset::Utf8 => Str::from_bytes(bytes),
            Charset::Table(table) if table.keeps_ascii && bytes.is_ascii() => Str::from_bytes(bytes),
            Charset::Table(table) => table.decode(&bytes).into(),
            Charset::Standard(encoding) => encoding.decode_without_bom_handling(&bytes).0.as_ref().into(),
            Charset::Utf32 => {
                let character =
                    |code| char::from_u32(big_endian(code) as u32).unwrap_or(char::REPLACEMENT_CHARACTER);
                bytes.chunks(4).map(character).collect()
            }
        }
    }
}

impl CodeTable {
    /// A code without a character becomes a question mark, as on the server.
    fn decode(&self, mut bytes: &[u8]) -> String {
        let mut text = String::with_capacity(bytes.len());
        while !bytes.is_empty() {
            let known = |size: usize| Some((*self.characters.get(&big_endian(bytes.get(..size)?))?, size));
            let unknown = ('?', if self.is_multibyte { 2 } else { 1 });
            let (character, size) =
                (1..=if self.is_multibyte { 3 } else { 1 }).find_map(known).unwrap_or(unknown);
            text.push(character);
            bytes = bytes.get(size..).unwrap_or_default();
        }
        text
    }
}

/// The character sets that have been used so far.
#[derive(Default)]
pub struct Charsets(BTreeMap<String, Charset>);

impl Charsets {
    pub async fn get(&mut self, name: &str, server: &mut Server) -> Result<Charset> {
        Ok(match name {
            "utf8" | "utf8mb3" | "utf8mb4" | "binary" => Charset::Utf8,
            "ucs2" | "utf16" => Charset::Standard(encoding_rs::UTF_16BE),
            "utf16le" => Charset::Standard(encoding_rs::UTF_16LE),
            "utf32" => Charset::Utf32,
            "gb18030" => Charset::Standard(encoding_rs::GB18030),
            _ => match self.0.get(name) {
                Some(known) => known.clone(),
                None => {
                    let table = Charset::Table(Rc::new(ask(name, server).await?));
                    self.0.entry(name.to_owned()).or_insert(table).clone()
                }
            },
        })
    }
}

async fn ask(name: &str, server: &mut Server) -> Result<CodeTable> {
    if !name.chars().all(|c| c.is_ascii_alphanumeric()) {
        return Err(Error::data(format!("'{name}' is not a character set")));
    }
    let is_multibyte =
        matches!(name, "big5" | "cp932" | "eucjpms" | "euckr" | "gb2312" | "gbk" | "sjis" | "ujis");
    let numbers =
        |from: u32| (from..256).map(|n| format!("SELECT {n} n")).collect::<Vec<_>>().join(" UNION ALL ");
    let mut codes = numbers(0);
    if is_multibyte {
        codes +=
            &format!(" UNION ALL SELECT a.n * 256 + b.n FROM ({}) a, ({}) b", numbers(0x81), numbers(0x40));
    }
    if matches!(name, "ujis" | "eucjpms") {
        let half = numbers(0xa1);
        codes += &format!(" UNION ALL SELECT {} + a.n * 256 + b.n FROM ({half}) a, ({half}) b", 0x8f_0000);
    }
    let sql = format!("SELECT n, CONVERT(CONVERT(CHAR(n) USING {name}) USING utf8mb4) FROM ({codes}) codes");
    let entry = |[code, text]: [String; 2]| {
        let (code, character) = (code.parse::<u64>().ok()?, text.parse::<char>().ok()?);
        (character != '?' || code == 0x3f).then_some((code, character))
    };
    let characters: BTreeMap<u64, char> = server.rows(&sql).await?.into_iter().filter_map(entry).collect();
    let keeps_ascii = (0..128u8).all(|code| characters.get(&code.into()) == Some(&code.into()));
    Ok(CodeTable { characters, keeps_ascii, is_multibyte })
}

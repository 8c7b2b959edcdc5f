//! The connectors on SQLite files, and the rules that need no database.

mod kit;
mod rules;
mod sink;
mod source;

use rusqlite::types::Value;

/// A database that is deleted at the end.
pub struct File {
    _folder: tempfile::TempDir,
    pub url: String,
    pub connection: rusqlite::Connection,
}

impl File {
    pub fn new(statements: &str) -> File {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("test.db");
        let connection = rusqlite::Connection::open(&path).unwrap();
        connection.execute_batch(&format!("PRAGMA synchronous = off; {statements}")).unwrap();
        File { url: format!("jdbc:sqlite:{}?synchronous=off", path.display()), _folder: folder, connection }
    }

    pub fn config<'a>(&'a self, more: &[(&'a str, &'a str)]) -> Vec<(&'a str, &'a str)> {
        [&[("connection.url", self.url.as_str())], more].concat()
    }

    pub fn rows(&self, query: &str) -> Vec<Vec<Value>> {
        let mut statement = self.connection.prepare(query).unwrap();
        let count = statement.column_count();
        statement
            .query_map([], |row| (0..count).map(|place| row.get(place)).collect())
            .unwrap()
            .map(Result::unwrap)
            .collect()
    }
}

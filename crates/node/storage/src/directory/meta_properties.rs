//! The `meta.properties` file: the ids of the cluster, the node and the log directory. It is a Java properties file
//! with the escapes that Kafka writes: the id `abc==` is stored as `abc\=\=`.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use platform::FileSystem;
use text::Fault;
use text::properties::Entry;
use types::{NodeId, Uuid};

use crate::error::{AtPath, Error, Result};

pub const FILE: &str = "meta.properties";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetaProperties {
    pub cluster_id: String,
    pub node_id: NodeId,
    /// `None` if the file was written by a Kafka version older than 3.7.
    pub directory_id: Option<Uuid>,
}

impl MetaProperties {
    /// Reads `meta.properties`. Returns `None` if the file is missing, which means that the directory is not formatted.
    pub fn read(file_system: &dyn FileSystem, directory: &Path) -> Result<Option<MetaProperties>> {
        let path = directory.join(FILE);
        let bytes = match file_system.read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.at_path(|| path.clone())?,
        };
        MetaProperties::parse(&bytes).map(Some).map_err(|reason| Error::unreadable(&path, reason))
    }

    pub fn write(&self, file_system: &dyn FileSystem, directory: &Path) -> Result<()> {
        let path = directory.join(FILE);
        file_system.write_atomically(&path, self.text().as_bytes()).at_path(|| path.clone())
    }

    fn text(&self) -> String {
        let (node_id, directory_id) = (self.node_id.to_string(), self.directory_id.map(|id| id.to_string()));
        let node = [("node.id", node_id.as_str())].into_iter();
        let directory = directory_id.as_deref().map(|id| ("directory.id", id));
        let cluster = [("version", "1"), ("cluster.id", self.cluster_id.as_str())];
        format!("#\n{}", text::properties::write(node.chain(directory).chain(cluster)))
    }

    fn parse(bytes: &[u8]) -> std::result::Result<MetaProperties, String> {
        let properties = properties(bytes).map_err(|fault| fault.to_string())?;
        let value =
            |name: &str| properties.get(name).map(String::as_str).ok_or_else(|| format!("{name} is missing"));
        let number = |name: &str| {
            let text = value(name)?;
            text.parse::<i32>().map_err(|_| format!("{name}={text} is not a number"))
        };
        let node = match number("version")? {
            0 => "broker.id",
            1 => "node.id",
            other => return Err(format!("version {other} is not supported")),
        };
        let directory_id = match properties.get("directory.id") {
            Some(text) => {
                Some(text.parse::<Uuid>().map_err(|_| format!("directory.id={text} is not a valid id"))?)
            }
            None => None,
        };
        let node_id = NodeId(number(node)?);
        Ok(MetaProperties { cluster_id: value("cluster.id")?.to_owned(), node_id, directory_id })
    }
}

/// Parses the keys and values of the file. Kafka writes non-ASCII characters as UTF-8 but reads them back as Latin-1.
/// If Kafka wrote the file, its values are decoded as Latin-1 here too, so that Barnabas sees the same ids as Kafka
/// does. Kafka's files are recognized by the date in their second line, which Barnabas has never written.
fn properties(bytes: &[u8]) -> std::result::Result<BTreeMap<String, String>, Fault> {
    let is_kafkas = bytes.starts_with(b"#\n#");
    let entries = text::properties::parse(bytes)?.into_iter();
    let value = |entry: &Entry| match &entry.java_value {
        Some(value) if is_kafkas => value.trim().to_owned(),
        _ => entry.value.trim().to_owned(),
    };
    Ok(entries.map(|entry| (entry.key.clone(), value(&entry))).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kafkas_files_are_read() {
        let id = Uuid::from_halves(1, 2);
        let full = |directory_id| MetaProperties { cluster_id: "c".into(), node_id: NodeId(3), directory_id };
        for (text, expected) in [
            (
                format!("#\n#Fri Nov 20\nnode.id=3\nversion=1\ndirectory.id={id}\ncluster.id=c\n"),
                Some(full(Some(id))),
            ),
            ("version = 1\r\nnode.id: 3\r\ncluster.id=c".into(), Some(full(None))),
            ("version=0\nbroker.id=3\ncluster.id=c\n".into(), Some(full(None))),
            ("version=2\nnode.id=3\ncluster.id=c\n".into(), None),
            ("version=1\nbroker.id=3\ncluster.id=c\n".into(), None),
            ("version=1\nnode.id=3\n".into(), None),
            ("version=1\nnode.id=3\ncluster.id=c\ndirectory.id=x\n".into(), None),
            (String::new(), None),
        ] {
            assert_eq!(MetaProperties::parse(text.as_bytes()).ok(), expected, "{text:?}");
        }
        for properties in [full(Some(id)), full(None)] {
            assert_eq!(MetaProperties::parse(properties.text().as_bytes()), Ok(properties));
        }
    }

    #[test]
    fn ids_are_escaped_as_java_does() {
        let read = |text: &str| MetaProperties::parse(text.as_bytes()).unwrap().cluster_id;
        let rest = "version=1\nnode.id=3\ncluster.id";
        assert_eq!(read(&format!("#\n#Fri Nov 20\n{rest}=abc\\=\\=\n")), "abc==");
        // Earlier versions of Barnabas wrote ids without escapes. Such files must still be readable.
        assert_eq!(read(&format!("#\n{rest}=abc==\n")), "abc==");
        assert_eq!(read(&format!("#\n{rest}=é\n")), "é");
        assert_eq!(read(&format!("#\n#Fri Nov 20\n{rest}=é\n")), "Ã©");
        let meta =
            |id: &str| MetaProperties { cluster_id: id.into(), node_id: NodeId(3), directory_id: None };
        assert_eq!(meta("abc==").text(), "#\nnode.id=3\nversion=1\ncluster.id=abc\\=\\=\n");
        assert_eq!(read(&meta("é:!").text()), "é:!");
    }
}

//! Checks the text of each file and joins their lists, and writes a file.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use text::Fault;

use super::prefixes::{self, Prefixes};
use super::resource::{Id, Kind, Lists, Resources};
use super::variables::{self, Variables};
use super::yaml::{self, Content, Node};
use super::{acls, connectors, foreign, groups, quotas, schemas, topics, users};

pub enum Source<'a> {
    Variable(&'a str),
    File(&'a str),
}

/// Returns the text of a source, or why it cannot be read.
pub type ReadSource<'a> = &'a dyn Fn(Source<'_>) -> Result<String, String>;

/// What all files of a run list together.
#[derive(Default)]
pub struct Files {
    pub lists: Lists,
    pub prefixes: Prefixes,
    pub variables: Variables,
    /// The path and the line of each resource.
    places: BTreeMap<Id, (String, usize)>,
    /// The topics that groups name for their dead letters.
    dead_letter_topics: BTreeSet<Id>,
}

impl Files {
    pub fn new(variables: Variables) -> Files {
        Files { variables, ..Files::default() }
    }

    pub fn add(&mut self, path: &str, text: &str, read: ReadSource<'_>) -> Result<(), Fault> {
        let documents = yaml::documents(text)?;
        documents.iter().try_for_each(foreign::refuse)?;
        let mut root = yaml::only_document(documents)?;
        // As in Compose files, these keys are a place for anchors.
        if let Content::Map(entries) = &mut root.content {
            entries.retain(|key, _| !key.starts_with("x-"));
        }
        self.variables.fill(&mut root)?;
        let mut lists = BTreeMap::new();
        for kind in Kind::ALL {
            let Some(list) = root.get(kind.key()) else { continue };
            match &list.content {
                Content::Null => {}
                Content::List(items) => _ = lists.insert(kind, items),
                _ => return Err(list.fault("expected a list, in which each item begins with a dash")),
            }
        }
        let prefix = root.get(prefixes::KEY);
        if let Some(node) = prefix
            && root.entries()?.values().all(|node| node.text().is_ok())
        {
            return Err(node.fault(
                "a file owns its prefix only for the lists that it has. Add one, such as topics: []. If the file \
                 holds variables, move it out of the directory",
            ));
        }
        root.check_keys(&[&Kind::ALL.map(Kind::key)[..], &[prefixes::KEY]].concat())?;
        let kinds = lists.keys().copied().collect();
        let own = prefix.map(|node| self.prefixes.add(path, node, &kinds)).transpose()?.unwrap_or_default();
        for (kind, items) in lists {
            self.lists.entry(kind).or_default();
            for item in items {
                let resources = parse_item(kind, item, read)?;
                for id in resources.keys() {
                    own.refuse_outside(id).map_err(|reason| item.fault(reason))?;
                    self.refuse_twice(id, path, item)?;
                }
                let topics = resources.values().filter_map(|group| groups::dead_letter_topic(&group.fields));
                self.dead_letter_topics.extend(topics.map(|name| Id::Topic(name.to_owned())));
                self.lists.entry(kind).or_default().extend(resources);
            }
        }
        groups::enable_listed_topics(&self.dead_letter_topics, &mut self.lists);
        Ok(())
    }

    fn refuse_twice(&mut self, id: &Id, path: &str, item: &Node) -> Result<(), Fault> {
        let unique = match id {
            // Items that overlap do not contradict each other.
            Id::Acl(_) => return Ok(()),
            // Brokers refuse two topics that differ only in these characters.
            Id::Topic(name) => Id::Topic(name.replace('.', "_")),
            _ => id.clone(),
        };
        let Some((other, line)) = self.places.insert(unique, (path.to_owned(), item.line)) else {
            return Ok(());
        };
        let file = if other == path { String::new() } else { format!(" of {other}") };
        Err(item.fault(format!("{id} collides with the one in line {line}{file}")))
    }
}

fn parse_item(kind: Kind, item: &Node, read: ReadSource<'_>) -> Result<Resources, Fault> {
    let entry = match kind {
        Kind::Topics => topics::parse(item)?,
        Kind::Users => users::parse(item, read)?,
        Kind::Quotas => quotas::parse(item)?,
        Kind::Groups => groups::parse(item)?,
        Kind::Schemas => schemas::parse(item, read)?,
        Kind::Connectors => connectors::parse(item, read)?,
        Kind::Acls => return acls::parse(item),
    };
    Ok(Resources::from([entry]))
}

/// The value of `{env: NAME}` or `{file: PATH}`, without the line break at its end.
pub fn secret(node: &Node, read: ReadSource<'_>) -> Result<String, Fault> {
    let source = match (node.get("env"), node.get("file"), node.entries().map(|entries| entries.len())) {
        (Some(name), _, Ok(1)) => Source::Variable(name.name()?),
        (_, Some(path), Ok(1)) => Source::File(path.name()?),
        _ => return Err(node.fault("expected {env: NAME} or {file: PATH}")),
    };
    match read(source).map_err(|reason| node.fault(reason))?.trim_end_matches(['\r', '\n']) {
        "" => Err(node.fault("the variable or file is empty")),
        text => Ok(text.to_owned()),
    }
}

/// The content of a file, without secrets.
pub fn export(lists: &Lists) -> Value {
    let mut file = json!({});
    for (kind, resources) in lists {
        let mut items = acls::export(resources.keys().filter_map(Id::acl));
        for (id, resource) in resources {
            items.push(match id {
                Id::Topic(name) => topics::export(name, resource),
                Id::User(name) => {
                    json!({ "name": name, "mechanisms": Vec::from_iter(resource.fields.keys()) })
                }
                Id::Quota(entity) => quotas::export(entity, resource),
                Id::Group(name) => groups::export(name, resource),
                Id::Schema(subject) => schemas::export(subject, resource),
                Id::Connector(name) => connectors::export(name, resource),
                Id::Acl(_) => continue,
            });
        }
        file[kind.key()] = items.into();
    }
    // JSON escapes no character of these, so this reaches every key and value.
    file.to_string().replace(variables::START, variables::ESCAPED_START).parse().unwrap_or(file)
}

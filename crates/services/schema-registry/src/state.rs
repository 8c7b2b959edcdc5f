//! What the records of the topic add up to. Every node applies the same records in the same order. No schema is parsed here.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound;
use std::sync::Arc;

use schemas::Level;
use schemas::wire::Guid;

use crate::config::{Config, Mode};
use crate::content::Content;
use crate::record::{Entry, Raw, Record, Version};
use crate::subject::{self, DEFAULT_CONTEXT, GLOBAL};

/// The most tombstones for `State::stale_configs` that join one write, so that it stays small.
const STALE_CONFIGS_PER_WRITE: usize = 100;

/// A subject and the number of a version.
pub type Place = (Arc<str>, i32);

#[derive(Clone, Debug, Default, PartialEq)]
pub struct State {
    /// The level where no config has one.
    pub default_level: Level,
    versions: BTreeMap<Place, Version>,
    contexts: BTreeMap<String, Context>,
    /// Pairs of a version and one that refers to it.
    references: BTreeSet<(Place, Place)>,
    pub configs: BTreeMap<String, Config>,
    pub modes: BTreeMap<String, Mode>,
    /// Pairs of our key and another spelling of it that still has a value in the topic.
    foreign_keys: BTreeSet<(Vec<u8>, Vec<u8>)>,
    /// The subjects whose config Karapace has dropped without a tombstone. Compaction would bring these configs back.
    stale_configs: BTreeSet<String>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Context {
    pub is_listed: bool,
    /// The highest id that a record has had, also if it is deleted.
    pub id_max: i32,
    pub schemas: HashMap<i32, Registered>,
    by_guid: BTreeSet<(Guid, i32)>,
}

/// The schema of an id, as long as a version has it.
#[derive(Clone, Debug, PartialEq)]
pub struct Registered {
    pub content: Arc<Content>,
    /// A copy of the version that had the id first, which spares most look-ups a second search. It is current as long as
    /// `places` has it.
    pub origin: Version,
    pub places: BTreeSet<Place>,
}

impl Context {
    pub fn with_guid(&self, guid: Guid) -> impl Iterator<Item = (i32, &Registered)> {
        self.by_guid
            .range((guid, i32::MIN)..=(guid, i32::MAX))
            .filter_map(|(_, id)| Some((*id, self.schemas.get(id)?)))
    }
}

impl Version {
    pub fn place(&self) -> Place {
        (self.subject.clone(), self.number)
    }

    pub fn is_at(&self, place: &Place) -> bool {
        self.number == place.1 && self.subject == place.0
    }

    fn targets(&self) -> impl Iterator<Item = Place> {
        let context = subject::context(&self.subject);
        self.content
            .references
            .iter()
            .map(move |each| (subject::resolve(context, &each.subject).into(), each.version))
    }
}

impl State {
    pub fn new(default_level: Level) -> State {
        State { default_level, ..State::default() }
    }

    /// Refuses a record that would give an id a second schema.
    pub fn apply(
        &mut self,
        Entry { record, foreign_key, is_tombstone, is_of_karapace }: Entry,
    ) -> Result<(), String> {
        match foreign_key.map(|foreign| (record.key(), foreign)) {
            Some(pair) if is_tombstone => _ = self.foreign_keys.remove(&pair),
            Some(pair) => _ = self.foreign_keys.insert(pair),
            None => {}
        }
        if let Record::Config(subject, _) = &record {
            self.stale_configs.remove(subject);
        }
        match record {
            Record::Schema(version) => return self.put(version),
            Record::SchemaTombstone(subject, number) if is_of_karapace => {
                self.remove_as_karapace(&(subject, number))
            }
            Record::SchemaTombstone(subject, number) => self.remove(&(subject, number)),
            Record::Config(subject, Some(config)) => _ = self.configs.insert(subject, *config),
            Record::Config(subject, None) => _ = self.configs.remove(&subject),
            Record::Mode(subject, Some(mode)) => _ = self.modes.insert(subject, mode),
            Record::Mode(subject, None) => _ = self.modes.remove(&subject),
            Record::DeleteSubject(subject, last) => {
                let deleted = self.live(&subject).take_while(|version| version.number <= last);
                let deleted: Vec<Version> =
                    deleted.map(|each| Version { is_deleted: true, ..each.clone() }).collect();
                return deleted.into_iter().try_for_each(|version| self.put(version));
            }
            Record::ClearSubject(scope) => {
                let deleted: Vec<Place> =
                    self.in_scope(&scope).filter(|each| each.is_deleted).map(Version::place).collect();
                deleted.iter().for_each(|place| self.remove(place));
            }
            Record::Context { name, exists } => self.contexts.entry(name).or_default().is_listed = exists,
            Record::HighestId(context, id) => {
                let context = self.contexts.entry(context).or_default();
                context.id_max = context.id_max.max(id);
            }
            Record::Noop => {}
        }
        Ok(())
    }

    /// The bytes to write for the records. A tombstone is written with each spelling of its key. Otherwise compaction would
    /// keep the record of the older spelling, and what was deleted would return.
    pub fn encode(&self, records: &[Record]) -> Vec<Raw> {
        let mut encoded = Vec::new();
        let stale_max = if records.is_empty() { 0 } else { STALE_CONFIGS_PER_WRITE };
        let stale =
            self.stale_configs.iter().take(stale_max).map(|subject| Record::Config(subject.clone(), None));
        // They come first, because the records may give such a subject a new config.
        let stale: Vec<Record> = stale.collect();
        for record in stale.iter().chain(&self.endangered_ids(records)).chain(records) {
            let (key, value) = (record.key(), record.value());
            if value.is_none() {
                let spellings = self.foreign_keys.range((key.clone(), Vec::new())..);
                encoded.extend(spellings.take_while(|pair| pair.0 == key).map(|pair| (pair.1.clone(), None)));
            }
            encoded.push((key, value));
        }
        encoded
    }

    /// The highest ids that compaction would remove after these records. Old records of a topic may still have such an id,
    /// so no other schema may get it.
    fn endangered_ids(&self, records: &[Record]) -> Vec<Record> {
        let mut ids = BTreeMap::new();
        for record in records {
            if let Record::SchemaTombstone(subject, number) = record
                && let Some(version) = self.version(&(subject.clone(), *number))
                && let Some((name, context)) = self.contexts.get_key_value(subject::context(subject))
                && (version.id == context.id_max || !context.schemas.contains_key(&context.id_max))
            {
                ids.insert(name, context.id_max);
            }
        }
        ids.into_iter().map(|(context, id)| Record::HighestId(context.clone(), id)).collect()
    }

    fn put(&mut self, mut version: Version) -> Result<(), String> {
        let (place, id) = (version.place(), version.id);
        let context = subject::context(&place.0);
        let known = self.context(context).and_then(|context| context.schemas.get(&id));
        if let Some(Registered { origin: known, .. }) = known {
            let has_same_text = known.content.schema == version.content.schema;
            if !has_same_text && !known.content.is_respelled_as(&version.content.schema) {
                return Err(format!("the id {id} belongs to another schema"));
            } else if !has_same_text || known.content == version.content {
                version.content = known.content.clone();
            }
            version.guid = known.guid;
        }
        self.remove(&place);
        let context = self.contexts.entry(context.to_owned()).or_default();
        let registered = context.schemas.entry(id).or_insert_with(|| Registered {
            content: version.content.clone(),
            origin: version.clone(),
            places: BTreeSet::new(),
        });
        if registered.origin.is_at(&place) {
            registered.origin = version.clone();
        }
        registered.places.insert(place.clone());
        context.by_guid.insert((version.guid, id));
        context.id_max = context.id_max.max(id);
        self.references.extend(version.targets().map(|target| (target, place.clone())));
        self.versions.insert(place, version);
        Ok(())
    }

    fn remove(&mut self, place: &Place) {
        let Some(version) = self.versions.remove(place) else { return };
        for target in version.targets() {
            self.references.remove(&(target, place.clone()));
        }
        let Some(context) = self.contexts.get_mut(subject::context(&place.0)) else { return };
        let Some(registered) = context.schemas.get_mut(&version.id) else { return };
        registered.places.remove(place);
        if registered.places.is_empty() {
            context.by_guid.remove(&(version.guid, version.id));
            context.schemas.remove(&version.id);
        }
    }

    /// Karapace forgets a subject's config together with its last version, and writes no record for that.
    fn remove_as_karapace(&mut self, place: &Place) {
        let existed = self.versions.contains_key(place);
        self.remove(place);
        if existed && self.versions(&place.0).next().is_none() && self.configs.remove(&*place.0).is_some() {
            self.stale_configs.insert(place.0.to_string());
        }
    }

    pub fn version(&self, place: &Place) -> Option<&Version> {
        self.versions.get(place)
    }

    /// The versions of a subject, oldest first, with the soft deleted ones.
    pub fn versions(&self, subject: &str) -> impl DoubleEndedIterator<Item = &Version> + Clone + use<'_> {
        let subject: Arc<str> = subject.into();
        self.versions.range((subject.clone(), i32::MIN)..=(subject, i32::MAX)).map(|(_, version)| version)
    }

    pub fn live(&self, subject: &str) -> impl DoubleEndedIterator<Item = &Version> + Clone + use<'_> {
        self.versions(subject).filter(|version| !version.is_deleted)
    }

    /// The versions of the subjects that begin with `prefix`, in its context or in all.
    pub fn with_prefix<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = &'a Version> {
        let everywhere = prefix.strip_prefix(subject::ALL_CONTEXTS);
        let (context, name) = subject::split(everywhere.unwrap_or(prefix));
        let start = if everywhere.is_some() { String::new() } else { subject::join(context, name) };
        let from =
            self.versions.range((Bound::Included((Arc::from(start.as_str()), i32::MIN)), Bound::Unbounded));
        from.map(|(_, version)| version)
            .take_while(move |version| version.subject.starts_with(&start))
            .filter(move |version| subject::has_prefix(&version.subject, prefix))
    }

    /// The versions to which the mode of `scope` applies: those of a subject, or of a whole context.
    pub fn in_scope<'a>(&'a self, scope: &'a str) -> Box<dyn Iterator<Item = &'a Version> + 'a> {
        match subject::split(scope) {
            _ if scope == GLOBAL => Box::new(self.versions.values()),
            (_, "") => Box::new(self.with_prefix(scope)),
            _ => Box::new(self.versions(scope)),
        }
    }

    /// The versions that refer to this one, with the soft deleted ones.
    pub fn referrers(&self, version: &Version) -> impl Iterator<Item = &Version> {
        let place = version.place();
        let from = self.references.range((place.clone(), (Arc::from(""), i32::MIN))..);
        from.take_while(move |(target, _)| *target == place)
            .filter_map(|(_, referrer)| self.versions.get(referrer))
    }

    pub fn context(&self, name: &str) -> Option<&Context> {
        self.contexts.get(name)
    }

    /// The default context comes first.
    pub fn contexts(&self) -> impl Iterator<Item = (&str, &Context)> + Clone {
        self.contexts.iter().map(|(name, context)| (name.as_str(), context))
    }

    /// The subject of this name in the first context that has one, if the name has no context and the default one lacks it.
    pub fn in_other_context(&self, name: &str) -> Option<String> {
        let has_others = self.contexts.keys().any(|context| context != DEFAULT_CONTEXT);
        if !has_others || subject::context(name) != DEFAULT_CONTEXT {
            return None;
        }
        let mut candidates = self.contexts.keys().map(|context| subject::join(context, name));
        candidates.find(|candidate| self.versions(candidate).next().is_some()).filter(|found| found != name)
    }

    /// The config that applies: that of the subject, else of its context, else the one above all contexts.
    pub fn config(&self, subject: &str) -> Config {
        let mut found = scopes(subject).into_iter().filter_map(|scope| self.configs.get(&scope));
        let nearest = found.next().cloned().unwrap_or_default();
        self.with_level(found.fold(nearest, Config::inheriting))
    }

    pub fn with_level(&self, mut config: Config) -> Config {
        config.compatibility_level.get_or_insert_with(|| self.default_level.name().to_owned());
        config
    }

    /// The mode that applies, found as the config is.
    pub fn mode(&self, subject: &str) -> Mode {
        let mut found = scopes(subject).into_iter().filter_map(|scope| self.modes.get(&scope).copied());
        found.clone().find(|mode| *mode == Mode::ReadOnlyOverride).or(found.next()).unwrap_or_default()
    }
}

fn scopes(name: &str) -> [String; 3] {
    [name.to_owned(), subject::join(subject::context(name), ""), GLOBAL.to_owned()]
}

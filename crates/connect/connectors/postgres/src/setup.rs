//! A connector's configuration, parsed.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use connect_api::{Config, Error, Health, Regex, Result};
use connect_cdc::{Family, Patterns, Settings, TableId};
use connect_db_connections::postgres::{Options, quote_name};

use crate::catalog::Listed;
use crate::types::Mapping;

/// The keys under `database.` that are no properties of the driver.
const OWN_KEYS: [&str; 6] =
    ["hostname", "port", "dbname", "query.timeout.ms", "initial.statements", "server.name"];
/// The server must not end a connection that waits for Kafka, or that reads a large table.
const SESSION: [(&str, &str); 3] =
    [("IntervalStyle", "iso_8601"), ("statement_timeout", "0"), ("idle_in_transaction_session_timeout", "0")];

pub struct Setup {
    pub config: Config,
    pub shared: Rc<Settings>,
    /// A task replaces it with its own.
    pub health: Health,
    /// The tables that the start has added to the publication, without a snapshot to follow.
    pub added_tables: RefCell<Vec<TableId>>,
    /// The tables whose updates and deletes PostgreSQL refuses because of this task's statements.
    pub blocked_tables: RefCell<Vec<Listed>>,
    /// Whether columns of unknown types have a field with their text. A connector with older offsets keeps its schemas.
    pub sends_unknown_text: Cell<bool>,
    /// The columns whose values stay text.
    pub text_columns: Patterns,
    pub options: Options,
    pub mapping: Mapping,
    pub slot: String,
    pub publication: String,
    /// The publication for tables without a replica identity, which sends no updates and deletes, and so blocks none.
    pub insert_publication: String,
    pub initial_statements: Vec<String>,
    /// A pattern of tables, and the SQL after `REPLICA IDENTITY`.
    pub identities: Vec<(Regex, String)>,
    /// The option `origin` of `pgoutput`.
    pub origin: Option<&'static str>,
    /// The patterns of the logical messages' prefixes, and whether they include.
    pub prefixes: (Vec<Regex>, bool),
}

impl Setup {
    pub fn new(config: Config) -> Result<Setup> {
        let shared = Rc::new(Settings::new(&config, Family::Postgres)?);
        let is = |key, value: &str| config.string(key).eq_ignore_ascii_case(value);
        let identities = config.list("replica.identity.autoset.values").iter().map(|pair| identity(pair));
        Ok(Setup {
            options: options(&config)?,
            mapping: Mapping {
                modes: shared.modes.clone(),
                hstore_as_map: is("hstore.handling.mode", "map"),
                interval_as_text: is("interval.handling.mode", "string"),
                money_digits: config.integer("money.fraction.digits") as i32,
                includes_unknown: config.boolean("include.unknown.datatypes"),
            },
            slot: config.string("slot.name").to_owned(),
            publication: config.string("publication.name").to_owned(),
            insert_publication: insert_publication(config.string("publication.name")),
            initial_statements: statements(
                config.optional_string("database.initial.statements").unwrap_or_default(),
            ),
            identities: identities.collect::<Result<_>>()?,
            origin: origin(config.optional_string("slot.stream.params").unwrap_or_default())?,
            prefixes: prefixes(&config)?,
            health: Health::default(),
            sends_unknown_text: Cell::new(false),
            text_columns: Patterns::parse(config.string("barnabas.text.columns"))?,
            added_tables: RefCell::default(),
            blocked_tables: RefCell::default(),
            shared,
            config,
        })
    }

    /// A warning for each setting that has no effect.
    pub fn ignored(&self) -> Vec<String> {
        let mut warnings = self.options.warnings.clone();
        if self.config.is_set("plugin.name") && self.choice("plugin.name") != "pgoutput" {
            warnings.push("plugin.name has no effect: the connector always uses pgoutput.".to_owned());
        }
        warnings
    }

    /// What `replica.identity.autoset.values` has for the table.
    pub fn identities_of(&self, table: &TableId) -> impl Iterator<Item = &String> {
        let name = table.to_string();
        let matching =
            self.identities.iter().filter(move |(pattern, _)| pattern.matches(&name).unwrap_or(false));
        matching.map(|(_, identity)| identity)
    }

    /// The value of a key with fixed choices, in lower case.
    pub fn choice(&self, key: &str) -> String {
        self.config.string(key).to_ascii_lowercase()
    }

    pub fn millis(&self, key: &str) -> Duration {
        Duration::from_millis(self.config.integer(key).unsigned_abs())
    }

    /// Whether the connector advances the slot.
    pub fn confirms(&self) -> bool {
        if self.config.is_set("lsn.flush.mode") {
            return self.choice("lsn.flush.mode") != "manual";
        }
        self.config.boolean("flush.lsn.source")
    }

    /// Whether a slot may be ahead of the offset. It is in normal operation if Debezium's driver or the user moves it.
    pub fn trusts_slot(&self) -> bool {
        match &*self.choice("offset.mismatch.strategy") {
            "no_validation" => !self.confirms() || self.choice("lsn.flush.mode") == "connector_and_driver",
            strategy => strategy != "trust_offset",
        }
    }
}

fn insert_publication(publication: &str) -> String {
    const SUFFIX: &str = "_barnabas_inserts";
    const NAME_BYTES_MAX: usize = 63;
    format!("{}{SUFFIX}", &publication[..publication.floor_char_boundary(NAME_BYTES_MAX - SUFFIX.len())])
}

fn options(config: &Config) -> Result<Options> {
    let mut options = Options {
        hosts: vec![(config.string("database.hostname").to_owned(), config.integer("database.port") as u16)],
        database: config.string("database.dbname").to_owned(),
        ..Options::default()
    };
    let seconds = config.integer("database.query.timeout.ms").unsigned_abs().div_ceil(1000);
    options.set("socketTimeout", &seconds.to_string())?;
    options.set("ApplicationName", "Barnabas Connect")?;
    // `ssl` only gives the default of `sslmode`, and `sslfactory` changes what a mode checks.
    let mut properties: Vec<_> =
        config.with_prefix("database.").into_iter().chain(config.with_prefix("driver.")).collect();
    properties.sort_by_key(|(name, _)| (name == "sslfactory", name != "ssl"));
    for (name, value) in
        properties.iter().filter(|(name, value)| !OWN_KEYS.contains(&&**name) && !value.is_empty())
    {
        options.set(name, value.trim())?;
    }
    options.settings.extend(SESSION.map(|(name, value)| (name.to_owned(), value.to_owned())));
    Ok(options)
}

fn statements(text: &str) -> Vec<String> {
    let marked = text.replace(";;", "\0");
    marked.split(';').map(|sql| sql.trim().replace('\0', ";")).filter(|sql| !sql.is_empty()).collect()
}

fn pattern(text: &str) -> Result<Regex> {
    Regex::new(&format!("(?i){text}"))
}

fn identity(pair: &str) -> Result<(Regex, String)> {
    let (tables, identity) = pair.rsplit_once(':').unwrap_or((pair, ""));
    let sql = match identity.split_whitespace().collect::<Vec<_>>()[..] {
        [word] if ["DEFAULT", "FULL", "NOTHING"].contains(&&*word.to_uppercase()) => word.to_uppercase(),
        [word, index] if word.eq_ignore_ascii_case("INDEX") => {
            let quoted = index.strip_prefix('"').and_then(|index| index.strip_suffix('"'));
            format!("USING INDEX {}", quote_name(&quoted.map_or(index.to_ascii_lowercase(), str::to_owned)))
        }
        _ => {
            return Err(Error::config(format_args!(
                "replica.identity.autoset.values has {pair:?}. End it with :DEFAULT, :FULL, :NOTHING or :INDEX name."
            )));
        }
    };
    Ok((pattern(tables.trim())?, sql))
}

/// The other options of `pgoutput` change its protocol.
fn origin(parameters: &str) -> Result<Option<&'static str>> {
    match &*parameters.replace([' ', ';'], "").to_ascii_lowercase() {
        "" => Ok(None),
        "origin=none" => Ok(Some("none")),
        "origin=any" => Ok(Some("any")),
        _ => Err(Error::config("slot.stream.params can only be origin=none or origin=any.")),
    }
}

fn prefixes(config: &Config) -> Result<(Vec<Regex>, bool)> {
    let (patterns, includes) =
        match ["include", "exclude"].map(|word| config.list(&format!("message.prefix.{word}.list"))) {
            [[], excluded] => (excluded, false),
            [included, []] => (included, true),
            _ => {
                return Err(Error::config(
                    "Set only one of message.prefix.include.list and message.prefix.exclude.list.",
                ));
            }
        };
    Ok((patterns.iter().map(|text| pattern(text)).collect::<Result<_>>()?, includes))
}

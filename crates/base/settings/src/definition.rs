//! The definition of a config: its type, default, allowed values and how it can change. Tables of configs are
//! written with the functions in this file.

/// The type of a config. `Kind as i8` is the `config_type` in DescribeConfigs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub enum Kind {
    Boolean = 1,
    String = 2,
    Int = 3,
    Short = 4,
    Long = 5,
    Double = 6,
    List = 7,
    Class = 8,
    Password = 9,
}

impl Kind {
    /// Kafka's name of the type in error messages.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Boolean => "BOOLEAN",
            Kind::String => "STRING",
            Kind::Int => "INT",
            Kind::Short => "SHORT",
            Kind::Long => "LONG",
            Kind::Double => "DOUBLE",
            Kind::List => "LIST",
            Kind::Class => "CLASS",
            Kind::Password => "PASSWORD",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Importance {
    High,
    Medium,
    Low,
}

/// How a broker config can change while the node runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpdateMode {
    /// The config cannot be changed without restarting the node.
    ReadOnly,
    /// The config can be changed for an individual broker, but not as a cluster-wide default.
    PerBroker,
    /// The config can be changed for an individual broker or as a cluster-wide default.
    ClusterWide,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DefaultValue {
    Required,
    Null,
    Text(&'static str),
}

/// A rule for the values of a config, in addition to its type.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Check {
    Any,
    AtLeast(i64),
    Between(i64, i64),
    /// A floating-point range. The bounds are strings, written as Kafka's error message prints them.
    BetweenDoubles(&'static str, &'static str),
    OneOf(&'static [&'static str]),
    OneOfIgnoringCase(&'static [&'static str]),
    /// The items that a list may contain, and whether the list may be empty. An empty slice allows any item.
    Items(&'static [&'static str], bool),
    NonEmpty,
    GzipLevel,
    ThrottledReplicas,
    QuorumVoters,
    BootstrapServers,
    AutoOffsetReset,
    /// The same as `AutoOffsetReset`, but `none` is allowed too. Consumers may use `none`, share groups may not.
    AutoOffsetResetOrNone,
    /// The value must be one of these two words, ignoring case.
    Either(&'static str, &'static str),
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Definition {
    pub name: &'static str,
    pub kind: Kind,
    pub default: DefaultValue,
    pub check: Check,
    pub importance: Importance,
    pub update: UpdateMode,
    /// If true, DescribeConfigs omits the config unless it has been set explicitly.
    pub internal: bool,
    pub doc: &'static str,
}

pub use DefaultValue::Text;
pub const REQUIRED: DefaultValue = DefaultValue::Required;
pub const NULL: DefaultValue = DefaultValue::Null;
pub const EMPTY_ALLOWED: bool = true;
pub const NOT_EMPTY: bool = false;

/// Generates a constructor for each config type, such as `int(name, default)`. Every config definition starts by
/// calling one of them.
macro_rules! constructors {
    ($($word:ident $kind:ident)*) => {
        $(pub const fn $word(name: &'static str, default: DefaultValue) -> Definition {
            Definition::new(name, Kind::$kind, default)
        })*
    };
}
constructors!(boolean Boolean string String int Int short Short long Long double Double list List class Class password Password);

impl Definition {
    const fn new(name: &'static str, kind: Kind, default: DefaultValue) -> Definition {
        Definition {
            name,
            kind,
            default,
            check: Check::Any,
            importance: Importance::Medium,
            update: UpdateMode::ReadOnly,
            internal: false,
            doc: "",
        }
    }

    const fn check(mut self, check: Check) -> Definition {
        self.check = check;
        self
    }

    pub const fn at_least(self, least: i64) -> Definition {
        self.check(Check::AtLeast(least))
    }

    pub const fn between(self, least: i64, most: i64) -> Definition {
        self.check(Check::Between(least, most))
    }

    pub const fn between_doubles(self, least: &'static str, most: &'static str) -> Definition {
        self.check(Check::BetweenDoubles(least, most))
    }

    pub const fn one_of(self, allowed: &'static [&'static str]) -> Definition {
        self.check(Check::OneOf(allowed))
    }

    pub const fn one_of_ignoring_case(self, allowed: &'static [&'static str]) -> Definition {
        self.check(Check::OneOfIgnoringCase(allowed))
    }

    pub const fn items(self, allowed: &'static [&'static str], empty: bool) -> Definition {
        self.check(Check::Items(allowed, empty))
    }

    pub const fn non_empty(self) -> Definition {
        self.check(Check::NonEmpty)
    }

    pub const fn gzip_level(self) -> Definition {
        self.check(Check::GzipLevel)
    }

    pub const fn throttled_replicas(self) -> Definition {
        self.check(Check::ThrottledReplicas)
    }

    pub const fn quorum_voters(self) -> Definition {
        self.check(Check::QuorumVoters)
    }

    pub const fn bootstrap_servers(self) -> Definition {
        self.check(Check::BootstrapServers)
    }

    pub const fn auto_offset_reset(self) -> Definition {
        self.check(Check::AutoOffsetReset)
    }

    pub const fn auto_offset_reset_or_none(self) -> Definition {
        self.check(Check::AutoOffsetResetOrNone)
    }

    pub const fn either(self, one: &'static str, other: &'static str) -> Definition {
        self.check(Check::Either(one, other))
    }

    pub const fn high(mut self) -> Definition {
        self.importance = Importance::High;
        self
    }

    pub const fn low(mut self) -> Definition {
        self.importance = Importance::Low;
        self
    }

    pub const fn internal(mut self) -> Definition {
        self.internal = true;
        self
    }

    pub const fn per_broker(mut self) -> Definition {
        self.update = UpdateMode::PerBroker;
        self
    }

    pub const fn cluster_wide(mut self) -> Definition {
        self.update = UpdateMode::ClusterWide;
        self
    }

    pub const fn doc(mut self, doc: &'static str) -> Definition {
        self.doc = doc;
        self
    }

    pub fn default_text(&self) -> Option<&'static str> {
        match self.default {
            DefaultValue::Text(text) => Some(text),
            DefaultValue::Null | DefaultValue::Required => None,
        }
    }

    /// True for passwords, whose values are never shown.
    pub fn is_sensitive(&self) -> bool {
        self.kind == Kind::Password
    }
}

//! What a column holds, read from the name of its type.

use super::Dialect;

/// The comment of the columns that the sink creates. Users' databases store it, so it must not change.
pub const MANAGED: &str = "barnabas:managed";
/// The hexadecimal digits of a [`Column::feeder`].
pub const FEEDER_DIGITS: usize = 8;

/// The comment of a column that the sink creates.
pub fn managed_comment(feeder: Option<&str>) -> String {
    feeder.map_or(MANAGED.to_owned(), |feeder| format!("{MANAGED}:{feeder}"))
}

/// The opposite of [`managed_comment`].
pub fn feeder_of(comment: &str) -> Option<String> {
    let digits = comment.split_once(MANAGED)?.1.strip_prefix(':')?.get(..FEEDER_DIGITS)?;
    Some(digits.to_owned())
}

#[derive(Clone, Debug, PartialEq)]
pub enum Kind {
    Boolean,
    Integer {
        bits: u32,
        is_unsigned: bool,
    },
    Float32,
    Float64,
    /// With the precision and the scale, if the type has them.
    Decimal(Option<(i32, i32)>),
    Money,
    /// With the most characters.
    Text(Option<usize>),
    /// One of MySQL's text types, with the most bytes.
    LongText(usize),
    /// With the most bytes.
    Binary(Option<usize>),
    /// With the number of bits, if it is fixed.
    Bits(Option<usize>),
    Date,
    Time,
    /// With the digits of a second's fraction. `is_instant`: the database knows the zone of the values.
    Timestamp {
        digits: u32,
        is_instant: bool,
    },
    Json,
    Hstore,
    Geometry,
    /// One of PostgreSQL's own geometric types, such as `point` or `polygon`.
    Shape,
    /// An array of boxes has `;` between its items. The source reads it as text.
    Boxes,
    Array(Box<Kind>),
    /// Read and written as text.
    Other,
}

/// A column of a table or of a query's result.
#[derive(Clone, Debug, PartialEq)]
pub struct Column {
    pub name: String,
    /// The type as the database spells it.
    pub type_name: String,
    /// The same, but a domain has the type that it is made of.
    pub base_type: String,
    pub kind: Kind,
    pub is_nullable: bool,
    /// The database numbers the rows in this column.
    pub is_counter: bool,
    /// PostgreSQL's `GENERATED ALWAYS AS IDENTITY`: a row can be inserted with a value, but not updated.
    pub is_always_identity: bool,
    /// The database computes the column from others, so it cannot be written.
    pub is_computed: bool,
    pub has_default: bool,
    pub is_primary: bool,
    /// The column has the comment [`MANAGED`]: the sink has chosen its type, and not a user.
    pub is_managed: bool,
    /// A hash of the connector and the source's table for which the sink has created the column.
    pub feeder: Option<String>,
}

impl Column {
    pub fn new(dialect: Dialect, name: &str, type_name: &str, is_nullable: bool) -> Column {
        Column {
            name: name.to_owned(),
            type_name: type_name.to_owned(),
            base_type: type_name.to_ascii_lowercase(),
            kind: Kind::parse(dialect, type_name),
            is_nullable,
            is_counter: false,
            is_always_identity: false,
            is_computed: false,
            has_default: false,
            is_primary: false,
            is_managed: false,
            feeder: None,
        }
    }
}

/// The place of the column with this name, or else of one whose name differs only in case.
pub fn find_column(columns: &[Column], name: &str) -> Option<usize> {
    let similar = || columns.iter().position(|column| column.name.to_lowercase() == name.to_lowercase());
    columns.iter().position(|column| column.name == name).or_else(similar)
}

impl Kind {
    pub fn parse(dialect: Dialect, type_name: &str) -> Kind {
        let name = type_name.to_ascii_lowercase();
        if name == "box[]" && dialect == Dialect::Postgres {
            return Kind::Boxes;
        }
        if name.ends_with("[]") && dialect == Dialect::Postgres {
            return Kind::Array(Box::new(Kind::parse(dialect, name.trim_end_matches("[]"))));
        }
        let inside = name.split(['(', ')']).nth(1).unwrap_or_default();
        let sizes: Vec<i32> = inside.split(',').filter_map(|size| size.trim().parse::<i32>().ok()).collect();
        let size = sizes.first().and_then(|size| usize::try_from(*size).ok());
        let word = name.split(['(', ' ']).next().unwrap_or_default();
        let digits = size.map(|size| size.min(6) as u32);
        match (dialect, word.rsplit('.').next().unwrap_or_default()) {
            (Dialect::Sqlite, word) => of_sqlite(word, &name, &sizes),
            (_, "numeric" | "decimal") => decimal(&sizes),
            (_, "double") => Kind::Float64,
            (_, "date") => Kind::Date,
            (_, "json" | "jsonb") => Kind::Json,
            (_, "bit") => Kind::Bits(size.filter(|_| !name.contains("varying"))),
            (Dialect::Postgres, "timestamp") => {
                Kind::Timestamp { digits: digits.unwrap_or(6), is_instant: name.contains("with time") }
            }
            (Dialect::MySql, word @ ("timestamp" | "datetime")) => {
                Kind::Timestamp { digits: digits.unwrap_or(0), is_instant: word == "timestamp" }
            }
            (_, "time") if !name.contains("with time") => Kind::Time,
            (Dialect::Postgres, word) => of_postgres(word, size),
            (Dialect::MySql, word) => of_mysql(word, size, name.contains("unsigned")),
        }
    }

    pub fn is_number(&self) -> bool {
        matches!(
            self,
            Kind::Boolean | Kind::Integer { .. } | Kind::Float32 | Kind::Float64 | Kind::Decimal(_)
        )
    }

    pub fn is_text(&self) -> bool {
        matches!(self, Kind::Text(_) | Kind::LongText(_))
    }
}

fn decimal(sizes: &[i32]) -> Kind {
    let bounded = |size: &i32| (*size).clamp(-1000, 1000);
    Kind::Decimal(sizes.first().map(|precision| (bounded(precision), sizes.get(1).map_or(0, bounded))))
}

fn of_postgres(word: &str, size: Option<usize>) -> Kind {
    let integer = |bits| Kind::Integer { bits, is_unsigned: false };
    match word {
        "boolean" => Kind::Boolean,
        "smallint" => integer(16),
        "integer" => integer(32),
        "bigint" | "oid" => integer(64),
        "real" => Kind::Float32,
        "money" => Kind::Money,
        "character" | "text" => Kind::Text(size),
        "bytea" => Kind::Binary(None),
        "hstore" => Kind::Hstore,
        "point" | "line" | "lseg" | "box" | "path" | "polygon" | "circle" => Kind::Shape,
        "geometry" | "geography" => Kind::Geometry,
        _ => Kind::Other,
    }
}

fn of_mysql(word: &str, size: Option<usize>, is_unsigned: bool) -> Kind {
    let integer = |bits| Kind::Integer { bits, is_unsigned };
    let bytes_max = match word.get(..4) {
        Some("tiny") => 0xff,
        Some("medi") => 0xff_ffff,
        Some("long") => 0xffff_ffff,
        _ => 0xffff,
    };
    match word {
        "tinyint" => integer(8),
        "smallint" | "year" => integer(16),
        "mediumint" => integer(24),
        "int" => integer(32),
        "bigint" => integer(64),
        "float" => Kind::Float32,
        "char" | "varchar" => Kind::Text(size),
        "binary" | "varbinary" => Kind::Binary(size),
        _ if word.ends_with("text") => Kind::LongText(bytes_max),
        _ if word.ends_with("blob") => Kind::Binary(Some(bytes_max)),
        _ if ["geom", "point", "linestring", "polygon"].iter().any(|part| word.contains(part)) => {
            Kind::Geometry
        }
        _ => Kind::Other,
    }
}

/// SQLite enforces no type and no size. The words that decide a column's affinity decide here too.
fn of_sqlite(word: &str, name: &str, sizes: &[i32]) -> Kind {
    let has = |parts: &[&str]| parts.iter().any(|part| name.contains(part));
    match word {
        "boolean" | "bool" => Kind::Boolean,
        "decimal" | "numeric" | "decimal_text" => decimal(sizes),
        "date" => Kind::Date,
        "time" => Kind::Time,
        "datetime" | "timestamp" => Kind::Timestamp { digits: 0, is_instant: false },
        _ if has(&["int"]) => Kind::Integer { bits: 64, is_unsigned: false },
        _ if has(&["char", "clob", "text"]) => Kind::Text(None),
        _ if has(&["blob"]) => Kind::Binary(None),
        _ if has(&["real", "floa", "doub"]) => Kind::Float64,
        _ => Kind::Other,
    }
}

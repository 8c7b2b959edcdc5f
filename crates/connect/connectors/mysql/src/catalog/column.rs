//! A column as its DDL declares it.

/// The types that are stored and read alike.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Boolean,
    /// An integer of this many bytes.
    Integer(u8),
    Float,
    Double,
    Decimal,
    Bit,
    Date,
    Time,
    DateTime,
    Timestamp,
    Year,
    Text,
    Binary,
    Enum,
    Set,
    Json,
    Point,
    Geometry,
    Vector,
    Uuid,
    Inet4,
    Inet6,
}

impl Kind {
    pub fn of(type_name: &str) -> Option<Kind> {
        Some(match type_name {
            "BOOL" | "BOOLEAN" => Kind::Boolean,
            "TINYINT" | "INT1" => Kind::Integer(1),
            "SMALLINT" | "INT2" => Kind::Integer(2),
            "MEDIUMINT" | "MIDDLEINT" | "INT3" => Kind::Integer(3),
            "INT" | "INTEGER" | "INT4" => Kind::Integer(4),
            "BIGINT" | "SERIAL" | "INT8" => Kind::Integer(8),
            "FLOAT" | "FLOAT4" => Kind::Float,
            "DOUBLE" | "REAL" | "FLOAT8" => Kind::Double,
            "DECIMAL" | "DEC" | "FIXED" | "NUMERIC" => Kind::Decimal,
            "BIT" => Kind::Bit,
            "DATE" => Kind::Date,
            "TIME" => Kind::Time,
            "DATETIME" => Kind::DateTime,
            "TIMESTAMP" => Kind::Timestamp,
            "YEAR" | "SQL_TSI_YEAR" => Kind::Year,
            "CHAR" | "VARCHAR" | "NCHAR" | "NVARCHAR" => Kind::Text,
            "TINYTEXT" | "TEXT" | "MEDIUMTEXT" | "LONGTEXT" => Kind::Text,
            "BINARY" | "VARBINARY" | "TINYBLOB" | "BLOB" | "MEDIUMBLOB" | "LONGBLOB" => Kind::Binary,
            "ENUM" => Kind::Enum,
            "SET" => Kind::Set,
            "JSON" => Kind::Json,
            "POINT" => Kind::Point,
            "GEOMETRY" | "LINESTRING" | "POLYGON" | "GEOMETRYCOLLECTION" | "GEOMCOLLECTION" => Kind::Geometry,
            "MULTIPOINT" | "MULTILINESTRING" | "MULTIPOLYGON" => Kind::Geometry,
            "VECTOR" => Kind::Vector,
            "UUID" => Kind::Uuid,
            "INET4" => Kind::Inet4,
            "INET6" => Kind::Inet6,
            _ => return None,
        })
    }

    pub fn has_charset(self) -> bool {
        matches!(self, Kind::Text | Kind::Enum | Kind::Set)
    }
}

/// A constant in DDL.
#[derive(Clone, Debug, PartialEq)]
pub enum Literal {
    /// Text, and the time zone of the session that wrote it.
    Text(String, Option<String>),
    Number(String),
    Bytes(Vec<u8>),
    Now,
}

impl Literal {
    pub fn into_text(self) -> String {
        match self {
            Literal::Text(text, _) | Literal::Number(text) => text,
            Literal::Bytes(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
            Literal::Now => "1970-01-01 00:00:00".to_owned(),
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct Column {
    pub name: String,
    /// In upper case, without `UNSIGNED`.
    pub type_name: String,
    pub kind: Kind,
    /// Characters, digits or bits. Of a time, the digits of its fraction.
    pub length: Option<u32>,
    pub scale: Option<u32>,
    /// The values of an `ENUM` or a `SET`.
    pub members: Vec<String>,
    /// The DDL may have lost characters of `members`.
    pub has_doubtful_members: bool,
    pub charset: Option<String>,
    pub default: Option<Literal>,
    pub comment: Option<String>,
    pub is_unsigned: bool,
    pub is_zero_filled: bool,
    pub is_optional: bool,
    pub is_auto_incremented: bool,
    pub is_generated: bool,
    /// The column has a default that `default` cannot hold.
    pub has_default_expression: bool,
}

impl Column {
    pub fn new(name: String, type_name: String, kind: Kind) -> Column {
        Column {
            charset: matches!(type_name.as_str(), "NCHAR" | "NVARCHAR").then(|| "utf8".to_owned()),
            is_unsigned: type_name == "SERIAL",
            is_optional: type_name != "SERIAL",
            name,
            type_name,
            kind,
            length: None,
            scale: None,
            members: Vec::new(),
            has_doubtful_members: false,
            default: None,
            comment: None,
            is_zero_filled: false,
            is_auto_incremented: false,
            is_generated: false,
            has_default_expression: false,
        }
    }

    /// Takes what stands in parentheses after the type, and fills in the server's defaults.
    pub fn set_arguments(&mut self, arguments: Vec<String>) {
        let number = |index: usize| arguments.get(index).and_then(|text| text.parse::<u32>().ok());
        (self.length, self.scale) = (number(0), number(1));
        match self.kind {
            Kind::Enum | Kind::Set => {
                self.members.clone_from(&arguments);
                let length = if self.kind == Kind::Set { (arguments.len() * 2).saturating_sub(1) } else { 1 };
                (self.length, self.scale) = (u32::try_from(length).ok(), None);
            }
            Kind::Decimal => (self.length, self.scale) = (self.length.or(Some(10)), self.scale.or(Some(0))),
            Kind::Float if self.scale.is_none() && self.length > Some(24) => self.kind = Kind::Double,
            _ if matches!(self.type_name.as_str(), "CHAR" | "NCHAR" | "BINARY") => {
                self.length = self.length.or(Some(1));
            }
            _ => {}
        }
    }

    /// Gives text its character set. In the character set `binary`, text is bytes, and labels keep their last blanks.
    pub fn set_charset(&mut self, charset: &str) {
        if self.kind == Kind::Text && charset == "binary" {
            self.kind = Kind::Binary;
            self.type_name = self.type_name.replace("CHAR", "BINARY").replace("TEXT", "BLOB");
        }
        if charset != "binary" {
            for member in &mut self.members {
                member.truncate(member.trim_end_matches(' ').len());
            }
        }
        self.charset = self.kind.has_charset().then(|| charset.to_owned());
    }

    /// The names of columns ignore case.
    pub fn is_named(&self, name: &str) -> bool {
        same_name(&self.name, name)
    }

    /// The type as Debezium names it, such as `INT UNSIGNED`.
    pub fn full_type_name(&self) -> String {
        let name = if self.type_name == "SERIAL" { "BIGINT" } else { &self.type_name };
        let unsigned = if self.is_unsigned { " UNSIGNED" } else { "" };
        format!("{name}{unsigned}{}", if self.is_zero_filled { " ZEROFILL" } else { "" })
    }

    /// The digits of a time's fraction.
    pub fn fraction_digits(&self) -> u8 {
        self.length.unwrap_or(0).min(6) as u8
    }
}

pub(super) fn same_name(a: &str, b: &str) -> bool {
    a.chars().flat_map(char::to_lowercase).eq(b.chars().flat_map(char::to_lowercase))
}

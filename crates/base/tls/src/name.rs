//! The names that extensions of a certificate hold: subject alternative names, and the bases of name constraints.

use x509_parser::extensions::GeneralName;
use x509_parser::prelude::FromDer;

use crate::ber::{Malformed, SEQUENCE, Value};
use crate::subject;

pub(crate) const DIRECTORY_TAG: u32 = 4;

const PERMITTED: u8 = 0xa0;
const EXCLUDED: u8 = 0xa1;
/// The field `minimum` of a subtree with its default value, which some authorities write although DER omits it.
const MINIMUM_ZERO: &[u8] = &[0x80, 1, 0];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Name {
    /// In lower case.
    Dns(String),
    /// 4 or 16 bytes. In a constraint, a mask of the same length follows.
    Ip(Vec<u8>),
    Email(String),
    Uri(String),
    Directory {
        text: String,
        parts: subject::Canonical,
    },
    /// A name of another type, or one that cannot be read.
    Other {
        tag: u32,
        text: String,
    },
}

impl Name {
    pub fn new(general: &GeneralName<'_>) -> Name {
        let other = |tag: u32| Name::Other { tag, text: general.to_string() };
        match general {
            GeneralName::OtherName(..) => other(0),
            GeneralName::RFC822Name(address) => Name::Email((*address).to_owned()),
            GeneralName::DNSName(name) => Name::Dns(name.to_ascii_lowercase()),
            GeneralName::X400Address(_) => other(3),
            GeneralName::DirectoryName(name) => match subject::canonical(name.as_raw()) {
                Ok(parts) => Name::Directory { text: name.to_string(), parts },
                Err(Malformed) => other(DIRECTORY_TAG),
            },
            GeneralName::EDIPartyName(_) => other(5),
            GeneralName::URI(uri) => Name::Uri((*uri).to_owned()),
            GeneralName::IPAddress(bytes) => Name::Ip(bytes.to_vec()),
            GeneralName::RegisteredID(_) => other(8),
            GeneralName::Invalid(tag, _) => other(tag.0),
        }
    }

    /// The number of the name's type in RFC 5280. A constraint applies to the names with its own tag.
    pub fn tag(&self) -> u32 {
        match self {
            Name::Email(_) => 1,
            Name::Dns(_) => 2,
            Name::Directory { .. } => DIRECTORY_TAG,
            Name::Uri(_) => 6,
            Name::Ip(_) => 7,
            Name::Other { tag, .. } => *tag,
        }
    }
}

/// The extension "name constraints".
#[derive(Clone, Debug, Default)]
pub(crate) struct Constraints {
    pub permitted: Vec<Name>,
    pub excluded: Vec<Name>,
    /// The lists are then empty, and no path through the authority is valid.
    pub is_malformed: bool,
}

impl Constraints {
    /// x509-parser is not used for this, because it drops a list that it cannot read, and so would allow every name.
    pub fn parse(der: &[u8]) -> Constraints {
        read_constraints(der).unwrap_or(Constraints { is_malformed: true, ..Constraints::default() })
    }
}

fn read_constraints(der: &[u8]) -> Result<Constraints, Malformed> {
    let mut constraints = Constraints::default();
    match Value::whole(der)?.items(SEQUENCE)?[..] {
        [list] if list.tag == PERMITTED => constraints.permitted = read_bases(list, PERMITTED)?,
        [list] => constraints.excluded = read_bases(list, EXCLUDED)?,
        [permitted, excluded] => {
            constraints.permitted = read_bases(permitted, PERMITTED)?;
            constraints.excluded = read_bases(excluded, EXCLUDED)?;
        }
        [] => {}
        _ => return Err(Malformed),
    }
    Ok(constraints)
}

fn read_bases(list: Value<'_>, tag: u8) -> Result<Vec<Name>, Malformed> {
    let mut bases = Vec::new();
    for subtree in list.items(tag)? {
        let ([base], distances) = subtree.fields()?;
        // RFC 5280 forbids a minimum and a maximum distance from the base.
        if distances.iter().any(|distance| distance.encoded != MINIMUM_ZERO) {
            return Err(Malformed);
        }
        let (_, general) = GeneralName::from_der(base.encoded).map_err(|_| Malformed)?;
        bases.push(Name::new(&general));
    }
    if bases.is_empty() { Err(Malformed) } else { Ok(bases) }
}

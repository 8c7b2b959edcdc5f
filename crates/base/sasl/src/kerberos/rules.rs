//! `sasl.kerberos.principal.to.local.rules`: turns a Kerberos principal into a user name. The first rule that applies
//! decides. A rule is `DEFAULT`, or `RULE:[parts:format](filter)s/pattern/replacement/g/L`.

use tls::{Pattern, Replacement};

use crate::properties::{get, list};
use crate::{Error, Properties};

const KEY: &str = "sasl.kerberos.principal.to.local.rules";
const FORM: &str =
    "write DEFAULT, or a rule such as RULE:[1:$1@$0](.*@EXAMPLE.COM)s/@.*//L. A rule cannot contain a comma";

#[derive(Debug)]
pub struct KerberosRules {
    default_realm: String,
    /// None stands for `DEFAULT`: the first part of a principal in the default realm.
    rules: Vec<Option<Rule>>,
}

#[derive(Debug)]
struct Rule {
    /// The rule applies to principals with this many parts before the realm.
    parts: usize,
    /// `$0` is the realm, `$1` the first part, `$2` the second.
    format: String,
    filter: Option<Pattern>,
    substitution: Option<(Pattern, Replacement)>,
    replaces_all: bool,
    change_case: Option<fn(&str) -> String>,
}

impl KerberosRules {
    pub fn new(properties: &Properties, default_realm: &str) -> Result<KerberosRules, Error> {
        let default = get(properties, KEY).is_none().then_some("DEFAULT");
        let rules = list(properties, KEY).chain(default).map(|text| {
            let rule = (text != "DEFAULT").then(|| Rule::parse(text)).transpose();
            rule.map_err(|why| Error::Config(format!("{KEY}: '{text}' is not a rule: {why}")))
        });
        Ok(KerberosRules { default_realm: default_realm.to_owned(), rules: rules.collect::<Result<_, _>>()? })
    }

    /// The user name of a principal such as `kafka/host@REALM`, or why it has none.
    pub fn user(&self, principal: &str) -> Result<String, String> {
        let (name, realm) = principal.split_once('@').unwrap_or_default();
        let parts: Vec<&str> = std::iter::once(realm).chain(name.split('/')).collect();
        // A backslash escapes a separator, so the parts would not be the true ones.
        if parts.len() > 3 || parts.contains(&"") || realm.contains(['@', '/']) || principal.contains('\\') {
            return Err("the Kerberos principal is not of the form name@REALM or name/host@REALM".to_owned());
        }
        let user = self.rules.iter().find_map(|rule| match rule {
            Some(rule) => rule.apply(&parts),
            None => parts.get(1).filter(|_| realm == self.default_realm).map(|first| (*first).to_owned()),
        });
        match user {
            None => Err(format!("no rule of {KEY} applies to the principal")),
            Some(user) if user.is_empty() || user.contains(['@', '/']) => {
                Err(format!("{KEY} gives the name '{user}', but a name must not be empty or contain @ or /"))
            }
            Some(user) => Ok(user),
        }
    }
}

impl Rule {
    fn parse(text: &str) -> Result<Rule, String> {
        let (head, mut rest) = text.strip_prefix("RULE:[").and_then(|it| it.split_once(']')).ok_or(FORM)?;
        let (parts, format) = head.split_once(':').ok_or(FORM)?;
        let parts: usize = parts.parse().map_err(|_| FORM)?;
        if fill(format, |index| (index <= parts).then_some("")).is_none() {
            return Err(format!("each $ in '{format}' needs a number from 0 to {parts}"));
        }
        let (mut filter, mut substitution) = (None, None);
        if let Some((pattern, after)) = rest.strip_prefix('(').and_then(|it| it.split_once(')')) {
            (filter, rest) = (Some(Pattern::new(pattern)?), after);
        }
        if let Some(both) = rest.strip_prefix("s/") {
            let (pattern, after) = both.split_once('/').ok_or(FORM)?;
            let (replacement, after) = after.split_once('/').ok_or(FORM)?;
            let pattern = Pattern::new(pattern)?;
            let replacement = pattern.replacement(replacement)?;
            (substitution, rest) = (Some((pattern, replacement)), after);
        }
        let after_all = rest.strip_prefix('g').filter(|_| substitution.is_some());
        let end = after_all.unwrap_or(rest);
        let change_case: Option<fn(&str) -> String> = match end.strip_prefix('/').unwrap_or(end) {
            "" => None,
            "L" => Some(str::to_lowercase),
            "U" => Some(str::to_uppercase),
            _ => return Err(FORM.to_owned()),
        };
        Ok(Rule {
            parts,
            format: format.to_owned(),
            filter,
            substitution,
            replaces_all: after_all.is_some(),
            change_case,
        })
    }

    /// `parts` begins with the realm.
    fn apply(&self, parts: &[&str]) -> Option<String> {
        let mut name = fill(&self.format, |index| parts.get(index).copied())?;
        if parts.len() - 1 != self.parts
            || self.filter.as_ref().is_some_and(|filter| !filter.matches_whole(&name))
        {
            return None;
        }
        if let Some((pattern, replacement)) = &self.substitution {
            name = pattern.replace(&name, replacement, if self.replaces_all { usize::MAX } else { 1 });
        }
        Some(self.change_case.map_or(name.clone(), |change| change(&name)))
    }
}

/// Replaces each `$` with its number by that part. None if a part does not exist.
fn fill<'a>(format: &str, part: impl Fn(usize) -> Option<&'a str>) -> Option<String> {
    let mut pieces = format.split('$');
    let mut filled = pieces.next()?.to_owned();
    for piece in pieces {
        let (number, rest) = piece.split_at(piece.bytes().take_while(u8::is_ascii_digit).count());
        filled.push_str(part(number.parse().ok()?)?);
        filled.push_str(rest);
    }
    Some(filled)
}

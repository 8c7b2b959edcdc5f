//! The ACLs, indexed by id and by resource pattern and principal. A lookup visits only the patterns that match the
//! resource's name. The index is part of the image, so the quorum updates it once and all shards share it. A clone
//! shares the ACLs of every pattern with the original.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use protocol::Str;
use protocol::records::metadata::AccessControlEntryRecord;
use types::Uuid;

use crate::acl::{EVERY_PRINCIPAL, HostPattern, LITERAL, PREFIXED, WILDCARD};

/// An ACL with its parsed host.
#[derive(Debug, PartialEq)]
pub struct Acl {
    pub record: AccessControlEntryRecord,
    pub host: HostPattern,
}

/// The ACLs of one resource pattern, by principal. Never empty.
#[derive(Clone, Debug, Default)]
pub struct PatternAcls(BTreeMap<Bytes, Vec<Arc<Acl>>>);

impl PatternAcls {
    /// The ACLs that name this principal or every principal.
    pub fn of(&self, principal: &str) -> impl Iterator<Item = &Acl> + use<'_> {
        let lists = [principal, EVERY_PRINCIPAL].map(|name| self.0.get(name.as_bytes()));
        lists.into_iter().flatten().flatten().map(Arc::as_ref)
    }
}

/// The patterns of one resource type and pattern type, by name. Names are bytes, because a prefix of a name can end
/// within a character.
type Patterns = BTreeMap<Bytes, Arc<PatternAcls>>;

#[derive(Clone, Debug, Default)]
pub struct Acls {
    by_id: BTreeMap<Uuid, Arc<Acl>>,
    /// The key is the resource type and the pattern type.
    by_pattern: BTreeMap<(i8, i8), Arc<Patterns>>,
}

impl PartialEq for Acls {
    fn eq(&self, other: &Acls) -> bool {
        self.by_id == other.by_id
    }
}

impl Acls {
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// All ACLs, ordered by id.
    pub fn iter(&self) -> impl Iterator<Item = &AccessControlEntryRecord> {
        self.by_id.values().map(|acl| &acl.record)
    }

    /// Whether an ACL exists that differs from `record` only in its id.
    pub fn contains_equal(&self, record: &AccessControlEntryRecord) -> bool {
        let patterns = self.by_pattern.get(&(record.resource_type, record.pattern_type));
        let pattern = patterns.and_then(|patterns| patterns.get(record.resource_name.as_bytes_ref()));
        let acls = pattern.and_then(|pattern| pattern.0.get(record.principal.as_bytes_ref()));
        acls.into_iter().flatten().map(|acl| &acl.record).any(|known| {
            (known.operation, known.permission_type) == (record.operation, record.permission_type)
                && known.host == record.host
        })
    }

    /// The ACLs of every literal, wildcard and prefixed pattern that matches the resource.
    pub fn matching<'a>(
        &'a self,
        resource_type: i8,
        name: &'a [u8],
    ) -> impl Iterator<Item = &'a PatternAcls> {
        let literals = [name, WILDCARD.as_bytes()].map(|name| self.literal(resource_type, name));
        literals.into_iter().flatten().chain(self.prefixes(resource_type, name))
    }

    pub fn literal(&self, resource_type: i8, name: &[u8]) -> Option<&PatternAcls> {
        self.by_pattern.get(&(resource_type, LITERAL))?.get(name).map(Arc::as_ref)
    }

    /// The ACLs of the prefixed patterns that `name` begins with, longest first.
    pub fn prefixes<'a>(
        &'a self,
        resource_type: i8,
        name: &'a [u8],
    ) -> impl Iterator<Item = &'a PatternAcls> {
        let patterns = self.by_pattern.get(&(resource_type, PREFIXED));
        // The remaining prefixes sort before `end`. The last name before it is either one of them, or shows how long
        // they can be at most: no longer than what that name has in common with `name`.
        let mut end = Bound::Included(name);
        std::iter::from_fn(move || {
            loop {
                let (found, acls) = patterns?.range::<[u8], _>((Bound::Unbounded, end)).next_back()?;
                let common = found.iter().zip(name).take_while(|(a, b)| a == b).count();
                if common == found.len() {
                    end = Bound::Excluded(&name[..common]);
                    return Some(acls.as_ref());
                }
                end = Bound::Included(&name[..common]);
            }
        })
    }

    /// All patterns of a resource type and a pattern type, with their names.
    pub fn patterns(
        &self,
        resource_type: i8,
        pattern_type: i8,
    ) -> impl Iterator<Item = (&[u8], &PatternAcls)> {
        let patterns = self.by_pattern.get(&(resource_type, pattern_type));
        patterns
            .into_iter()
            .flat_map(|patterns| patterns.iter())
            .map(|(name, acls)| (&name[..], acls.as_ref()))
    }

    pub fn insert(&mut self, record: &AccessControlEntryRecord) {
        self.remove(record.id);
        // The texts of a record are slices of a large buffer that was read from the log.
        let [resource_name, principal, host] =
            [&record.resource_name, &record.principal, &record.host].map(Str::detached);
        let keys = [&resource_name, &principal].map(|text| text.as_bytes_ref().clone());
        let acl = Arc::new(Acl {
            host: HostPattern::parse(&host),
            record: AccessControlEntryRecord { resource_name, principal, host, ..*record },
        });
        let [name, principal] = keys;
        let patterns = self.by_pattern.entry((record.resource_type, record.pattern_type)).or_default();
        let pattern = Arc::make_mut(patterns).entry(name).or_default();
        Arc::make_mut(pattern).0.entry(principal).or_default().push(Arc::clone(&acl));
        self.by_id.insert(record.id, acl);
    }

    /// Returns false if no ACL has this id.
    pub fn remove(&mut self, id: Uuid) -> bool {
        let Some(removed) = self.by_id.remove(&id) else { return false };
        const INDEXED: &str = "every ACL is in the index";
        let record = &removed.record;
        let (name, principal) = (record.resource_name.as_bytes_ref(), record.principal.as_bytes_ref());
        let patterns = self.by_pattern.get_mut(&(record.resource_type, record.pattern_type));
        let patterns = Arc::make_mut(patterns.expect(INDEXED));
        let pattern = Arc::make_mut(patterns.get_mut(name).expect(INDEXED));
        let acls = pattern.0.get_mut(principal).expect(INDEXED);
        acls.retain(|acl| acl.record.id != id);
        if acls.is_empty() {
            pattern.0.remove(principal);
        }
        if pattern.0.is_empty() {
            patterns.remove(name);
        }
        true
    }
}

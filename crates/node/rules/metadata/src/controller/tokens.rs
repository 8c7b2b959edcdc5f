//! The controller's decisions about delegation tokens (KIP-48). The metadata has a token's owner and times, but not its
//! HMAC: each node derives that from the token's id and `delegation.token.secret.key`. All times are of the wall clock.

use protocol::records::metadata::{DelegationTokenRecord, MetadataRecord, RemoveDelegationTokenRecord};
use protocol::{ErrorCode, Str};

use super::{Controller, Outcome};

/// A cluster has at most this many tokens. Any user may create them, and every node keeps them in memory.
const TOKENS_MAX: usize = 100_000;
/// One user may have created at most this many of them, so that others can still get theirs.
const TOKENS_OF_REQUESTER_MAX: usize = 5000;
/// The limit for the names of a token's owner and renewers together.
const NAMES_BYTES_MAX: usize = 2 << 10;
/// How many tokens of other users a renewal compares with its HMAC, which is slow. A match only changes the error.
const FOREIGN_TOKENS_COMPARED_MAX: usize = 1000;
/// One sweep removes at most this many tokens.
const SWEEP_RECORDS_MAX: usize = 1000;

/// The principals and the lifetime of a new token.
#[derive(Clone, Debug)]
pub struct NewToken {
    pub id: Str,
    pub owner: Str,
    pub requester: Str,
    pub renewers: Vec<Str>,
    /// If this is not positive, the token gets the longest lifetime.
    pub lifetime_ms: i64,
}

/// A change of the time at which a token expires.
#[derive(Clone, Copy, Debug)]
pub enum TokenChange {
    /// If the period is not positive, the token gets the longest one.
    Renew { period_ms: i64 },
    /// A negative period removes the token.
    Expire { period_ms: i64 },
}

/// Whether the token is no longer valid at this time.
fn is_token_expired(token: &DelegationTokenRecord, now_ms: i64) -> bool {
    token.expiration_timestamp.min(token.max_timestamp) < now_ms
}

impl Controller {
    pub fn create_token(
        &self,
        new: NewToken,
        now_ms: i64,
    ) -> Outcome<Result<DelegationTokenRecord, ErrorCode>> {
        if let Err(error) = self.check_new_token(&new) {
            return Outcome::without_records(Err(error));
        }
        let lifetime_ms = within(new.lifetime_ms, self.config.file.i64("delegation.token.max.lifetime.ms"));
        let max_timestamp = now_ms.saturating_add(lifetime_ms);
        let token = DelegationTokenRecord {
            owner: new.owner,
            requester: new.requester,
            renewers: new.renewers,
            issue_timestamp: now_ms,
            max_timestamp,
            expiration_timestamp: max_timestamp.min(now_ms.saturating_add(self.token_period_ms_max())),
            token_id: new.id,
        };
        Outcome::atomic(vec![MetadataRecord::DelegationToken(token.clone())], Ok(token))
    }

    fn check_new_token(&self, new: &NewToken) -> Result<(), ErrorCode> {
        let principals = || new.renewers.iter().chain([&new.owner]);
        let tokens = &self.image().delegation_tokens;
        if !self.metadata_version().supports_delegation_tokens() {
            Err(ErrorCode::UnsupportedVersion)
        } else if principals().any(|principal| !principal.starts_with("User:")) {
            Err(ErrorCode::InvalidPrincipalType)
        } else if tokens.len() >= TOKENS_MAX
            || tokens.values().filter(|token| token.requester == new.requester).count()
                >= TOKENS_OF_REQUESTER_MAX
            || principals().map(|principal| principal.len()).sum::<usize>() > NAMES_BYTES_MAX
        {
            Err(ErrorCode::PolicyViolation)
        } else {
            Ok(())
        }
    }

    /// Renews or expires the token whose id `is_meant`, for its owner or a renewer. Returns the new time of its expiry.
    pub fn change_token(
        &self,
        is_meant: &dyn Fn(&str) -> bool,
        change: TokenChange,
        principal: &str,
        now_ms: i64,
    ) -> Outcome<Result<i64, ErrorCode>> {
        let refuse = |error| Outcome::without_records(Err(error));
        if !self.metadata_version().supports_delegation_tokens() {
            return refuse(ErrorCode::UnsupportedVersion);
        }
        let may_change = |token: &&DelegationTokenRecord| {
            token.renewers.iter().chain([&token.owner]).any(|one| **one == *principal)
        };
        let tokens = || self.image().delegation_tokens.values();
        let foreign = tokens().filter(|token| !may_change(token)).take(FOREIGN_TOKENS_COMPARED_MAX);
        let Some(token) = tokens().filter(may_change).chain(foreign).find(|token| is_meant(&token.token_id))
        else {
            return refuse(ErrorCode::DelegationTokenNotFound);
        };
        let is_expired = is_token_expired(token, now_ms);
        // The order of the errors is Kafka's, and differs between the two requests.
        let period_ms = match change {
            TokenChange::Renew { .. } if is_expired => return refuse(ErrorCode::DelegationTokenExpired),
            _ if !may_change(&token) => return refuse(ErrorCode::DelegationTokenOwnerMismatch),
            TokenChange::Expire { period_ms: ..0 } => {
                return Outcome::atomic(vec![removal(token)], Ok(now_ms));
            }
            TokenChange::Expire { .. } if is_expired => return refuse(ErrorCode::DelegationTokenExpired),
            TokenChange::Expire { period_ms } => period_ms,
            TokenChange::Renew { period_ms } => within(period_ms, self.token_period_ms_max()),
        };
        let expiration_timestamp = token.max_timestamp.min(now_ms.saturating_add(period_ms));
        let changed = DelegationTokenRecord { expiration_timestamp, ..token.clone() };
        Outcome::atomic(vec![MetadataRecord::DelegationToken(changed)], Ok(expiration_timestamp))
    }

    /// Removes expired tokens. Returns true if there may be more.
    pub fn sweep_tokens(&self, now_ms: i64) -> Outcome<bool> {
        let expired = self.image().delegation_tokens.values().filter(|token| is_token_expired(token, now_ms));
        let records: Vec<MetadataRecord> = expired.take(SWEEP_RECORDS_MAX).map(removal).collect();
        let has_more = records.len() == SWEEP_RECORDS_MAX;
        Outcome::splittable(records, has_more)
    }

    fn token_period_ms_max(&self) -> i64 {
        self.config.file.i64("delegation.token.expiry.time.ms")
    }
}

/// The period that a client asks for, but at most `max_ms`, which is also the default.
fn within(asked_ms: i64, max_ms: i64) -> i64 {
    if asked_ms > 0 { asked_ms.min(max_ms) } else { max_ms }
}

fn removal(token: &DelegationTokenRecord) -> MetadataRecord {
    MetadataRecord::RemoveDelegationToken(RemoveDelegationTokenRecord { token_id: token.token_id.clone() })
}

//! Keeps the token of a token endpoint for all connections, and replaces it before it expires (`sasl.login.refresh.*`).
//!
//! There is no thread: the first login after the refresh time asks the endpoint. If that fails, the old token serves until
//! it expires.

use std::sync::{Mutex, MutexGuard, PoisonError};

use super::grant::Granted;
use super::jwt::Jwt;
use crate::properties::number;
use crate::{Error, Properties};

/// The life of a token that tells nothing about it.
const UNKNOWN_LIFE_MS: i64 = 60_000;
/// The backoff after a failed refresh, while the old token is valid.
const REFRESH_BACKOFF_MS: i64 = 10_000;
/// For this time, logins without a token share the error of the last request.
const ERROR_LIFE_MS: i64 = 1000;

pub(super) struct TokenCache {
    /// The part of a token's life after which it is replaced, with this client's jitter.
    window: f64,
    period_min_ms: i64,
    buffer_ms: i64,
    token: Mutex<Option<Token>>,
    /// The lock of the one request that may run. It holds the last error and its time.
    request: Mutex<Option<(Error, i64)>>,
}

#[derive(Clone)]
struct Token {
    text: String,
    received_ms: i64,
    refresh_ms: i64,
    expires_ms: i64,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl TokenCache {
    pub fn new(properties: &Properties) -> Result<TokenCache, Error> {
        let factor = number(properties, "sasl.login.refresh.window.factor", 0.8, 0.5..=1.0)?;
        let jitter = number(properties, "sasl.login.refresh.window.jitter", 0.05, 0.0..=0.25)?;
        let mut random = [0];
        // Without random numbers there is only no jitter.
        let _ = aws_lc_rs::rand::fill(&mut random);
        Ok(TokenCache {
            window: f64::min(factor + jitter * f64::from(random[0]) / 255.0, 1.0),
            period_min_ms: number(properties, "sasl.login.refresh.min.period.seconds", 60, 0..=900)? * 1000,
            buffer_ms: number(properties, "sasl.login.refresh.buffer.seconds", 300, 0..=3600)? * 1000,
            token: Mutex::new(None),
            request: Mutex::new(None),
        })
    }

    /// The current token. `request` asks the endpoint, and is told whether a valid token is left if it fails.
    pub fn token(
        &self,
        clock: &dyn Fn() -> i64,
        request: impl FnOnce(bool) -> Result<Granted, Error>,
    ) -> Result<String, Error> {
        if let Some(text) = self.fresh_or_claim_refresh(clock()) {
            return Ok(text);
        }
        let valid = || lock(&self.token).clone().filter(|token| clock() < token.expires_ms);
        let had_valid = valid().is_some();
        let mut last_error = lock(&self.request);
        if !had_valid {
            // Another login may have made a request while this one waited for the lock.
            if let Some(token) = valid() {
                return Ok(token.text);
            }
            let recent =
                last_error.as_ref().filter(|(_, at_ms)| (0..ERROR_LIFE_MS).contains(&(clock() - at_ms)));
            if let Some((error, _)) = recent {
                return Err(error.clone());
            }
        }
        match request(had_valid) {
            Ok(granted) => Ok(lock(&self.token).insert(self.schedule(granted, clock())).text.clone()),
            Err(error) => {
                *last_error = Some((error.clone(), clock()));
                valid().map(|token| token.text).ok_or(error)
            }
        }
    }

    /// The token, unless it is due. Then the caller refreshes it, and other logins keep using it meanwhile.
    fn fresh_or_claim_refresh(&self, now_ms: i64) -> Option<String> {
        let mut token = lock(&self.token);
        let token = token.as_mut()?;
        if now_ms < token.refresh_ms.min(token.expires_ms) {
            return Some(token.text.clone());
        }
        token.refresh_ms = now_ms + REFRESH_BACKOFF_MS;
        None
    }

    /// A server has refused the token, perhaps because its key is withdrawn. It is replaced as soon as that is allowed.
    pub fn distrust(&self) {
        if let Some(token) = lock(&self.token).as_mut() {
            token.refresh_ms = token.refresh_ms.min(token.received_ms + self.period_min_ms);
        }
    }

    fn schedule(&self, granted: Granted, now_ms: i64) -> Token {
        let claimed_ms = Jwt::parse(&granted.token).ok().and_then(|jwt| jwt.time_ms("exp").ok()?);
        let told_ms = granted.expires_in_seconds.map(|seconds| seconds.saturating_mul(1000));
        let lives = claimed_ms.map(|expires_ms| expires_ms.saturating_sub(now_ms)).into_iter().chain(told_ms);
        let life_ms = lives.min().unwrap_or(UNKNOWN_LIFE_MS).max(0);
        let mut use_ms = (life_ms as f64 * self.window) as i64;
        // As in Kafka, the two bounds count only if the token lives long enough for both.
        if self.period_min_ms + self.buffer_ms <= life_ms {
            use_ms = use_ms.clamp(self.period_min_ms, life_ms - self.buffer_ms);
        }
        let (refresh_ms, expires_ms) = (now_ms.saturating_add(use_ms), now_ms.saturating_add(life_ms));
        Token { text: granted.token, received_ms: now_ms, refresh_ms, expires_ms }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cache() -> TokenCache {
        TokenCache::new(&[("sasl.login.refresh.window.jitter".to_owned(), "0".to_owned())].into()).unwrap()
    }

    /// A login at this second. If it asks the endpoint, it gets `answer` with this life, or an error for `down`.
    fn token_at(cache: &TokenCache, second: i64, answer: &str, life_seconds: i64) -> String {
        let request = |_| match answer {
            "down" => Err(Error::Unavailable("error".to_owned())),
            _ => Ok(Granted { token: answer.to_owned(), expires_in_seconds: Some(life_seconds) }),
        };
        cache.token(&|| second * 1000, request).unwrap_or_else(|error| error.to_string())
    }

    #[test]
    fn a_token_is_replaced_before_it_expires() {
        for (life, refresh) in [(3600, 2880), (1000, 700), (360, 60), (300, 240), (10, 8)] {
            let cache = cache();
            assert_eq!(token_at(&cache, 0, "a", life), "a");
            assert_eq!(token_at(&cache, refresh - 1, "b", life), "a", "{life}");
            assert_eq!(token_at(&cache, refresh, "b", life), "b", "{life}");
        }
    }

    #[test]
    fn the_old_token_serves_while_the_endpoint_is_down() {
        let cache = cache();
        for (second, answer, expected) in [
            (0, "a", "a"),
            (2900, "down", "a"),
            (2909, "b", "a"),
            (3599, "down", "a"),
            (3600, "down", "error"),
            (3600, "b", "error"),
            (3601, "b", "b"),
        ] {
            assert_eq!(token_at(&cache, second, answer, 3600), expected, "{second}");
        }
    }

    #[test]
    fn a_refused_token_is_replaced_after_the_shortest_period() {
        let cache = cache();
        token_at(&cache, 0, "a", 3600);
        cache.distrust();
        assert_eq!(token_at(&cache, 59, "b", 3600), "a");
        assert_eq!(token_at(&cache, 60, "b", 3600), "b");
    }
}

//! The client: its calls, its caches, and the way from async code to them.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use serde_json::Value;
use tokio::sync::Semaphore;

use crate::cache::Cache;
use crate::login::Login;
use crate::memory::Memory;
use crate::references::{self, context};
use crate::settings::Settings;
use crate::stored::lacks;
use crate::transport::{Call, Transport, Url};
use crate::{Definition, Error, Properties, Registered, SchemaId, Stored, URL_KEY, escape, lock};

/// The number of threads that [`Registry::run`] uses at a time.
const THREADS_MAX: usize = 16;

/// A client of one registry. Clones share connections and caches.
///
/// ```no_run
/// let registry = barnabas_schema_client::Registry::new("http://localhost:8081")?;
/// let latest = registry.version("orders-value", None)?;
/// println!("{}: {}", latest.id, latest.stored.definition.text);
/// # Ok::<(), barnabas_schema_client::Error>(())
/// ```
#[derive(Clone)]
pub struct Registry {
    shared: Arc<Shared>,
    caller: Arc<Caller>,
    /// The time for one call with all its requests.
    time: Duration,
    /// Set for the requests that belong to one call.
    deadline: Option<Instant>,
}

/// Where requests go.
enum Backend {
    Http(Box<Transport>),
    Memory(Memory),
}

struct Shared {
    backend: Backend,
    threads: Arc<Semaphore>,
    expensive_threads: Arc<Semaphore>,
    entries_max: usize,
    /// How long an answer about a subject is used.
    subject_age_max: Duration,
    warnings: Vec<String>,
}

/// Each login has its own caches, because the registry may show it other schemas.
struct Caller {
    login: Login,
    /// By id and context. An id never changes its schema.
    schemas: Mutex<Cache<(SchemaId, String), Arc<Stored>>>,
    /// By the text of the question.
    subjects: Mutex<Cache<String, (Registered, Instant)>>,
}

impl Caller {
    fn new(login: Login, entries_max: usize) -> Arc<Caller> {
        let (schemas, subjects) = (Cache::new(entries_max).into(), Cache::new(entries_max).into());
        Arc::new(Caller { login, schemas, subjects })
    }
}

impl Registry {
    /// A client for URLs that are separated by commas. It opens no connection yet.
    pub fn new(urls: &str) -> Result<Registry, Error> {
        Registry::from_properties(&[(URL_KEY.to_owned(), urls.to_owned())].into())
    }

    /// Reads `schema.registry.url` and the other keys of Confluent's clients. It ignores those of Kafka's clients.
    pub fn from_properties(properties: &Properties) -> Result<Registry, Error> {
        let mut settings = Settings::of(properties);
        let mut warnings = Vec::new();
        let transport = Transport::new(&mut settings, &mut warnings)?;
        Registry::with_backend(Backend::Http(Box::new(transport)), settings, properties, warnings)
    }

    /// An empty registry in this process, for tests. Its clones share it. It gives ids from 1, and checks compatibility at
    /// the level `BACKWARD` unless a `PUT` of `/config` sets another. It has no contexts, modes or deletions.
    ///
    /// ```
    /// use barnabas_schema_client::{Definition, Format, Registry};
    ///
    /// let registry = Registry::in_memory();
    /// let register = |text| registry.register("sums-value", &Definition::new(Format::Avro, text), false);
    /// assert_eq!(register(r#""int""#)?.id, 1);
    /// assert_eq!(register(r#""long""#)?.version, Some(2));
    /// assert!(register(r#""string""#).is_err());
    /// # Ok::<(), barnabas_schema_client::Error>(())
    /// ```
    pub fn in_memory() -> Registry {
        let properties = Properties::new();
        Registry::with_backend(
            Backend::Memory(Memory::default()),
            Settings::of(&properties),
            &properties,
            Vec::new(),
        )
        .expect("the defaults are valid")
    }

    fn with_backend(
        backend: Backend,
        mut settings: Settings,
        properties: &Properties,
        mut warnings: Vec<String>,
    ) -> Result<Registry, Error> {
        let time = settings.milliseconds("http.read.timeout.ms", 30_000, 1)?;
        let login = Login::read(&mut settings, properties)?;
        let entries_max = settings.number("max.schemas.per.subject", 1000, 1)? as usize;
        let seconds = settings.number("latest.cache.ttl.sec", 60, -1)?;
        let subject_age_max = seconds.try_into().map_or(Duration::MAX, Duration::from_secs);
        warnings.extend(settings.warnings());
        let threads = Arc::new(Semaphore::new(THREADS_MAX));
        let expensive_threads = Arc::new(Semaphore::new(THREADS_MAX / 2));
        let shared =
            Arc::new(Shared { backend, threads, expensive_threads, entries_max, subject_age_max, warnings });
        Ok(Registry { shared, caller: Caller::new(login, entries_max), time, deadline: None })
    }

    /// The same registry with another login, and empty caches.
    pub fn with_password(&self, user: &str, password: &str) -> Registry {
        self.with_login(Login::basic(&format!("{user}:{password}")))
    }

    /// The same registry with a bearer token, and empty caches.
    pub fn with_token(&self, token: &str) -> Registry {
        self.with_login(Login::bearer(token))
    }

    /// The same registry with empty caches, and a bearer token that `supplier` returns for each request.
    pub fn with_token_supplier(
        &self,
        supplier: impl Fn() -> Result<String, String> + Send + Sync + 'static,
    ) -> Registry {
        self.with_login(Login::Provider(sasl::Login::with_token_supplier(supplier)))
    }

    /// The same client and caches, whose calls take at most this time.
    pub fn with_time(&self, time: Duration) -> Registry {
        Registry { time: time.min(self.time), ..self.clone() }
    }

    fn with_login(&self, login: Login) -> Registry {
        Registry { caller: Caller::new(login, self.shared.entries_max), ..self.clone() }
    }

    /// The URLs, without users and passwords.
    pub fn urls(&self) -> Vec<&str> {
        self.parsed_urls().iter().map(|url| url.base.as_str()).collect()
    }

    fn transport(&self) -> Option<&Transport> {
        match &self.shared.backend {
            Backend::Http(transport) => Some(transport),
            Backend::Memory(_) => None,
        }
    }

    fn parsed_urls(&self) -> &[Url] {
        self.transport().map_or(&[], |transport| &transport.urls)
    }

    /// Whether requests carry a password, a token or a client certificate.
    pub fn has_login(&self) -> bool {
        !matches!(self.caller.login, Login::OfUrl)
            || self.transport().is_some_and(|transport| transport.has_certificate)
            || self.parsed_urls().iter().any(|url| url.authorization.is_some())
    }

    /// Names the settings that have no effect.
    pub fn warnings(&self) -> &[String] {
        &self.shared.warnings
    }

    /// Runs blocking calls on another thread. All of them together have the time `http.read.timeout.ms`. Checks of values
    /// stop when that time has passed, or the future is dropped. A panic of `calls` continues in the caller.
    pub async fn run<T: Send + 'static>(
        &self,
        calls: impl FnOnce(&Registry) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        self.run_with(&[&self.shared.threads], calls).await
    }

    /// Like [`Registry::run`], for calls that may compute for long. These get only half of the threads.
    pub async fn run_expensive<T: Send + 'static>(
        &self,
        calls: impl FnOnce(&Registry) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        self.run_with(&[&self.shared.expensive_threads, &self.shared.threads], calls).await
    }

    async fn run_with<T: Send + 'static>(
        &self,
        semaphores: &[&Arc<Semaphore>],
        calls: impl FnOnce(&Registry) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let registry = self.timed();
        let deadline = registry.deadline();
        let (_cancel_on_drop, calls) = schemas::cancellable(move || calls(&registry));
        let work = async {
            let mut permits = Vec::new();
            for semaphore in semaphores {
                permits.push(Arc::clone(semaphore).acquire_owned().await);
            }
            tokio::task::spawn_blocking(move || (calls(), permits).0).await
        };
        // The requests end at the deadline, with a better message. An identity provider has its own limits.
        match tokio::time::timeout_at((deadline + Duration::from_secs(1)).into(), work).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(error)) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            _ => Err(self.transport().map_or_else(
                || Error::Unavailable("the call has not ended in time".to_owned()),
                Transport::too_late,
            )),
        }
    }

    fn deadline(&self) -> Instant {
        self.deadline.unwrap_or_else(|| Instant::now() + self.time)
    }

    fn timed(&self) -> Registry {
        Registry { deadline: Some(self.deadline()), ..self.clone() }
    }

    /// Sends any request, without a cache. `path` begins with `/`, and its variable parts have passed [`escape`].
    /// An empty answer is null.
    pub fn call(&self, method: &str, path: &str, body: Option<&Value>) -> Result<Value, Error> {
        if !path.starts_with('/') {
            return Err(Error::Config("a path of the schema registry must begin with /".to_owned()));
        }
        if method == "DELETE" {
            lock(&self.caller.subjects).clear();
        }
        let transport = match &self.shared.backend {
            Backend::Http(transport) => transport,
            Backend::Memory(memory) => {
                return memory.answer(self, method, path, body.unwrap_or(&Value::Null));
            }
        };
        let (deadline, authorization) = (self.deadline(), self.caller.login.header()?);
        let call = Call { method, path, body: body.map(Value::to_string), authorization };
        transport.send(&call, deadline)
    }

    /// Parses a schema, and fetches its references. `subject` matters only if it names a context, and may be empty.
    pub fn parse(&self, subject: &str, definition: Definition) -> Result<Arc<Stored>, Error> {
        references::parse(&self.timed(), subject, definition).map(Arc::new)
    }

    /// Like [`Registry::schema`], but only from the cache. It never blocks.
    pub fn cached_schema(&self, id: SchemaId, subject: &str) -> Option<Arc<Stored>> {
        lock(&self.caller.schemas).get(&(id, context(subject).to_owned()))
    }

    /// The schema that a record names. `subject` matters only if it names a context, and may be empty.
    pub fn schema(&self, id: SchemaId, subject: &str) -> Result<Arc<Stored>, Error> {
        if let Some(stored) = self.cached_schema(id, subject) {
            return Ok(stored);
        }
        let path = match (id, context(subject)) {
            (SchemaId::Guid(guid), _) => format!("/schemas/guids/{guid}"),
            (SchemaId::Id(id), "") => format!("/schemas/ids/{id}"),
            (SchemaId::Id(id), _) => format!("/schemas/ids/{id}?subject={}", escape(subject)),
        };
        let timed = self.timed();
        timed.keep(id, subject, &timed.call("GET", &path, None)?)
    }

    /// Parses the schema in an answer, unless the cache has it.
    fn keep(&self, id: SchemaId, subject: &str, answer: &Value) -> Result<Arc<Stored>, Error> {
        let definition = Definition::of_answer(answer)?;
        if let Some(known) = self.cached_schema(id, subject).filter(|known| known.definition == definition) {
            return Ok(known);
        }
        let stored = self.parse(subject, definition)?;
        lock(&self.caller.schemas).insert(
            (id, context(subject).to_owned()),
            Arc::clone(&stored),
            stored.bytes,
        );
        Ok(stored)
    }

    /// A version of a subject, or with `None` its latest.
    pub fn version(&self, subject: &str, version: Option<i32>) -> Result<Registered, Error> {
        let version = version.map_or("latest".to_owned(), |number| number.to_string());
        let path = format!("/subjects/{}/versions/{version}", escape(subject));
        self.ask(subject, &path, None, None)
    }

    /// The schema with this id, and its version in the subject if it has one there.
    pub fn by_id(&self, subject: &str, id: i32) -> Result<Registered, Error> {
        self.ask(subject, &format!("/schemas/ids/{id}?subject={}", escape(subject)), None, Some(id))
    }

    /// Finds the version of a subject that has this schema.
    pub fn look_up(&self, subject: &str, schema: &Definition, normalize: bool) -> Result<Registered, Error> {
        let path = format!("/subjects/{}?normalize={normalize}", escape(subject));
        self.ask(subject, &path, Some(schema.to_json()), None)
    }

    /// Finds the schema in the subject, or else adds it. Only adding needs the right to write.
    pub fn register(&self, subject: &str, schema: &Definition, normalize: bool) -> Result<Registered, Error> {
        let timed = self.timed();
        match timed.look_up(subject, schema, normalize) {
            Err(error) if error.is_not_found() => {}
            // Another context has answered, and its id would name another schema in this one.
            Ok(found) if found.subject != subject => {}
            outcome => return outcome,
        }
        let path = format!("/subjects/{}/versions?normalize={normalize}", escape(subject));
        let answer = timed.call("POST", &path, Some(&schema.to_json()))?;
        lock(&self.caller.subjects).clear();
        match answer["schema"].is_string() {
            true => timed.registered(subject, &answer, None),
            // Older registries answer with the id alone.
            false => timed.by_id(subject, number(&answer["id"]).ok_or_else(|| lacks("the id"))?),
        }
    }

    /// Asks about a subject, unless the cache has a recent answer. An old answer serves while the registry is down.
    fn ask(
        &self,
        subject: &str,
        path: &str,
        body: Option<Value>,
        id: Option<i32>,
    ) -> Result<Registered, Error> {
        let question = format!("{path} {}", body.as_ref().unwrap_or(&Value::Null));
        let known = match lock(&self.caller.subjects).get(&question) {
            Some((known, at)) if at.elapsed() < self.shared.subject_age_max => return Ok(known),
            known => known,
        };
        let timed = self.timed();
        let answer = timed.call(if body.is_some() { "POST" } else { "GET" }, path, body.as_ref());
        let found = match (answer.and_then(|answer| timed.registered(subject, &answer, id)), known) {
            (Err(Error::Unavailable(_)), Some((known, _))) => known,
            (outcome, _) => outcome?,
        };
        let bytes = question.len() + found.stored.bytes;
        lock(&self.caller.subjects).insert(question, (found.clone(), Instant::now()), bytes);
        Ok(found)
    }

    fn registered(&self, subject: &str, answer: &Value, id: Option<i32>) -> Result<Registered, Error> {
        let id = id.or(number(&answer["id"])).ok_or_else(|| lacks("the id"))?;
        let subject = self.subject_elsewhere(subject, answer).unwrap_or(subject);
        Ok(Registered {
            subject: subject.to_owned(),
            version: number(&answer["version"]),
            id,
            guid: answer["guid"].as_str().and_then(|guid| guid.parse().ok()),
            stored: self.keep(SchemaId::Id(id), subject, answer)?,
        })
    }

    /// The subject in the answer, if the default context lacks the one that was asked for and another context has answered.
    fn subject_elsewhere<'a>(&self, asked: &str, answer: &'a Value) -> Option<&'a str> {
        let answered = answer["subject"].as_str()?;
        let (_, name) = answered.strip_prefix(":.")?.split_once(':')?;
        // Below such a URL, every answer has the URL's context in its subject.
        let has_own_context = self.urls().iter().any(|url| url.contains("/contexts/"));
        (name == asked && !has_own_context).then_some(answered)
    }

    /// How long an answer about a subject is used: `latest.cache.ttl.sec`.
    pub fn subject_age_max(&self) -> Duration {
        self.shared.subject_age_max
    }
}

fn number(value: &Value) -> Option<i32> {
    value.as_i64()?.try_into().ok()
}

impl std::fmt::Debug for Registry {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_tuple("Registry").field(&self.urls()).finish()
    }
}

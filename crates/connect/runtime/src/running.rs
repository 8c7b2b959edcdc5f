//! A running process of Connect. Its herders share one thread, and each listener has one.

use std::sync::{Arc, OnceLock, mpsc};

use futures_util::future::join_all;
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{oneshot, watch};

use crate::Plan;
use crate::reserved::Reserved;
use crate::rest::{self, Api, Loggers, Peers};
use crate::settings::{Listeners, Passwords, Sockets};

type OnFailure = Box<dyn Fn(String) + Send + Sync>;

/// A worker, or MirrorMaker. Dropping it stops the connectors and waits for that. Its ports close with the process.
pub struct Connect {
    url: Option<String>,
    reader_login: Option<String>,
    on_failure: Arc<OnceLock<OnFailure>>,
    /// Lets the thread begin. `None` once it has.
    gate: Option<mpsc::Sender<()>>,
    stop: watch::Sender<bool>,
    thread: Option<std::thread::JoinHandle<Result<(), String>>>,
    /// Closes when the thread ends.
    ended: oneshot::Receiver<()>,
}

impl Connect {
    /// Binds the listeners and returns. The worker reaches its cluster in the background.
    pub fn start(plan: Plan) -> Result<Connect, String> {
        let mut connect = Connect::bind(plan)?;
        connect.begin();
        Ok(connect)
    }

    /// Lets a worker of `bind` reach its cluster.
    pub fn begin(&mut self) {
        self.gate.take().inspect(|gate| gate.send(()).unwrap_or_default());
    }

    /// Like `start`, but the worker leaves its cluster alone until `begin`. Its API says meanwhile that it is starting.
    pub fn bind(plan: Plan) -> Result<Connect, String> {
        let reserved = plan.reserve()?;
        Connect::bind_reserved(plan, reserved)
    }

    /// Calls `action` if the worker ends by itself.
    #[doc(hidden)]
    pub fn on_failure(&self, action: impl Fn(String) + Send + Sync + 'static) {
        let _ = self.on_failure.set(Box::new(action));
    }

    /// Like `bind`, with what `Plan::reserve` has returned for the same settings, possibly in another process.
    #[doc(hidden)]
    pub fn bind_reserved(
        plan: Plan,
        Reserved { sockets, reader_login, .. }: Reserved,
    ) -> Result<Connect, String> {
        let Plan { flows, listeners, logins, shows_secrets, headers, set_log_directives, .. } = plan;
        let sockets = listeners.as_ref().map(|listeners| listeners.adopt(sockets)).transpose()?;
        let advertised = sockets.as_ref().map(|sockets| sockets.advertised.clone());
        let reader = reader_login.as_deref().and_then(|login| login.split_once(':'));
        let tls = listeners.as_ref().map(|listeners| listeners.tls.clone()).unwrap_or_default();
        let api = Arc::new(Api {
            herders: Default::default(),
            cluster_id: watch::Sender::new(None),
            logins,
            reader: reader.map(|(user, password)| Passwords::of([(user.to_owned(), password.to_owned())])),
            shows_secrets,
            headers,
            loggers: Loggers::new(set_log_directives),
            peers: Peers { tls, advertised: advertised.clone() },
        });
        let runtime = runtime()?;
        let herders = runtime
            .block_on(async { flows.iter().map(|it| it.start(&api)).collect::<Result<Vec<_>, _>>() })?;
        listeners.zip(sockets).map_or(Ok(()), |(listeners, sockets)| serve(&api, &listeners, sockets))?;

        let (stop, (end, ended)) = (watch::Sender::new(false), oneshot::channel());
        let runs = flows.into_iter().zip(herders).map(|(flow, herder)| {
            let (run, stop) = (flow.run(Arc::clone(&api), herder, stop.subscribe()), stop.clone());
            // When one flow fails, the others stop too.
            async move { run.await.inspect_err(|_| stop.send_modify(|stops| *stops = true)) }
        });
        let (all, (gate, opened)) = (join_all(runs), mpsc::channel());
        let on_failure = Arc::new(OnceLock::<OnFailure>::new());
        let failure_action = Arc::clone(&on_failure);
        let run = move || {
            connect_worker::abort_on_panic_in_this_thread();
            let outcome: Result<(), String> =
                opened.recv().map_or(Ok(()), |()| runtime.block_on(all).into_iter().collect());
            if let (Err(reason), Some(action)) = (&outcome, failure_action.get()) {
                action(reason.clone());
            }
            runtime.shutdown_background();
            drop::<oneshot::Sender<()>>(end);
            outcome
        };
        let thread =
            std::thread::Builder::new().name("connect".to_owned()).spawn(run).map_err(|it| it.to_string())?;
        let url = advertised.map(|listener| listener.to_string());
        Ok(Connect { url, reader_login, on_failure, gate: Some(gate), stop, thread: Some(thread), ended })
    }

    /// The advertised URL, without a slash at its end. MirrorMaker may have none.
    pub fn url(&self) -> Option<&str> {
        self.url.as_deref()
    }

    /// `USER:PASSWORD` of a random login that may only read at this worker. Only a worker inside a node has one, if its
    /// callers need a login.
    pub fn reader_login(&self) -> Option<String> {
        self.reader_login.clone()
    }

    /// Waits for SIGINT or SIGTERM, and stops. The error says why the worker has ended by itself.
    pub fn run_until_signal(mut self) -> Result<(), String> {
        let waited = runtime()?.block_on(async {
            let (mut interrupt, mut terminate) =
                (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
            tokio::select! {
                _ = interrupt.recv() => {}
                _ = terminate.recv() => {}
                _ = &mut self.ended => {}
            }
            std::io::Result::Ok(())
        });
        self.end().and(waited.map_err(|error| error.to_string()))
    }

    fn end(&mut self) -> Result<(), String> {
        self.gate = None;
        self.stop.send_replace(true);
        self.thread
            .take()
            .map_or(Ok(()), |thread| thread.join().unwrap_or_else(|_| Err("Connect has crashed".to_owned())))
    }
}

impl Drop for Connect {
    fn drop(&mut self) {
        if let Err(error) = self.end() {
            tracing::error!("Connect has ended: {error}");
        }
    }
}

fn runtime() -> Result<Runtime, String> {
    Builder::new_current_thread().enable_all().build().map_err(|error| error.to_string())
}

fn serve(api: &Arc<Api>, listeners: &Listeners, sockets: Sockets) -> Result<(), String> {
    for (listener, socket) in sockets.all {
        let security = listener.has_tls.then(|| rest::security(listeners.tls_of(&listener))).transpose()?;
        rest::serve(api, (listener, socket), security, listeners.has_admin_paths)
            .map_err(|error| error.to_string())?;
    }
    Ok(())
}

//! The listeners and connection limits of a running node. Dynamic configs open and close listeners and change the
//! limits.

use std::io;
use std::sync::Arc;

use actor::config::Listener;
use actor::event::ListenerId;
use configuration::open_listeners_warning;
use metadata::configs::{Listener as Address, Properties, StaticConfig};

use crate::network::acceptor::Acceptor;
use crate::network::limits::ConnectionLimits;
use crate::network::listeners::{bind_listener, binds, connection_bounds, listener};

/// Every listener that the node has had since it started, indexed by `ListenerId`, and their shared connection limits.
#[derive(Debug)]
pub struct DynamicListeners {
    /// Each listener, and whether it is open.
    listeners: Vec<(Address, bool)>,
    limits: Arc<ConnectionLimits>,
}

/// A new listener whose sockets are bound but not yet listening. `DynamicListeners::listen` starts them listening.
#[derive(Debug)]
pub struct BoundListener {
    pub id: ListenerId,
    pub port: u16,
    pub listener: Arc<Listener>,
    pub acceptors: Vec<Acceptor>,
}

#[derive(Debug, Default)]
pub struct Changes {
    pub bound: Vec<BoundListener>,
    pub closed: Vec<ListenerId>,
}

impl DynamicListeners {
    /// Creates the initial state, with all of `listeners` marked as open.
    pub fn new(listeners: &[Address], limits: Arc<ConnectionLimits>) -> DynamicListeners {
        DynamicListeners { listeners: listeners.iter().map(|one| (one.clone(), true)).collect(), limits }
    }

    /// The names of the listeners, by `ListenerId`.
    pub fn names(&self) -> Arc<[String]> {
        self.listeners.iter().map(|(listener, _)| listener.name.clone()).collect()
    }

    /// Updates the listeners and connection limits from `properties`, the broker's complete effective configuration. If
    /// one change fails, it is logged and the rest are still applied.
    pub fn apply(&mut self, properties: &Properties) -> Changes {
        let config = match StaticConfig::parse(properties) {
            Ok(config) => config,
            Err(error) => {
                tracing::error!("the broker's dynamic configs are invalid and were not applied: {error}");
                return Changes::default();
            }
        };
        match connection_bounds(&config) {
            Ok(bounds) => self.limits.set(bounds),
            Err(error) => tracing::error!("the connection limits are invalid and stay unchanged: {error:#}"),
        }
        // Controller listeners cannot be changed at run time.
        let is_client_listener = |one: &Address| !config.controller_listener_names.contains(&one.name);
        let mut changes = Changes::default();
        for (index, (current, is_open)) in
            self.listeners.iter_mut().enumerate().filter(|(_, (_, open))| *open)
        {
            match config.listeners.iter().find(|wanted| wanted.name == current.name) {
                None if is_client_listener(current) => {
                    *is_open = false;
                    changes.closed.push(ListenerId(index as u16));
                }
                Some(wanted) if wanted != current => {
                    let (name, host, port) = (&current.name, &current.host, current.port);
                    tracing::warn!(
                        "the new address of listener {name} takes effect when the node is restarted; until then it is \
                         {host}:{port}"
                    );
                }
                _ => {}
            }
        }
        for (wanted, bind) in
            config.listeners.iter().zip(binds(&config)).filter(|(one, _)| is_client_listener(one))
        {
            let known = self.listeners.iter().position(|(current, _)| current.name == wanted.name);
            if known.is_some_and(|index| self.listeners[index].1) {
                continue;
            }
            let index = known.unwrap_or(self.listeners.len());
            let Ok(number) = u16::try_from(index) else { continue };
            let id = ListenerId(number);
            match bind_listener(&config, &bind, id, &self.limits) {
                Ok((acceptors, port)) => {
                    if let Some(warning) = open_listeners_warning(&config, std::slice::from_ref(wanted)) {
                        tracing::warn!("{warning}");
                    }
                    let listener = Arc::new(listener(&config, wanted, port));
                    changes.bound.push(BoundListener { id, port, listener, acceptors });
                    match self.listeners.get_mut(index) {
                        Some(place) => *place = (wanted.clone(), false),
                        None => self.listeners.push((wanted.clone(), false)),
                    }
                }
                Err(error) => tracing::error!("listener {} cannot be opened: {error:#}", wanted.name),
            }
        }
        changes
    }

    /// Starts listening on a bound client listener. On failure the listener stays closed, and the next config change
    /// binds it again.
    pub fn listen(&mut self, bound: &BoundListener) -> io::Result<()> {
        bound.acceptors.iter().try_for_each(Acceptor::listen)?;
        if let Some((address, is_open)) = self.listeners.get_mut(usize::from(bound.id.0)) {
            *is_open = true;
            // Clients cannot discover the new listener yet because, as in Kafka, a broker registers its addresses only
            // at startup.
            tracing::warn!(
                "listener {} is open on port {}, but clients do not find this broker through it yet: add it to the \
                 configuration file and restart the node",
                address.name,
                bound.port
            );
        }
        Ok(())
    }
}

#[cfg(test)]
pub mod tests {
    use super::*;

    /// All effective configs of a node with these listeners and a controller listener.
    pub fn properties(listeners: &str, others: &[(&str, &str)]) -> Properties {
        let listeners = format!("CONTROLLER://127.0.0.1:1,{listeners}");
        [
            ("process.roles", "broker,controller"),
            ("node.id", "1"),
            ("controller.quorum.voters", "1@127.0.0.1:1"),
            ("controller.listener.names", "CONTROLLER"),
            ("listener.security.protocol.map", "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,NEW:PLAINTEXT"),
            ("advertised.listeners", "PLAINTEXT://127.0.0.1:9092"),
            ("listeners", listeners.as_str()),
        ]
        .iter()
        .chain(others)
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
        .collect()
    }

    #[test]
    fn listeners_and_limits_follow_the_configs() {
        const OLD: &str = "PLAINTEXT://127.0.0.1:9092";
        let config = StaticConfig::parse(&properties(OLD, &[])).unwrap();
        let limits = ConnectionLimits::new(100, 100, Default::default());
        let mut running = DynamicListeners::new(&config.listeners, Arc::clone(&limits));
        let with_new = format!("{OLD},NEW://127.0.0.1:0");
        for _ in 0..2 {
            let changes = running.apply(&properties(&with_new, &[]));
            let [bound] = &changes.bound[..] else { panic!("{changes:?}") };
            assert_eq!((bound.id, &*bound.listener.name, bound.acceptors.len()), (ListenerId(2), "NEW", 1));
            assert_eq!(bound.acceptors[0].address().unwrap().port(), bound.listener.advertised_port);
            running.listen(bound).unwrap();
            assert!(running.apply(&properties(&with_new, &[])).bound.is_empty(), "it is open");
            let changes = running.apply(&properties(OLD, &[("max.connections", "1")]));
            assert_eq!((changes.bound.len(), changes.closed), (0, vec![ListenerId(2)]));
        }
        assert_eq!(*running.names(), ["CONTROLLER", "PLAINTEXT", "NEW"]);
        let ip = "127.0.0.1".parse().unwrap();
        let _one = limits.take(ip).unwrap();
        assert!(limits.take(ip).is_err(), "max.connections is 1 now");
    }

    #[test]
    fn a_listener_that_failed_to_listen_is_bound_again() {
        let config = StaticConfig::parse(&properties("PLAINTEXT://127.0.0.1:9092", &[])).unwrap();
        let limits = ConnectionLimits::new(100, 100, Default::default());
        let mut running = DynamicListeners::new(&config.listeners, Arc::clone(&limits));
        // Several sockets may bind the same port until one of them listens.
        let other = Acceptor::bind_for_shards(ListenerId(9), "127.0.0.1", 0, &limits).unwrap();
        let port = other[0].address().unwrap().port();
        let wanted = properties(&format!("PLAINTEXT://127.0.0.1:9092,NEW://127.0.0.1:{port}"), &[]);
        let bound = running.apply(&wanted).bound.remove(0);
        other[0].listen().unwrap();
        assert!(running.listen(&bound).is_err());
        drop((bound, other));
        let bound = running.apply(&wanted).bound.remove(0);
        running.listen(&bound).unwrap();
    }
}

//! `--port` and `--data`, which override all other sources of the settings that they change.

use metadata::configs::{Listener, StaticConfig};

use super::defaults::{ADVERTISED, Address, BOOTSTRAP_SERVERS, LISTENERS, VOTERS};
use super::{ConfigurationValues, Invalid, ValueSource};
use crate::{default_log_directory, is_only_controller};

const PORT: ValueSource = ValueSource::Flag("--port");

impl ConfigurationValues {
    /// Sets `log.dirs` to one directory. This must run before `resolve`.
    pub fn set_data(&mut self, folder: &str) -> Result<(), Invalid> {
        let place = ValueSource::Flag("--data");
        if folder.trim().is_empty() || folder.contains(',') {
            let message = "name one directory, without a comma. For several, use --override log.dirs=A,B";
            return Err(Invalid { place: place.to_string(), message: message.to_owned() });
        }
        self.values.insert("log.dirs".to_owned(), (folder.to_owned(), place));
        Ok(())
    }

    /// Sets `log.dirs` if no source has. This must run after `resolve`.
    pub fn add_default_directory(&mut self) {
        let config = StaticConfig::parse(&self.values()).ok();
        if let Some(directory) = config.as_ref().and_then(default_log_directory) {
            self.values
                .insert("log.dirs".to_owned(), (directory.display().to_string(), ValueSource::Default));
        }
    }

    /// Applies `--port`: moves the first client listener to `port` and the controller listener to `port + 1`. The
    /// controller listener is not moved if there are other controllers, because their configuration files contain its
    /// address. Must run after `resolve`.
    pub fn set_port(&mut self, port: u16) -> Result<(), Invalid> {
        let config = self.check()?;
        let is_controller = |listener: &&Listener| config.controller_listener_names.contains(&listener.name);
        let refuse = |message: &str| Invalid { place: PORT.to_string(), message: message.to_owned() };
        let Some(clients) = config.listeners.iter().find(|listener| !is_controller(listener)) else {
            return Err(refuse("this node has no listener for clients. Change its listeners instead"));
        };
        if !self.values.contains_key(LISTENERS) {
            self.values.insert(LISTENERS.to_owned(), (config.list(LISTENERS).join(","), PORT));
        }
        self.move_listener(clients, port);
        if let Some(controller) = config.listeners.iter().find(is_controller)
            && is_only_controller(&config)
        {
            let next = port.checked_add(1);
            let next =
                next.ok_or_else(|| refuse("the controller needs the next port, so choose a lower one"))?;
            self.move_listener(controller, next);
            for key in [BOOTSTRAP_SERVERS, VOTERS] {
                self.replace_ports(key, next, |_| true);
            }
        }
        Ok(())
    }

    /// Changes a listener's port in `listeners` and `advertised.listeners`. An advertised port that differs from the
    /// listening port is left alone, because it belongs to a proxy or a container.
    fn move_listener(&mut self, listener: &Listener, port: u16) {
        let is_listener = |entry: &str| {
            Address::parse(entry)
                .is_some_and(|one| one.name.eq_ignore_ascii_case(&listener.name) && one.port == listener.port)
        };
        for key in [LISTENERS, ADVERTISED] {
            self.replace_ports(key, port, is_listener);
        }
    }

    /// Replaces the port in the selected entries of a list of addresses.
    fn replace_ports(&mut self, key: &str, port: u16, is_selected: impl Fn(&str) -> bool) {
        let Some((value, place)) = self.values.get_mut(key) else { return };
        let replace = |entry: &str| match entry.rsplit_once(':') {
            Some((start, _)) if is_selected(entry) => format!("{start}:{port}"),
            _ => entry.to_owned(),
        };
        let replaced = value.split(',').map(replace).collect::<Vec<_>>().join(",");
        if replaced != *value {
            (*value, *place) = (replaced, PORT);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn the_addresses_of_a_node_move_with_its_port() {
        const NODE: &str = "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=C\n\
            listeners=C://[::1]:2,PLAINTEXT://:1\ncontroller.quorum.bootstrap.servers=localhost:2\n";
        for (key, before, after, controller) in [
            (BOOTSTRAP_SERVERS, "localhost:2", "localhost:8", 8),
            (VOTERS, "1@localhost:2", "1@localhost:8", 8),
            (VOTERS, "1@localhost:2,2@localhost:4", "1@localhost:2,2@localhost:4", 2),
            (ADVERTISED, "plaintext://a:1,C://a:2", "plaintext://a:7,C://a:8", 8),
            (ADVERTISED, "PLAINTEXT://proxy:443", "PLAINTEXT://proxy:443", 8),
        ] {
            let text = format!("{NODE}{key}={before}");
            let mut given = ConfigurationValues::file(Path::new("f"), text.as_bytes()).unwrap();
            given.set_port(7).unwrap();
            given.check().unwrap();
            assert_eq!(given.values()[key], after);
            assert_eq!(given.values()[LISTENERS], format!("C://[::1]:{controller},PLAINTEXT://:7"));
        }
    }

    #[test]
    fn impossible_values_are_refused() {
        let mut given = ConfigurationValues::standard(Path::new("/d"));
        assert_eq!(given.set_data("a,b").unwrap_err().place, "--data");
        assert_eq!(given.set_data("").unwrap_err().place, "--data");
        assert_eq!(given.set_port(u16::MAX).unwrap_err().place, "--port");
    }
}

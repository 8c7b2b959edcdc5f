//! The layers inside the largest crates. A top-level module may use only those before it, and a directory in
//! `subsystems` may use only the other subsystems that its row names.

use std::fs;
use std::path::Path;

use anyhow::{Result, anyhow};
use proc_macro2::{TokenStream, TokenTree};

use crate::support::tree;

struct Layout {
    sources: &'static str,
    /// The top-level modules, lowest first.
    layers: &'static [&'static str],
    /// A row names only rows above it.
    subsystems: &'static [(&'static str, &'static [&'static str])],
}

const LAYOUTS: &[Layout] = &[BROKER, QUORUM, SERVER, STORAGE];

const BROKER: Layout = Layout {
    sources: "crates/node/broker/src",
    layers: &["cluster", "runtime", "partitions", "subsystems", "handlers", "shard"],
    subsystems: &[
        ("findings", &[]),
        ("controller", &["findings"]),
        ("quotas", &["findings"]),
        ("transactions", &[]),
        ("validation", &[]),
        ("logs", &["controller", "findings"]),
        ("remote", &["logs"]),
        ("repair", &["findings", "logs", "remote"]),
        ("cleaner", &["findings", "logs", "remote"]),
        ("replication", &["controller", "findings", "logs", "remote"]),
        ("fetch", &["logs", "remote", "replication"]),
        ("shares", &["controller", "findings", "logs", "remote"]),
        ("coordinators", &["controller", "findings", "logs", "replication"]),
    ],
};

const QUORUM: Layout = Layout {
    sources: "crates/node/quorum/src",
    layers: &["clock", "log", "rpc", "subsystems", "node"],
    subsystems: &[
        ("controller_channel", &[]),
        ("events", &[]),
        ("replica", &[]),
        ("images", &["events", "replica"]),
        ("listener", &["images"]),
        ("health", &["events", "replica"]),
        ("local_broker", &["controller_channel", "health", "images", "replica"]),
    ],
};

const SERVER: Layout = Layout {
    sources: "crates/node/server/src",
    layers: &["system", "network", "disks", "observability", "runtime", "startup"],
    subsystems: &[],
};

const STORAGE: Layout = Layout {
    sources: "crates/node/storage/src",
    layers: &[
        "names",
        "config",
        "leader_epochs",
        "producer",
        "error",
        "removal",
        "checkpoint",
        "manifest",
        "partition_metadata",
        "segment",
        "cleaner",
        "repair",
        "journal",
        "log",
        "directory",
    ],
    subsystems: &[],
};

/// A path from the root of the crate.
type Segments = Vec<String>;

pub fn check(root: &Path, faults: &mut Vec<String>) -> Result<()> {
    for layout in LAYOUTS {
        for file in tree::files(root, layout.sources)? {
            let name = file.strip_prefix(layout.sources)?.to_string_lossy();
            let Some(name) = name.strip_suffix(".rs").filter(|name| *name != "lib") else { continue };
            for fault in layout.check_file(name, &fs::read_to_string(root.join(&file))?)? {
                faults.push(format!("{} {fault} (xtask/src/tidy/modules.rs)", file.display()));
            }
        }
    }
    Ok(())
}

impl Layout {
    fn check_file(&self, name: &str, text: &str) -> Result<Vec<String>> {
        let module: Segments = name.trim_end_matches("/mod").split('/').map(str::to_owned).collect();
        let is_unlisted = subsystem(&module).is_some_and(|name| self.allowed(name).is_none());
        if self.layer(&module).is_none() || is_unlisted {
            return Ok(vec![
                "is in no layer or subsystem: move it, or add its directory to the table".to_owned(),
            ]);
        }
        let tokens = text.parse().map_err(|error| anyhow!("{}/{name}.rs: {error}", self.sources))?;
        let mut paths = Vec::new();
        collect_paths(tokens, &module, &mut paths);
        let forbidden = paths.iter().filter(|path| !self.may_use(&module, path));
        let advice = "return what the caller must do, or move the item down";
        Ok(forbidden.map(|path| format!("may not use crate::{}: {advice}", path.join("::"))).collect())
    }

    fn layer(&self, path: &[String]) -> Option<usize> {
        self.layers.iter().position(|layer| path.first().is_some_and(|first| first == layer))
    }

    /// The other subsystems that this one may use.
    fn allowed(&self, subsystem: &str) -> Option<&[&str]> {
        self.subsystems.iter().find(|(name, _)| *name == subsystem).map(|(_, allowed)| *allowed)
    }

    fn may_use(&self, module: &[String], path: &[String]) -> bool {
        // The root exports items of all layers, so nothing may use it.
        if self.layer(path).is_none() || self.layer(path) > self.layer(module) {
            return false;
        }
        if self.layer(path) < self.layer(module) || subsystem(path) == subsystem(module) {
            return true;
        }
        let allowed = subsystem(module).and_then(|name| self.allowed(name));
        allowed.zip(subsystem(path)).is_some_and(|(allowed, used)| allowed.contains(&used))
    }
}

fn subsystem(path: &[String]) -> Option<&str> {
    match path {
        [layer, name, ..] if layer == "subsystems" => Some(name),
        _ => None,
    }
}

/// Finds the paths that begin with `crate` or `super`. It reads tokens, so it also sees those in macros.
fn collect_paths(tokens: TokenStream, module: &[String], paths: &mut Vec<Segments>) {
    let tokens = Vec::from_iter(tokens);
    let mut rest = tokens.as_slice();
    loop {
        rest = match rest {
            [] => return,
            [TokenTree::Ident(keyword), TokenTree::Ident(name), TokenTree::Group(body), after @ ..]
                if keyword == "mod" =>
            {
                collect_paths(body.stream(), &[module, &[name.to_string()]].concat(), paths);
                after
            }
            [TokenTree::Ident(first), next, ..]
                if (first == "crate" || first == "super") && is_punct(next, ':') =>
            {
                read_path(rest, module.to_vec(), paths)
            }
            [TokenTree::Group(group), after @ ..] => {
                collect_paths(group.stream(), module, paths);
                after
            }
            [_, after @ ..] => after,
        };
    }
}

/// Reads a path, or the several of a `use` with braces. Returns the tokens that follow it.
fn read_path<'a>(tokens: &'a [TokenTree], mut path: Segments, paths: &mut Vec<Segments>) -> &'a [TokenTree] {
    let [first, rest @ ..] = tokens else { return tokens };
    match first {
        TokenTree::Group(group) => {
            for branch in Vec::from_iter(group.stream()).split(|token| is_punct(token, ',')) {
                read_path(branch, path.clone(), paths);
            }
            return rest;
        }
        TokenTree::Ident(name) if name == "crate" => path.clear(),
        TokenTree::Ident(name) if name == "super" => drop(path.pop()),
        other => path.push(other.to_string()),
    }
    match rest {
        [one, two, after @ ..] if is_punct(one, ':') && is_punct(two, ':') => read_path(after, path, paths),
        _ => {
            paths.push(path);
            rest
        }
    }
}

fn is_punct(token: &TokenTree, wanted: char) -> bool {
    matches!(token, TokenTree::Punct(punct) if punct.as_char() == wanted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_uses_that_point_down_pass() {
        for (file, text, faults) in [
            ("handlers/produce", "use crate::subsystems::logs::Logs; use super::Broker;", 0),
            ("handlers/produce", "use crate::shard::Shard;", 1),
            ("handlers/produce", "use crate::Shard;", 1),
            ("partitions/log", "use crate::{cluster::Cluster, handlers::{self, Broker},};", 2),
            ("partitions/log", "fn f() { assert!(crate::cluster::g(crate::shard::h())); }", 1),
            ("partitions/log", "// crate::shard\npub(crate) const A: &str = \"crate::shard\";", 0),
            ("subsystems/remote/copy", "use crate::subsystems::logs::TieredLogs; use super::Remote;", 0),
            ("subsystems/remote/copy", "use crate::subsystems::replication::Replication;", 1),
            ("subsystems/remote/copy", "use super::super::shares;", 1),
            ("subsystems/remote/copy", "use crate::subsystems;", 1),
            ("subsystems/remote/mod", "use super::*;", 1),
            ("subsystems/remote/mod", "mod tests { use super::*; }", 0),
            ("subsystems/mod", "mod remote;", 0),
            ("subsystems/new/mod", "", 1),
            ("loose", "", 1),
        ] {
            assert_eq!(BROKER.check_file(file, text).unwrap().len(), faults, "{file}: {text}");
        }
    }

    #[test]
    fn subsystems_form_no_cycle() {
        for Layout { subsystems, .. } in LAYOUTS {
            for (index, (name, allowed)) in subsystems.iter().enumerate() {
                let is_above = |used: &&str| subsystems[..index].iter().any(|row| row.0 == *used);
                assert!(allowed.iter().all(is_above), "{name}");
            }
        }
    }
}

//! The network of a run. Each node has its own namespace, the clients share another, and a bridge in a further
//! namespace connects them all. Nothing is added to the machine's own namespace. A separate guardian process removes
//! everything when this tool exits, even if the tool is killed.

use std::fs;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result};

use crate::support::install::{self, quietly};
use crate::support::process::Process;

/// The prefix of all namespace names. It is followed by the id of the process that created the namespace.
const PREFIX: &str = "bbchaos";
/// The network interface of a namespace.
const LINK: &str = "eth0";
/// The interface that delays and loses packets.
const SHAPED: &str = "shape0";
const TABLE: &str = "chaos";

/// The network namespaces of a run, and the processes that add delay and packet loss to their links.
pub struct Network {
    tag: String,
    nodes: usize,
    shapers: Vec<Process>,
    _guardian: Guardian,
}

/// The direction in which packets are dropped, as seen from the node that is cut off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    Both,
    In,
    Out,
}

/// One end of a link: a node's id, or 0 for the clients.
pub type LinkEnd = usize;

pub fn address(end: LinkEnd) -> String {
    if end == 0 { "10.77.0.200".to_owned() } else { format!("10.77.0.{end}") }
}

impl Network {
    /// Creates the namespaces. If `shaped` is set, the links can be made slow and lossy, which requires TUN devices.
    pub fn build(nodes: usize, disk: &Path, shaped: bool) -> Result<Network> {
        for (program, package) in [("ip", "iproute2"), ("nft", "nftables")] {
            install::package(program, package)?;
        }
        sweep_abandoned()?;
        let tag = format!("{PREFIX}{}-", std::process::id());
        let guardian = Guardian::start(&tag, disk)?;
        let mut network = Network { tag, nodes, shapers: Vec::new(), _guardian: guardian };
        network.join()?;
        if shaped {
            network.start_shapers()?;
        }
        Ok(network)
    }

    fn join(&mut self) -> Result<()> {
        let hub = format!("{}h", self.tag);
        ip(&["netns", "add", &hub])?;
        ip(&["-n", &hub, "link", "add", "hub", "type", "bridge"])?;
        ip(&["-n", &hub, "link", "set", "hub", "up"])?;
        for end in 0..=self.nodes {
            let (name, port) = (self.namespace(end), format!("port{end}"));
            ip(&["netns", "add", &name])?;
            ip(&["-n", &hub, "link", "add", &port, "type", "veth", "peer", "name", LINK, "netns", &name])?;
            ip(&["-n", &hub, "link", "set", &port, "master", "hub", "up"])?;
            ip(&["-n", &name, "address", "add", &format!("{}/24", address(end)), "dev", LINK])?;
            ip(&["-n", &name, "link", "set", LINK, "up"])?;
            ip(&["-n", &name, "link", "set", "lo", "up"])?;
        }
        Ok(())
    }

    fn start_shapers(&mut self) -> Result<()> {
        let program = install::go("compat/go", "shaper")?;
        for node in 1..=self.nodes {
            self.shapers.push(self.shaper(node, &self.namespace(node), &program)?);
        }
        Ok(())
    }

    fn shaper(&self, node: LinkEnd, name: &str, program: &Path) -> Result<Process> {
        ip(&["-n", name, "tuntap", "add", "dev", SHAPED, "mode", "tun"])?;
        ip(&["-n", name, "link", "set", SHAPED, "up"])?;
        // Turn off `rp_filter`. Packets leave through the shaped interface but their replies arrive on the normal one,
        // so the filter would drop the replies.
        for interface in ["all", "default", LINK, SHAPED] {
            let file = format!("/proc/sys/net/ipv4/conf/{interface}/rp_filter");
            quietly(self.inside(node, "sh").args(["-c", &format!("echo 0 > {file}")]))?;
        }
        let mut command = self.inside(node, &program.to_string_lossy());
        Process::spawn("shaper", command.args([SHAPED, LINK]).stdin(Stdio::piped()))
    }

    fn namespace(&self, end: LinkEnd) -> String {
        if end == 0 { format!("{}c", self.tag) } else { format!("{}n{end}", self.tag) }
    }

    /// A command that runs a program in the namespace of a node or the clients.
    pub fn inside(&self, end: LinkEnd, program: &str) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.namespace(end), program]);
        command
    }

    /// The words before a command line that run it as `inside` does.
    pub fn launcher(&self, end: LinkEnd) -> Vec<String> {
        ["ip", "netns", "exec", &self.namespace(end)].map(str::to_owned).to_vec()
    }

    /// Drops the packets between a node and the others.
    pub fn cut(&self, node: LinkEnd, others: &[LinkEnd], direction: Direction) -> Result<()> {
        let them: Vec<String> = others.iter().map(|end| address(*end)).collect();
        let them = them.join(", ");
        let mut rules = format!("table ip {TABLE} {{\n");
        if direction != Direction::Out {
            rules +=
                &format!("chain in {{ type filter hook input priority 0; ip saddr {{ {them} }} drop; }}\n");
        }
        if direction != Direction::In {
            rules +=
                &format!("chain out {{ type filter hook output priority 0; ip daddr {{ {them} }} drop; }}\n");
        }
        rules += "}\n";
        quietly(self.inside(node, "nft").arg(rules))?;
        Ok(())
    }

    pub fn end_cut(&self, node: LinkEnd) -> Result<()> {
        quietly(self.inside(node, "nft").args(["delete", "table", "ip", TABLE]))?;
        Ok(())
    }

    /// Degrades the links from a node to the others. Each packet is delayed by `delay_ms` plus up to `jitter_ms`, and
    /// `loss` out of every thousand packets are dropped.
    pub fn shape(&mut self, node: LinkEnd, others: &[LinkEnd], quality: (u64, u64, u64)) -> Result<()> {
        let (delay_ms, jitter_ms, loss) = quality;
        for other in others {
            let to = address(*other);
            self.configure_shaper(node, &format!("{to} {delay_ms} {jitter_ms} {loss}"))?;
            let name = self.namespace(node);
            ip(&["-n", &name, "route", "replace", &to, "dev", SHAPED, "src", &address(node)])?;
        }
        Ok(())
    }

    pub fn unshape(&mut self, node: LinkEnd, others: &[LinkEnd]) -> Result<()> {
        for other in others {
            ip(&["-n", &self.namespace(node), "route", "del", &address(*other), "dev", SHAPED])?;
        }
        Ok(())
    }

    fn configure_shaper(&mut self, node: LinkEnd, line: &str) -> Result<()> {
        let shaper = self.shapers.get_mut(node - 1).context("no such node")?;
        shaper.write_line(line)
    }
}

/// A cleanup process that removes the network when its standard input is closed. This tool holds the other end of the
/// pipe, so the cleanup runs however the tool exits.
struct Guardian(Child);

impl Guardian {
    fn start(tag: &str, disk: &Path) -> Result<Guardian> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["chaos", "--sweep", tag, "--sweep-disk"]).arg(disk);
        // give the cleanup process its own process group, so that interrupting this tool does not kill it too
        Ok(Guardian(command.stdin(Stdio::piped()).process_group(0).spawn()?))
    }
}

impl Drop for Guardian {
    fn drop(&mut self) {
        drop(self.0.stdin.take());
        let _ = self.0.wait();
    }
}

fn ip(arguments: &[&str]) -> Result<()> {
    quietly(Command::new("ip").args(arguments))?;
    Ok(())
}

/// The body of the cleanup process (`Guardian`): waits until its standard input is closed, then removes all namespaces
/// with this tag.
pub fn guard(tag: &str, disk: &Path) -> Result<()> {
    std::io::copy(&mut std::io::stdin(), &mut std::io::sink())?;
    sweep(tag)?;
    // a lazy unmount works even if a node that was just killed still has a file open
    let _ = Command::new("umount").args(["-q", "-l"]).arg(disk).stderr(Stdio::null()).status();
    Ok(())
}

/// Kills all processes in the namespaces with this tag, and deletes the namespaces.
fn sweep(tag: &str) -> Result<()> {
    for name in namespaces()? {
        if !name.starts_with(tag) {
            continue;
        }
        let processes = quietly(Command::new("ip").args(["netns", "pids", &name]))?;
        for process in processes.split_whitespace() {
            // the process may have ended meanwhile
            let _ = Command::new("kill").args(["-9", process]).stderr(Stdio::null()).status();
        }
        ip(&["netns", "del", &name])?;
    }
    Ok(())
}

/// Deletes the namespaces left behind by earlier runs whose cleanup process (`Guardian`) was killed along with them.
fn sweep_abandoned() -> Result<()> {
    for name in namespaces()? {
        let Some(rest) = name.strip_prefix(PREFIX) else { continue };
        let owner: String = rest.chars().take_while(char::is_ascii_digit).collect();
        if !owner.is_empty() && !fs::exists(format!("/proc/{owner}"))? {
            sweep(&format!("{PREFIX}{owner}-"))?;
        }
    }
    Ok(())
}

fn namespaces() -> Result<Vec<String>> {
    let text = quietly(Command::new("ip").args(["netns", "list"]))?;
    Ok(text.lines().filter_map(|line| line.split_whitespace().next()).map(str::to_owned).collect())
}

//! Injects random faults, as determined by the seed. Each fault has a node, a start time and an end time. A fault that
//! makes its node unreachable is called hard. There are never more hard faults at once than the cluster is supposed to
//! tolerate.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use clap::ValueEnum;
use platform::Random;
use rustix::process::Signal;

use super::cluster::{Cluster, now_ms};
use super::disk::Saturation;
use super::moves::Move;
use super::network::{Direction, LinkEnd};
use super::tiering;
use crate::chaos::hangs::Hang;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Kind {
    /// Kill a node with kill -9, and start it after a while
    Kill,
    /// Suspend a node with SIGSTOP, and resume it with SIGCONT after a while
    Pause,
    /// Stop the shards of a node for a while, as a hung data disk does
    Stall,
    /// Drop all packets between a node and some of the others, in one or both directions
    Cut,
    /// Delay the packets that a node sends, and lose some of them
    Link,
    /// Fill the disk of the node that has a small disk
    Disk,
    /// Set the wall clock of a node off, and correct it after a while
    Clock,
    /// Keep the disk of a node busy with writers that sync
    Saturate,
    /// Restart all nodes with SIGTERM, one after another
    Rolling,
    /// Reassign a partition to other nodes, and to three nodes again after a while
    Move,
    /// With --tiered: kill the S3 server, and start it after a while
    StoreKill,
    /// With --tiered: suspend the S3 server for a while
    StorePause,
    /// With --tiered: kill a node, and start it with an empty data disk
    Replace,
}

impl Kind {
    pub const ALL: &[Kind] = &[
        Kind::Kill,
        Kind::Pause,
        Kind::Stall,
        Kind::Cut,
        Kind::Link,
        Kind::Disk,
        Kind::Clock,
        Kind::Saturate,
        Kind::Rolling,
        Kind::Move,
    ];
    /// The further kinds of a run with tiered storage.
    pub const TIERED: &[Kind] = &[Kind::StoreKill, Kind::StorePause, Kind::Replace];

    fn is_of_store(self) -> bool {
        matches!(self, Kind::StoreKill | Kind::StorePause)
    }

    /// Whether the fault makes its node unreachable.
    fn is_hard(self) -> bool {
        matches!(
            self,
            Kind::Kill | Kind::Pause | Kind::Stall | Kind::Cut | Kind::Disk | Kind::Rolling | Kind::Replace
        )
    }

    /// True if this kind of fault can never make a live broker appear dead.
    pub fn leaves_brokers_alone(self) -> bool {
        matches!(self, Kind::Clock | Kind::Saturate | Kind::Move) || self.is_of_store()
    }
}

/// The action that ends a fault.
enum Undo {
    Start,
    Continue,
    EndHang(Hang),
    EndCut,
    Unshape(Vec<LinkEnd>),
    FreeDisk,
    SetClock,
    StopWriters(Saturation),
    MoveBack(Move),
    RestoreStore,
    WaitUntilInSync,
    /// The fault has already been undone, so all that remains is to close its entry in the timeline.
    Nothing,
}

struct Active {
    kind: Kind,
    node: usize,
    until: Instant,
    /// Index of the fault's entry in the timeline.
    at: usize,
    end: Undo,
}

/// Which faults are injected, and for how long.
pub struct FaultPlan {
    pub kinds: Vec<Kind>,
    pub until: Instant,
    pub longest: Duration,
    /// The maximum number of nodes that may be unreachable at the same time.
    pub away_max: usize,
}

/// Chooses random faults, starts them and ends them.
pub struct FaultInjector {
    random: Random,
    plan: FaultPlan,
    /// The kinds of fault that have not been used yet in this round. Like a deck of cards, the list is refilled once it
    /// is empty.
    deck: Vec<Kind>,
    active: Vec<Active>,
}

const TICK: Duration = Duration::from_millis(50);
/// How long to wait before retrying the reassignment that ends a `Move` fault, if the cluster could not accept it.
const ASKED_AGAIN_AFTER: Duration = Duration::from_millis(500);

impl FaultInjector {
    pub fn new(random: Random, plan: FaultPlan) -> FaultInjector {
        FaultInjector { random, plan, deck: Vec::new(), active: Vec::new() }
    }

    /// Injects faults until the time is over, then ends those that are still active.
    pub fn run(mut self, cluster: &mut Cluster, mut tick: impl FnMut() -> Result<()>) -> Result<()> {
        let mut next = Instant::now();
        while Instant::now() < self.plan.until {
            std::thread::sleep(TICK);
            tick()?;
            cluster.check()?;
            self.end_finished(cluster, Instant::now())?;
            if Instant::now() >= next {
                self.begin_one(cluster)?;
                next = Instant::now() + self.millis(500, 4000);
            }
        }
        let late = self.plan.until + Duration::from_secs(3600);
        self.end_finished(cluster, late)
    }

    fn millis(&mut self, least: u64, most: u64) -> Duration {
        Duration::from_millis(least + self.random.below(most.saturating_sub(least) + 1))
    }

    /// Picks a random duration for a fault. Short durations are more likely than long ones.
    fn length(&mut self) -> Duration {
        let most = self.plan.longest.as_millis() as u64;
        let (one, other) = (self.millis(1000, most), self.millis(1000, most));
        one.min(other)
    }

    /// Ends the faults whose time is over.
    fn end_finished(&mut self, cluster: &mut Cluster, now: Instant) -> Result<()> {
        let is_over = |one: &Active| one.until <= now;
        // End moves last. Ending a move takes another reassignment, and the cluster may need the nodes that other
        // faults affect in order to accept it.
        let is_soon = |one: &Active| is_over(one) && one.kind != Kind::Move;
        while let Some(at) =
            self.active.iter().position(is_soon).or_else(|| self.active.iter().position(is_over))
        {
            // A node with an empty disk needs the store to catch up, so a fault of the store ends first.
            let at = match self.active.iter().position(|one| one.kind.is_of_store()) {
                Some(store) if self.active[at].kind == Kind::Replace => store,
                _ => at,
            };
            // While hard faults keep nodes unreachable, the cluster may be unable to accept the reassignment that ends
            // this move. In that case try once and retry later, instead of blocking here.
            let others_wait = self.active.iter().any(|one| one.kind.is_hard());
            let one = &mut self.active[at];
            if others_wait && let Undo::MoveBack(back) = &one.end {
                if !back.ask(cluster)? {
                    one.until = now + ASKED_AGAIN_AFTER;
                    continue;
                }
                one.end = Undo::Nothing;
            }
            let over = self.active.swap_remove(at);
            let (kind, node) = (over.kind, over.node);
            end(over, cluster).with_context(|| format!("could not end {kind:?} on node {node}"))?;
        }
        Ok(())
    }

    /// Chooses a random fault and starts it, unless its node already has a conflicting fault or too many nodes are
    /// unreachable.
    fn begin_one(&mut self, cluster: &mut Cluster) -> Result<()> {
        if self.deck.is_empty() {
            self.deck.clone_from(&self.plan.kinds);
        }
        let kind = self.deck[self.random.below(self.deck.len() as u64) as usize];
        let node = match kind {
            Kind::Disk => cluster.small_disk(),
            // these affect the whole cluster, which is recorded as node 0
            Kind::Move | Kind::StoreKill | Kind::StorePause => 0,
            _ => 1 + self.random.below(cluster.nodes.len() as u64) as usize,
        };
        let away = self.active.iter().filter(|one| one.kind.is_hard()).count();
        let busy =
            |one: &Active| one.node == node && (one.kind == kind || one.kind.is_hard() && kind.is_hard());
        let is_store_away = self.active.iter().any(|one| one.kind.is_of_store());
        let is_replacing = self.active.iter().any(|one| one.kind == Kind::Replace);
        let is_allowed = match kind {
            Kind::Rolling | Kind::Replace => away == 0 && !is_store_away,
            Kind::StoreKill | Kind::StorePause => !is_store_away,
            _ => !kind.is_hard() || away < self.plan.away_max && !is_replacing,
        };
        if !is_allowed || self.active.iter().any(busy) {
            return Ok(());
        }
        self.deck.retain(|other| *other != kind);
        let from_ms = now_ms();
        let begun = match kind {
            Kind::Rolling => return cluster.rolling_restart(),
            Kind::Move => match self.reassign(cluster)? {
                Some(active) => Ok(active),
                None => return Ok(()),
            },
            Kind::Kill => self.kill(cluster, node),
            Kind::Pause => self.pause(cluster, node),
            Kind::Stall => self.stall(cluster, node),
            Kind::Cut => self.cut(cluster, node),
            Kind::Link => self.link(cluster, node),
            Kind::Disk => self.fill(cluster, node),
            Kind::Clock => self.jump(cluster, node),
            Kind::Saturate => self.saturate(cluster, node),
            Kind::StoreKill | Kind::StorePause => self.interrupt_store(cluster, kind),
            Kind::Replace => self.replace(cluster, node),
        };
        let active = begun.with_context(|| format!("could not begin {kind:?} on node {node}"))?;
        // Nodes may notice the fault before its entry is added to the timeline, so backdate the entry.
        cluster.timeline.began(active.at, from_ms);
        self.active.push(active);
        Ok(())
    }

    fn active(
        &self,
        cluster: &mut Cluster,
        fault: (Kind, usize),
        length: Duration,
        text: &str,
        end: Undo,
    ) -> Active {
        let (kind, node) = fault;
        let text = format!("{text} for {:.1} s", length.as_secs_f64());
        let at = cluster.timeline.begin(kind, node, &text);
        Active { kind, node, until: Instant::now() + length, at, end }
    }

    fn kill(&mut self, cluster: &mut Cluster, node: usize) -> Result<Active> {
        let most = self.plan.longest.as_millis() as u64;
        let length = self.millis(0, most / 2);
        cluster.node(node)?.kill();
        Ok(self.active(cluster, (Kind::Kill, node), length, "killed, gone", Undo::Start))
    }

    fn pause(&mut self, cluster: &mut Cluster, node: usize) -> Result<Active> {
        let length = self.length();
        cluster.node(node)?.signal(Signal::STOP)?;
        Ok(self.active(cluster, (Kind::Pause, node), length, "suspended", Undo::Continue))
    }

    fn stall(&mut self, cluster: &mut Cluster, node: usize) -> Result<Active> {
        let length = self.length();
        let hang = Hang::of_shards(cluster.node(node)?.process_id()?)?;
        Ok(self.active(cluster, (Kind::Stall, node), length, "shards stalled", Undo::EndHang(hang)))
    }

    fn cut(&mut self, cluster: &mut Cluster, node: usize) -> Result<Active> {
        let length = self.length();
        let mut others = self.some_peers(cluster, node);
        // Sometimes cut the node off from the clients too. Otherwise the clients can still reach a node that its peers
        // cannot reach.
        if self.random.one_in(3) {
            others.push(0);
        }
        let direction =
            [Direction::Both, Direction::Both, Direction::In, Direction::Out][self.random.below(4) as usize];
        cluster.network.cut(node, &others, direction)?;
        let text = format!("cut off from {} ({direction:?})", names(&others));
        Ok(self.active(cluster, (Kind::Cut, node), length, &text, Undo::EndCut))
    }

    fn link(&mut self, cluster: &mut Cluster, node: usize) -> Result<Active> {
        let length = self.length();
        let others = self.some_peers(cluster, node);
        let quality = (self.random.below(100), self.random.below(50), self.random.below(80));
        cluster.network.shape(node, &others, quality)?;
        let (delay, jitter, loss) = quality;
        let to = names(&others);
        let text =
            format!("packets to {to} delayed by {delay} to {} ms, {loss} in 1000 lost", delay + jitter);
        Ok(self.active(cluster, (Kind::Link, node), length, &text, Undo::Unshape(others)))
    }

    /// Randomly picks either all other nodes or just one of them.
    fn some_peers(&mut self, cluster: &Cluster, node: usize) -> Vec<LinkEnd> {
        let mut others: Vec<LinkEnd> = (1..=cluster.nodes.len()).filter(|other| *other != node).collect();
        if self.random.one_in(3) {
            let one = others[self.random.below(others.len() as u64) as usize];
            others = vec![one];
        }
        others
    }

    fn fill(&mut self, cluster: &mut Cluster, node: usize) -> Result<Active> {
        let length = self.millis(1000, 5000);
        // the disk is filled completely, or has free space left for some small writes
        let left = if self.random.one_in(2) { 0 } else { self.random.below(65_536) };
        cluster.disk.fill(left)?;
        Ok(self.active(cluster, (Kind::Disk, node), length, "disk full", Undo::FreeDisk))
    }

    fn jump(&mut self, cluster: &mut Cluster, node: usize) -> Result<Active> {
        let length = self.length();
        let most = [500, 10_000, 3_600_000][self.random.below(3) as usize];
        let mut offset = self.random.below(2 * most + 1) as i64 - most as i64;
        if cluster.store().is_ok() {
            // A marker with a future timestamp holds up local retention, for which a tiered run waits at its end.
            offset = offset.min(60_000);
        }
        cluster.node(node)?.set_clock(offset)?;
        let text = format!("clock off by {offset} ms");
        Ok(self.active(cluster, (Kind::Clock, node), length, &text, Undo::SetClock))
    }

    /// Reassigns a partition. Returns `None` if the cluster cannot accept a reassignment at the moment.
    fn reassign(&mut self, cluster: &mut Cluster) -> Result<Option<Active>> {
        let nodes = cluster.nodes.len();
        let there = Move::draw(&mut self.random, nodes);
        let length = self.length();
        if !there.ask(cluster)? {
            return Ok(None);
        }
        let text = there.text();
        let end = Undo::MoveBack(there.back(&mut self.random, nodes));
        Ok(Some(self.active(cluster, (Kind::Move, 0), length, &text, end)))
    }

    fn interrupt_store(&mut self, cluster: &mut Cluster, kind: Kind) -> Result<Active> {
        let length = self.length();
        tiering::begin_store_fault(cluster.store()?, kind)?;
        Ok(self.active(cluster, (kind, 0), length, "the store is away", Undo::RestoreStore))
    }

    /// Other faults may begin while the node catches up, but no hard ones.
    fn replace(&mut self, cluster: &mut Cluster, node: usize) -> Result<Active> {
        let length = self.length();
        // Until all replicas are in sync, this disk may have the only copy of a record.
        cluster.heal()?;
        cluster.node(node)?.replace_disk()?;
        cluster.start(node)?;
        Ok(self.active(
            cluster,
            (Kind::Replace, node),
            length,
            "empty disk, left alone",
            Undo::WaitUntilInSync,
        ))
    }

    fn saturate(&mut self, cluster: &mut Cluster, node: usize) -> Result<Active> {
        let length = self.length();
        let saturation = Saturation::start(&cluster.node(node)?.folder)?;
        Ok(self.active(
            cluster,
            (Kind::Saturate, node),
            length,
            "disk saturated",
            Undo::StopWriters(saturation),
        ))
    }
}

fn names(ends: &[LinkEnd]) -> String {
    let name = |end: &LinkEnd| if *end == 0 { "clients".to_owned() } else { end.to_string() };
    ends.iter().map(name).collect::<Vec<_>>().join(", ")
}

fn end(over: Active, cluster: &mut Cluster) -> Result<()> {
    let node = over.node;
    match over.end {
        Undo::Start => cluster.start(node)?,
        Undo::Continue => cluster.node(node)?.signal(Signal::CONT)?,
        Undo::EndHang(hang) => drop(hang),
        Undo::EndCut => cluster.network.end_cut(node)?,
        Undo::Unshape(others) => cluster.network.unshape(node, &others)?,
        Undo::SetClock => cluster.node(node)?.set_clock(0)?,
        Undo::StopWriters(saturation) => saturation.stop(),
        // only free the space: the node must carry on without a restart
        Undo::FreeDisk => cluster.disk.free()?,
        Undo::MoveBack(back) => back.insist(cluster)?,
        Undo::RestoreStore => tiering::end_store_fault(cluster.store()?, over.kind)?,
        Undo::WaitUntilInSync => drop(cluster.heal()?),
        Undo::Nothing => {}
    }
    cluster.timeline.end(over.at);
    Ok(())
}

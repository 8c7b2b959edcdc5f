//! `cargo xtask chaos torture`: kills a broker again and again, sends it random frames, or fills its disk, and checks that
//! its clients lose nothing.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use clap::{Args, ValueEnum};

use crate::support::install;
use crate::support::process::Process;
use crate::support::shell::root;
use crate::support::subject::{self, Kind, Settings};

/// The ways to stress the broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Stress {
    /// Kill the broker with kill -9 about every second, while an idempotent producer and a group run
    Kill,
    /// Send a million random frames, and open a thousand slow and half-closed connections
    Frames,
    /// Fill the broker's disk
    Disk,
}

#[derive(Args)]
pub struct Torture {
    /// The broker to test
    #[arg(long, value_enum, default_value = "barnabas")]
    subject: Kind,
    /// Only run these tests
    #[arg(long, value_enum, value_delimiter = ',')]
    only: Vec<Stress>,
    /// Length of the test that kills the broker, in seconds
    #[arg(long, default_value_t = 120)]
    seconds: u64,
    /// Longest time between a start and the next kill, in milliseconds; the shortest is half of it
    #[arg(long, default_value_t = 1500)]
    between: u64,
    /// Number of random frames
    #[arg(long, default_value_t = 1_000_000)]
    frames: u64,
    /// Size of the disk that is filled, in MiB
    #[arg(long, default_value_t = 192)]
    disk: u64,
    /// Number of shards of Barnabas
    #[arg(long, default_value_t = 1)]
    shards: usize,
}

impl Torture {
    pub fn run(&self) -> Result<()> {
        let client = install::go("bench/load", "torture")?;
        subject::build(self.subject)?;
        let mut failures = 0;
        for stress in [Stress::Kill, Stress::Frames, Stress::Disk] {
            if !self.only.is_empty() && !self.only.contains(&stress) {
                continue;
            }
            println!("==> {stress:?}");
            let outcome = match stress {
                Stress::Kill => self.kill(&client),
                Stress::Frames => self.frames(&client),
                Stress::Disk => self.disk(&client),
            };
            match outcome {
                Ok(detail) => println!("    passed: {detail}"),
                Err(error) => {
                    failures += 1;
                    println!("    FAILED: {error:#}");
                }
            }
        }
        if failures > 0 {
            bail!("{failures} torture tests failed");
        }
        Ok(())
    }

    fn settings(&self, name: &str) -> Result<Settings> {
        let folder = root().join("target/torture").join(self.subject.name()).join(name);
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        let mut settings =
            Settings::new(self.subject, folder)?.property("group.initial.rebalance.delay.ms", 0);
        if self.subject == Kind::Barnabas {
            settings = settings.property("barnabas.shards", self.shards);
        }
        Ok(settings)
    }

    fn kill(&self, client: &PathBuf) -> Result<String> {
        let settings = self.settings("kill")?;
        let mut subject = settings.start()?;
        let mut judge = Judge::start(client, "kill", &settings, &[])?;
        let end = Instant::now() + Duration::from_secs(self.seconds);
        let (mut kills, mut random) = (0u64, 0x2545_f491_4f6c_dd1du64);
        while Instant::now() < end {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            let wait = self.between / 2 + (random >> 33) % (self.between / 2).max(1);
            thread::sleep(Duration::from_millis(wait));
            subject.process.kill();
            kills += 1;
            subject = settings.start().with_context(|| format!("after {kills} kills"))?;
            judge.still_there()?;
        }
        let detail = judge.verdict(Duration::from_secs(420))?;
        subject.stop()?;
        Ok(format!("{kills} kills; {detail}"))
    }

    fn frames(&self, client: &PathBuf) -> Result<String> {
        // slow connections must not take more memory than the limits of the broker allow
        let settings = self.settings("frames")?;
        let subject = settings.start()?;
        // Do a warm-up run first, so that memory that the broker allocates on first use is not counted as growth.
        Judge::start(client, "frames", &settings, &["--frames=20000"])?.verdict(Duration::from_secs(300))?;
        let before = subject.resident_kib()?;
        let mut judge = Judge::start(client, "frames", &settings, &[&format!("--frames={}", self.frames)])?;
        let detail = judge.verdict(Duration::from_secs(3600))?;
        let after = subject.resident_kib()?;
        subject.stop()?;
        if after > before + before / 2 + (16 << 10) {
            bail!("{detail}; resident memory grew from {before} to {after} KiB");
        }
        Ok(format!("{detail}; resident memory was {before} KiB before and {after} KiB after"))
    }

    fn disk(&self, client: &PathBuf) -> Result<String> {
        let mut settings = self.settings("disk")?.property("log.segment.bytes", 16 << 20);
        let disk = Disk::mount(settings.folder.join("full"), self.disk)?;
        settings.folder = disk.folder.clone();
        let ballast = disk.folder.join("ballast");
        fs::write(&ballast, vec![7; usize::try_from(self.disk << 19)?])?;
        let subject = settings.start()?;
        let option = format!("--ballast={}", ballast.display());
        let detail =
            Judge::start(client, "disk", &settings, &[&option])?.verdict(Duration::from_secs(300))?;
        subject.stop()?;
        Ok(detail)
    }
}

/// The client that stresses the broker and checks its answers.
struct Judge {
    process: Process,
    lines: std::sync::mpsc::Receiver<String>,
}

impl Judge {
    fn start(client: &PathBuf, what: &str, settings: &Settings, options: &[&str]) -> Result<Judge> {
        let mut command = Command::new(client);
        command.arg(what).args(["--bootstrap", &settings.bootstrap()]).args(options);
        let mut process = Process::spawn(what, command.stdin(Stdio::piped()).stdout(Stdio::piped()))?;
        let lines = process.lines()?;
        Ok(Judge { process, lines })
    }

    fn still_there(&mut self) -> Result<()> {
        match self.process.has_ended()? {
            None => Ok(()),
            Some(_) => bail!("the client ended: {}", self.lines.try_iter().collect::<Vec<_>>().join(" ")),
        }
    }

    /// Closes the client's standard input, and returns the result that the client then prints.
    fn verdict(&mut self, limit: Duration) -> Result<String> {
        drop(self.process.take_stdin());
        let line = self.lines.recv_timeout(limit).context("the client printed no result")?;
        match line.split_once('\t') {
            Some(("OK", detail)) => Ok(detail.to_owned()),
            _ => bail!("{line}"),
        }
    }
}

/// A small file system in memory. It is unmounted when this value is dropped.
struct Disk {
    folder: PathBuf,
}

impl Disk {
    fn mount(folder: PathBuf, mib: u64) -> Result<Disk> {
        fs::create_dir_all(&folder)?;
        let size = format!("size={mib}m");
        install::quietly(Command::new("mount").args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(&folder))
            .context("a full disk needs the right to mount a tmpfs")?;
        Ok(Disk { folder })
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // a lazy unmount works even if a broker that was just killed still has a file open
        let _ = Command::new("umount").arg("-l").arg(&self.folder).status();
    }
}

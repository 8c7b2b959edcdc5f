//! `cargo xtask interop mirror`: Java's MirrorMaker and ours take turns between two clusters, as
//! `compat/mirror/src/MirrorInterop.java` describes. It also records the fixture of crate `connect-mirror`.

use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};

use crate::support::install;
use crate::support::shell::root;
use crate::support::subject::{self, JAVA_SMALL, Kind, Settings};

pub fn run() -> Result<()> {
    subject::build(Kind::Barnabas)?;
    let class_path = install::java("mirror", &[])?;
    let java = |class: &str| {
        let mut command = Command::new("java");
        command.args(JAVA_SMALL).args(["-Dfile.encoding=UTF-8", "-cp", &class_path, class]);
        command
    };
    let testdata = root().join("crates/connect/connectors/mirror/testdata");
    let facts =
        java("org.apache.kafka.connect.mirror.MirrorFacts").arg(testdata.join("mm2.properties")).output()?;
    ensure!(facts.status.success(), "{}", String::from_utf8_lossy(&facts.stderr));
    fs::write(testdata.join("java.jsonl"), facts.stdout)?;

    for (source, exactly_once) in [(Kind::Barnabas, "enabled"), (Kind::Kafka, "disabled")] {
        println!("from {} to Barnabas, with exactly once {exactly_once}", source.name());
        let folder = root().join("target/interop-mirror");
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        let (a, b) =
            (Settings::new(source, folder.join("a"))?, Settings::new(Kind::Barnabas, folder.join("b"))?);
        let _brokers = (a.start()?, b.start()?);
        let mut test = java("MirrorInterop");
        test.args([a.bootstrap(), b.bootstrap()]).arg(&folder).arg(exactly_once);
        let status = test.arg(subject::binary()?).arg("connect-mirror-maker").status()?;
        ensure!(status.success(), "the log of our MirrorMaker is {}", folder.join("mirror.log").display());
    }
    Ok(())
}

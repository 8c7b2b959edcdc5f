//! The container image, made without a container engine. Its archive is an OCI layout that also has the manifest of
//! `docker save`. The image has no base image, and has the paths and the user of Apache Kafka's.

use std::collections::BTreeSet;
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use serde_json::{Value, json};

use super::{Build, VERSION, files};
use crate::support::install::quietly;

const USER: u32 = 1000;
/// The user may write to these folders. So may root's group, in which OpenShift runs containers.
const WRITABLE: [&str; 5] = ["etc/kafka", "home/appuser", "mnt/shared/config", "opt/kafka", "var/lib/kafka"];
const VOLUMES: [&str; 3] = ["etc/kafka/secrets", "mnt/shared/config", "var/lib/kafka/data"];
/// Programs that Testcontainers and health checks run in Kafka's image, with their Debian packages.
pub const PROGRAMS: [(&str, &str); 3] =
    [("bash", "bash"), ("busybox", "busybox"), ("nc.openbsd", "netcat-openbsd")];
/// The folder of the public certificate authorities that Debian ships. The bundle in `/etc` is not used, because it
/// also has the private authorities of this machine.
const AUTHORITIES: &str = "/usr/share/ca-certificates/mozilla";
/// The program that comes with that folder, and its Debian package.
pub const AUTHORITIES_PACKAGE: (&str, &str) = ("update-ca-certificates", "ca-certificates");

pub fn make(build: &Build) -> Result<()> {
    let root = build.work.join("image-root");
    files::copy(files::source("image"), &root)?;
    for folder in ["dev", "proc", "root", "sys", "tmp", "usr/sbin"].iter().chain(&WRITABLE).chain(&VOLUMES) {
        fs::create_dir_all(root.join(folder))?;
    }
    fs::set_permissions(root.join("tmp"), Permissions::from_mode(0o1777))?;
    for name in ["bin", "config", "share/barnabas", "share/doc/barnabas/copyright"] {
        files::copy(build.tree().join(name), root.join("opt/kafka").join(name))?;
    }
    add_programs(&root, &build.binary)?;
    add_authorities(&root)?;
    let layer = build.work.join("layer.tar");
    let excluded = WRITABLE.map(|folder| format!("--exclude={folder}"));
    quietly(files::tar(&layer, &root, 0).arg("--create").args(excluded).args(files::names(&root)?))?;
    quietly(files::tar(&layer, &root, USER).args(["--append", "--mode=g+w"]).args(WRITABLE))?;
    write_archive(build, &layer)
}

/// Copies the shell and its tools from this machine, with their libraries and licences.
fn add_programs(root: &Path, barnabas: &Path) -> Result<()> {
    let mut paths: BTreeSet<PathBuf> = files::libraries(barnabas)?.into_iter().collect();
    for (program, _) in PROGRAMS {
        let path = Path::new("/bin").join(program);
        paths.extend(files::libraries(&path)?);
        paths.insert(path);
    }
    let licences = record_packages(root, &paths)?;
    for path in paths.iter().chain(&licences) {
        files::copy(path, root.join(path.strip_prefix("/")?))?;
    }
    symlink("../bin", root.join("usr/bin"))?;
    // The `nc` of Debian's BusyBox lacks `-z`, and BusyBox's shell would prefer that `nc` to any other.
    symlink("nc.openbsd", root.join("bin/nc"))?;
    symlink("bash", root.join("bin/sh"))?;
    for name in quietly(Command::new("/bin/busybox").arg("--list"))?.lines() {
        let path = root.join("bin").join(name);
        if !path.exists() {
            symlink("busybox", path)?;
        }
    }
    Ok(())
}

/// Writes the system's trust store, with which a node checks an identity provider's certificate.
fn add_authorities(root: &Path) -> Result<()> {
    let folder = Path::new(AUTHORITIES);
    let certificates = files::names(folder)?.into_iter().map(|name| fs::read_to_string(folder.join(name)));
    let bundle = certificates.collect::<Result<Vec<_>, _>>()?.join("\n");
    files::write(&root.join("etc/ssl/certs/ca-certificates.crt"), &bundle)?;
    for licence in record_packages(root, &BTreeSet::from([folder.to_owned()]))? {
        files::copy(&licence, root.join(licence.strip_prefix("/")?))?;
    }
    Ok(())
}

/// Records the Debian packages of the files as distroless images do, so that users find their versions and sources.
/// Returns the paths of their licences.
fn record_packages(root: &Path, paths: &BTreeSet<PathBuf>) -> Result<Vec<PathBuf>> {
    // A package may list its file with or without /usr.
    let patterns = paths.iter().map(|path| format!("*{}", path.display()));
    let owners = quietly(Command::new("dpkg-query").arg("--search").args(patterns))?;
    let names = owners.lines().filter_map(|line| line.split(':').next());
    let mut licences = vec![PathBuf::from("/usr/share/common-licenses")];
    // A line about a diverted file starts with several words, and not with a package.
    for name in names.filter(|name| !name.contains(' ')).collect::<BTreeSet<_>>() {
        let status = |architecture| {
            quietly(Command::new("dpkg-query").args(["--status", &format!("{name}:{architecture}")]))
        };
        let status = status("amd64").or_else(|_| status("all"))?;
        files::write(&root.join("var/lib/dpkg/status.d").join(name), &status)?;
        licences.push(format!("/usr/share/doc/{name}/copyright").into());
    }
    Ok(licences)
}

fn configuration(layer_sha256: &str) -> Value {
    json!({
        "architecture": "amd64",
        "os": "linux",
        "config": {
            "User": format!("{USER}:{USER}"),
            "Env": ["PATH=/opt/kafka/bin:/usr/local/bin:/usr/bin:/bin"],
            "Cmd": ["/etc/kafka/docker/run"],
            "WorkingDir": "/",
            "ExposedPorts": { "9092/tcp": {} },
            "Volumes": VOLUMES.iter().map(|path| (format!("/{path}"), json!({}))).collect::<Value>(),
            "Labels": { "org.opencontainers.image.title": "Barnabas", "org.opencontainers.image.version": VERSION },
        },
        "rootfs": { "type": "layers", "diff_ids": [format!("sha256:{layer_sha256}")] },
    })
}

fn write_archive(build: &Build, layer: &Path) -> Result<()> {
    let layout = build.work.join("image");
    let config = Blob::from_json(&layout, &configuration(&files::sha256(layer)?), "config.v1+json")?;
    quietly(Command::new(build.gzip()).args(["-n", &format!("-{}", build.gzip_level)]).arg(layer))?;
    let layer = Blob::from_file(&layout, &layer.with_extension("tar.gz"), "layer.v1.tar+gzip")?;
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": config.descriptor,
        "layers": [layer.descriptor],
    });
    let mut manifest = Blob::from_json(&layout, &manifest, "manifest.v1+json")?.descriptor;
    // With `localhost/`, every engine takes the name as it is, and none looks for it in a public registry.
    let name = format!("localhost/barnabas:{VERSION}");
    manifest["annotations"] =
        json!({ "io.containerd.image.name": name, "org.opencontainers.image.ref.name": VERSION });
    for (file, content) in [
        ("oci-layout", json!({ "imageLayoutVersion": "1.0.0" })),
        ("index.json", json!({ "schemaVersion": 2, "manifests": [manifest] })),
        ("manifest.json", json!([{ "Config": config.path, "RepoTags": [name], "Layers": [layer.path] }])),
    ] {
        fs::write(layout.join(file), content.to_string())?;
    }
    let archive = build.output.join(format!("barnabas-{VERSION}-image.tar"));
    quietly(files::tar(&archive, &layout, 0).arg("--create").args(files::names(&layout)?))?;
    Ok(())
}

/// A file of the layout. It is named after its hash.
struct Blob {
    path: String,
    descriptor: Value,
}

impl Blob {
    /// Moves the file into the layout.
    fn from_file(layout: &Path, file: &Path, kind: &str) -> Result<Blob> {
        let hash = files::sha256(file)?;
        let descriptor = json!({
            "mediaType": format!("application/vnd.oci.image.{kind}"),
            "digest": format!("sha256:{hash}"),
            "size": file.metadata()?.len(),
        });
        let path = format!("blobs/sha256/{hash}");
        fs::create_dir_all(layout.join("blobs/sha256"))?;
        fs::rename(file, layout.join(&path))?;
        Ok(Blob { path, descriptor })
    }

    fn from_json(layout: &Path, content: &Value, kind: &str) -> Result<Blob> {
        let file = layout.join(kind);
        files::write(&file, &content.to_string())?;
        Blob::from_file(layout, &file, kind)
    }
}

//! Writes the files of a secured cluster and formats its nodes. A failure leaves the folder empty.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::Write;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, anyhow, ensure};
use rustix::rand::{GetRandomFlags, getrandom};
use server::configuration::ConfigurationValues;
use server::format::{self, FirstVoters, Wanted};
use tls::{Authority, Validity};

use super::plan::{ADMIN_FILE, AUTHORITY_FILE, AUTHORITY_KEY_FILE, Node, Plan};
use super::properties::{self, ADMIN_USER, MECHANISM, NODE_USER};

const SECRET: u32 = 0o600;
const PUBLIC: u32 = 0o644;
pub const CERTIFICATE_DAYS: u32 = 3650;

/// What all nodes of the cluster share.
struct Cluster {
    id: String,
    authority: Authority,
    admin_password: String,
    node_password: String,
}

pub fn create(plan: &Plan) -> Result<()> {
    let folder = &plan.folder;
    make_folder(folder)?;
    ensure!(
        fs::read_dir(folder).with_context(|| folder.display().to_string())?.next().is_none(),
        "{} is not empty, and nothing is overwritten. Choose another --folder",
        folder.display()
    );
    let id = format::random_id();
    let authority = Authority::of_cluster(&id, None)?;
    // Of two commands that run at once, only one can create this file, so only one goes on and may clean up.
    write(&folder.join(AUTHORITY_KEY_FILE), &authority.key_pem(), SECRET)?;
    let cluster = Cluster { id, authority, admin_password: password()?, node_password: password()? };
    fill(plan, &cluster).inspect_err(|_| remove_entries(folder))
}

fn fill(plan: &Plan, cluster: &Cluster) -> Result<()> {
    let authority_pem = cluster.authority.certificate_pem();
    write(&plan.folder.join(AUTHORITY_FILE), authority_pem, PUBLIC)?;
    write(
        &plan.folder.join(ADMIN_FILE),
        &properties::of_admin(plan, &cluster.admin_password, authority_pem),
        SECRET,
    )?;
    // `barnabas cluster` finds no cluster until the file of node 1 exists, so that one comes last.
    for node in plan.nodes.iter().rev() {
        if !plan.is_on_one_machine {
            make_folder(&node.folder)?;
            write(&node.folder.join(AUTHORITY_FILE), authority_pem, PUBLIC)?;
        }
        // The local names let tools on the node's machine, or behind a forwarded port, make their first connection.
        let mut hosts = vec![node.host.as_str()];
        hosts.extend(["localhost", "127.0.0.1"].into_iter().filter(|local| *local != node.host));
        let issued = cluster.authority.issue(NODE_USER, &hosts, Validity::days(CERTIFICATE_DAYS))?;
        write(&node.folder.join(node.key_store_name()), &issued.key_store_pem(), SECRET)?;
        let text = properties::of_node(plan, node, &cluster.node_password);
        format_node(node, &text, cluster).with_context(|| format!("node {} cannot be formatted", node.id))?;
        write(&node.folder.join(node.properties_name()), &text, SECRET)?;
    }
    Ok(())
}

/// Does what `kafka-storage format --add-scram` does, without showing the passwords on a command line.
fn format_node(node: &Node, properties: &str, cluster: &Cluster) -> Result<()> {
    let data = node.folder.join(node.data_name());
    make_folder(&data)?;
    let mut values = ConfigurationValues::file(Path::new(&node.properties_name()), properties.as_bytes())?;
    values.add_override(&format!("log.dirs={}", data.display()))?;
    let users = [(ADMIN_USER, &cluster.admin_password), (NODE_USER, &cluster.node_password)];
    let wanted = Wanted {
        cluster_id: cluster.id.clone(),
        ignore_formatted: false,
        release: None,
        features: Vec::new(),
        first: FirstVoters::NotGiven,
        scram: users.map(|(user, password)| format!("{MECHANISM}=[name={user},password={password}]")).into(),
    };
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as i64);
    format::format(&values.check()?, &wanted, now_ms).map(drop).map_err(|message| anyhow!(message))
}

/// 160 random bits, in characters that need no quotes in a shell, in properties or in JAAS.
pub fn password() -> Result<String> {
    const CHARACTERS: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";
    let mut bytes = [0u8; 32];
    ensure!(
        getrandom(&mut bytes, GetRandomFlags::empty())? == bytes.len(),
        "the system gives no random numbers"
    );
    Ok(bytes.iter().map(|byte| char::from(CHARACTERS[usize::from(byte % 32)])).collect())
}

fn make_folder(path: &Path) -> Result<()> {
    let created = DirBuilder::new().recursive(true).mode(0o700).create(path);
    created.with_context(|| format!("cannot create the directory {}", path.display()))
}

fn write(path: &Path, text: &str, mode: u32) -> Result<()> {
    let file = OpenOptions::new().write(true).create_new(true).mode(mode).open(path);
    let written = file.and_then(|mut file| file.write_all(text.as_bytes()).and_then(|()| file.sync_all()));
    written.with_context(|| format!("cannot write {}", path.display()))
}

fn remove_entries(folder: &Path) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let _ = fs::remove_file(entry.path()).or_else(|_| fs::remove_dir_all(entry.path()));
    }
}

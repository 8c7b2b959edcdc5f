//! Named files of client properties, with the addresses and the logins of a cluster and its services.

use std::fs;
use std::io::Write;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::OnceLock;

use client::{ClientKind, Properties};
use serde_json::{Value, json};

use crate::options::{CommandLine, Parsed, flag, text};
use crate::output::{say, table};
use crate::services::{CONNECT_URL, REGISTRY_URL};
use crate::{ToolExit, connecting, prompts, secrets};

const VARIABLE: &str = "BARNABAS_PROFILE";
const SERVERS: &str = "bootstrap.servers";
const USER_INFO_KEYS: [&str; 2] = ["schema.registry.basic.auth.user.info", "connect.basic.auth.user.info"];
const MECHANISMS: [(&str, &str); 3] = [
    ("SCRAM-SHA-512", "scram.ScramLoginModule"),
    ("SCRAM-SHA-256", "scram.ScramLoginModule"),
    ("PLAIN", "plain.PlainLoginModule"),
];

/// The value of `--profile`. A process runs only one tool.
static CHOSEN: OnceLock<String> = OnceLock::new();

pub const COMMAND_LINE: CommandLine = CommandLine {
    name: "profiles",
    about: "Manages named settings for clusters.",
    options: &[
        flag("list", "Lists the profiles."),
        flag("show", "Shows a profile."),
        flag("set", "Creates or changes a profile."),
        flag("delete", "Deletes a profile."),
        text("name", "name", "The profile."),
        text("bootstrap-server", "host:port,…", "With --set: the brokers."),
        text("schema-registry-url", "url", "With --set: the schema registry."),
        text("connect-url", "url", "With --set: Kafka Connect."),
        text("user", "name", "With --set: authenticates as this user, over TLS. Asks for the password."),
        text("mechanism", "name", "With --user: SCRAM-SHA-512 (default), SCRAM-SHA-256 or PLAIN."),
        flag(
            "share-login",
            "With --set: the registry and Connect get the user's password, even if external or without TLS.",
        ),
        text("from-file", "file", "With --set: copies these client properties."),
        text("config", "key=value", "With --set: any client property. Without a value, it is removed."),
        flag("json", "Prints JSON."),
    ],
    examples: &[
        "set prod --bootstrap-server kafka-1:9092 --user alice --schema-registry-url https://registry:8081",
        "set test --from-file barnabas-secure/admin.properties",
        "show prod",
    ],
};

/// Applies `--profile`. An unknown name is chosen too, so that no other cluster takes its place.
pub fn choose(name: &str) -> Result<(), String> {
    let _ = CHOSEN.set(name.to_owned());
    check_exists(name).map(drop).map_err(ToolExit::into_message)
}

/// The profile of `--profile`, or else of the variable.
pub fn current() -> Option<String> {
    CHOSEN.get().cloned().or_else(|| std::env::var(VARIABLE).ok().filter(|name| !name.is_empty()))
}

pub fn path(name: &str) -> PathBuf {
    directory().join(format!("{name}.properties"))
}

fn directory() -> PathBuf {
    let absolute = |name: &str| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let configs = absolute("XDG_CONFIG_HOME").or_else(|| Some(absolute("HOME")?.join(".config")));
    configs.unwrap_or_default().join("barnabas/profiles")
}

pub fn names() -> Vec<String> {
    let files = fs::read_dir(directory()).into_iter().flatten().flatten();
    let name = |file: fs::DirEntry| Some(file.file_name().to_str()?.strip_suffix(".properties")?.to_owned());
    let mut names: Vec<String> = files.filter_map(name).collect();
    names.sort_unstable();
    names
}

fn check_exists(name: &str) -> Result<(), ToolExit> {
    if !names().iter().any(|known| known == name) {
        let near_miss = crate::commands::missing::near_miss(name, names().iter().map(String::as_str));
        return Err(ToolExit::error(format!(
            "There is no profile '{name}'. {near_miss}See: barnabas profiles list"
        )));
    }
    Ok(())
}

pub fn read(name: &str) -> Result<Properties, ToolExit> {
    check_exists(name)?;
    read_file(&path(name).to_string_lossy())
}

fn read_file(path: &str) -> Result<Properties, ToolExit> {
    connecting::properties_file(path)
        .map(connecting::with_bootstrap_servers)
        .map_err(connecting::without_java_class)
}

pub fn main(arguments: Vec<String>) -> ExitCode {
    crate::options::main(&COMMAND_LINE, arguments, run)
}

fn run(parsed: &Parsed) -> Result<(), ToolExit> {
    if parsed.has("list") {
        return list(parsed);
    }
    let name = parsed.required("name")?;
    if name.is_empty() || !name.chars().all(|c| c.is_alphanumeric() || "._-".contains(c)) {
        return Err(ToolExit::error("The name of a profile has only letters, digits, '.', '_' and '-'."));
    }
    let failed = |error: std::io::Error| ToolExit::error(format!("{}: {error}", path(name).display()));
    if parsed.has("show") {
        show(parsed, read(name)?);
    } else if parsed.has("delete") {
        check_exists(name)?;
        fs::remove_file(path(name)).map_err(failed)?;
        say!("Deleted profile {name}.");
    } else {
        let before = if path(name).exists() { read(name)? } else { Properties::new() };
        write(&path(name), &changed(parsed, before)?).map_err(failed)?;
        say!("Saved profile {name}. Use it with --profile {name}, or: export {VARIABLE}={name}");
    }
    Ok(())
}

fn list(parsed: &Parsed) -> Result<(), ToolExit> {
    let mut rows = Vec::new();
    for name in names() {
        let is_current = current().as_ref() == Some(&name);
        rows.push(
            json!({ "name": name, "bootstrap_servers": read(&name)?.get(SERVERS), "current": is_current }),
        );
    }
    table(&["name", "bootstrap_servers", "current"], rows, parsed.has("json"));
    Ok(())
}

fn show(parsed: &Parsed, mut properties: Properties) {
    for (key, value) in &mut properties {
        if secrets::may_be_secret(key, value) {
            "[hidden]".clone_into(value);
        }
    }
    match parsed.has("json") {
        true => say!("{:#}", properties.into_iter().collect::<Value>()),
        false => properties.iter().for_each(|(key, value)| say!("{key}={value}")),
    }
}

fn changed(parsed: &Parsed, mut properties: Properties) -> Result<Properties, ToolExit> {
    if let Some(path) = parsed.value("from-file")? {
        properties.extend(read_file(path)?);
    }
    for (option, key) in
        [("bootstrap-server", SERVERS), ("schema-registry-url", REGISTRY_URL), ("connect-url", CONNECT_URL)]
    {
        properties.extend(parsed.value(option)?.map(|value| (key.to_owned(), value.to_owned())));
    }
    let plain = |stop: ToolExit| ToolExit::Error(stop.into_message());
    for (key, value) in connecting::key_values(&parsed.values("config"), false).map_err(plain)? {
        match value.is_empty() {
            true => properties.remove(&key),
            false => properties.insert(key, value),
        };
    }
    let servers =
        properties.get(SERVERS).ok_or_else(|| ToolExit::error("A profile needs --bootstrap-server."))?;
    connecting::check_servers(servers).map_err(plain)?;
    for key in [REGISTRY_URL, CONNECT_URL] {
        if properties.get(key).is_some_and(|url| !url.contains("://") && !url.contains("${")) {
            return Err(ToolExit::error(format!("{key} must begin with http:// or https://.")));
        }
    }
    if let Some(user) = parsed.value("user")? {
        add_login(parsed, user, &mut properties)?;
    }
    if parsed.has("share-login") {
        let login = own_user_info(&properties);
        // The services do not get the values of config providers.
        let login = login.filter(|login| parsed.has("user") || !login.contains("${"));
        let login =
            login.ok_or_else(|| ToolExit::error("The profile has no password to share. Add --user."))?;
        properties.insert("schema.registry.basic.auth.credentials.source".to_owned(), "USER_INFO".to_owned());
        properties.extend(USER_INFO_KEYS.map(|key| (key.to_owned(), login.clone())));
    }
    // The profile is used from other directories too.
    let is_path = |key: &str| key.ends_with(".location") || key == "sasl.kerberos.keytab";
    for (_, file) in
        properties.iter_mut().filter(|(key, file)| is_path(key) && !file.contains("${") && *file != "probe")
    {
        *file = std::path::absolute(&*file).map_or_else(|_| file.clone(), |path| path.display().to_string());
    }
    let kinds = [ClientKind::Admin, ClientKind::Producer, ClientKind::Consumer];
    connecting::check_for(&kinds, &connecting::of_brokers(properties.clone()))?;
    Ok(properties)
}

/// `user:password` of the login at the brokers, under the names of either client.
fn own_user_info(properties: &Properties) -> Option<String> {
    let translated = client::translate_properties(properties).into_owned();
    sasl::user_info(&client::with_jaas_line(translated).ok()?).ok()
}

fn add_login(parsed: &Parsed, user: &str, properties: &mut Properties) -> Result<(), ToolExit> {
    let known = properties.get("sasl.mechanism").or(properties.get("sasl.mechanisms")).map(String::as_str);
    let wanted = parsed.value("mechanism")?.or(known).unwrap_or(MECHANISMS[0].0);
    let Some((mechanism, module)) = MECHANISMS.iter().find(|(name, _)| name.eq_ignore_ascii_case(wanted))
    else {
        return Err(ToolExit::error("--mechanism must be SCRAM-SHA-512, SCRAM-SHA-256 or PLAIN."));
    };
    let is_without_sasl = |config: &&str| {
        config.strip_prefix("security.protocol=").is_some_and(|name| !name.starts_with("SASL_"))
    };
    if parsed.values("config").iter().any(is_without_sasl) {
        return Err(ToolExit::error("--user needs security.protocol=SASL_SSL or SASL_PLAINTEXT."));
    }
    let password = prompts::new_password(user)?;
    let escaped = |text: &str| text.replace('\\', r"\\").replace('"', "\\\"").replace('\r', r"\r");
    let options = format!("username=\"{}\" password=\"{}\"", escaped(user), escaped(&password));
    let mut login = vec![
        ("sasl.mechanism", (*mechanism).to_owned()),
        ("sasl.jaas.config", format!("org.apache.kafka.common.security.{module} required {options};")),
    ];
    if properties
        .get("security.protocol")
        .is_none_or(|protocol| !protocol.to_uppercase().starts_with("SASL_"))
    {
        login.push(("security.protocol", "SASL_SSL".to_owned()));
    }
    let user_info = format!("{user}:{password}");
    let earlier = own_user_info(properties).filter(|login| login.starts_with(&format!("{user}:")));
    for key in USER_INFO_KEYS {
        let Some(known) = properties.get(key) else { continue };
        if Some(known) == earlier.as_ref() {
            // A shared password stays shared when it changes.
            login.push((key, user_info.clone()));
        } else if *known != user_info && !parsed.has("share-login") {
            eprintln!("WARN {key} keeps its earlier credentials. To replace them, add --share-login.");
        }
    }
    properties
        .retain(|key, _| !["sasl.mechanisms", "sasl.username", "sasl.password"].contains(&key.as_str()));
    properties.extend(login.into_iter().map(|(key, value)| (key.to_owned(), value)));
    Ok(())
}

/// Only the user can read the file, and a crash leaves the old one.
fn write(path: &Path, properties: &Properties) -> std::io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(directory())?;
    let text = text::properties::write(properties.iter().map(|(key, value)| (key.as_str(), value.as_str())));
    let new = path.with_extension(format!("{}.new", std::process::id()));
    let mut file = fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(&new)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    fs::rename(new, path)
}

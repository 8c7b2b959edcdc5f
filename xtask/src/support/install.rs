//! Installs the non-Rust programs and packages that the tests need into `$BARNABAS_CACHE` (`~/.cache/barnabas`), using
//! each language's own package manager. Packages are reinstalled only when the file that lists their versions changes.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::support::shell::root;
use crate::support::{tail, toolchain};

/// The folder for installed clients, jars and virtual environments.
pub fn cache() -> Result<PathBuf> {
    let folder = match std::env::var_os("BARNABAS_CACHE") {
        Some(folder) => std::path::absolute(folder)?,
        None => PathBuf::from(std::env::var_os("HOME").context("HOME is not set")?).join(".cache/barnabas"),
    };
    fs::create_dir_all(&folder)?;
    Ok(folder)
}

/// A command for a package manager. If `BARNABAS_CACHE` is set, the package manager keeps its downloads there too.
pub fn package_manager(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    if std::env::var_os("BARNABAS_CACHE").is_some()
        && let Ok(cache) = cache()
    {
        let downloads = cache.join("downloads");
        let options = |name: &str, more: &str| format!("{} {more}", std::env::var(name).unwrap_or_default());
        let repository = format!("-Dmaven.repo.local={}", downloads.join("maven").display());
        command.env("MAVEN_OPTS", options("MAVEN_OPTS", &repository));
        command.env("PIP_CACHE_DIR", downloads.join("pip"));
        command.env("npm_config_cache", downloads.join("npm"));
        command.env("CONDA_PKGS_DIRS", downloads.join("conda"));
        command.env("GOMODCACHE", downloads.join("go")).env("GOCACHE", downloads.join("go-build"));
        // Go otherwise makes its modules read-only, and `rm -r` cannot delete the cache.
        command.env("GOFLAGS", options("GOFLAGS", "-modcacherw"));
    }
    command
}

/// Runs `install` unless `folder` is up to date. It is up to date if `list`, the file with the package versions, has
/// not changed since the last installation.
fn once(folder: &Path, list: &Path, install: impl FnOnce() -> Result<()>) -> Result<()> {
    let wanted = fs::read_to_string(list).with_context(|| list.display().to_string())?;
    let stamp = folder.join(".installed");
    // Stages of CI run at the same time, and some need the same packages.
    let _lock = lock(folder)?;
    if fs::read_to_string(&stamp).is_ok_and(|installed| installed == wanted) {
        return Ok(());
    }
    println!("==> installing the packages in {}", list.display());
    fs::create_dir_all(folder)?;
    install()?;
    fs::write(stamp, wanted)?;
    Ok(())
}

/// Waits until no other process installs into `folder`. The lock is on its parent, because installers delete the folder.
fn lock(folder: &Path) -> Result<File> {
    let parent = folder.parent().context("no parent directory")?;
    fs::create_dir_all(parent)?;
    let directory = File::open(parent)?;
    directory.lock().with_context(|| format!("{} could not be locked", parent.display()))?;
    Ok(directory)
}

/// Runs a command and returns its standard output. If the command fails, the error includes the last part of its
/// output.
pub fn quietly(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("{command:?}"))?;
    if !output.status.success() {
        let text =
            String::from_utf8_lossy(&output.stderr).into_owned() + &String::from_utf8_lossy(&output.stdout);
        bail!("{command:?}: {}\n{}", output.status, tail::of_text(&text));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Downloads the jars of `compat/<name>/pom.xml`. Returns their folder.
fn jars(name: &str) -> Result<PathBuf> {
    let pom = root().join("compat").join(name).join("pom.xml");
    let folder = cache()?.join("compat").join(name);
    let libraries = folder.join("libs");
    once(&folder, &pom, || {
        if libraries.exists() {
            fs::remove_dir_all(&libraries)?;
        }
        quietly(
            package_manager("mvn")
                .args(["-q", "-B", "dependency:copy-dependencies", "-DincludeScope=runtime"])
                .arg(format!("-DoutputDirectory={}", libraries.display()))
                .arg("-f")
                .arg(&pom),
        )?;
        Ok(())
    })?;
    Ok(libraries)
}

/// The class path of Apache Kafka's broker, tools and client.
pub fn kafka_class_path() -> Result<String> {
    Ok(format!("{}/*", jars("java")?.display()))
}

/// Compiles `compat/<name>/src/*.java`, if there are any, and the `shared` sources in `compat`. Returns the class path to run them.
pub fn java(name: &str, shared: &[&str]) -> Result<String> {
    let libraries = jars(name)?;
    let own = root().join("compat").join(name).join("src");
    let mut sources = if own.exists() { files(&own, "java")? } else { Vec::new() };
    sources.extend(shared.iter().map(|path| root().join("compat").join(path)));
    if sources.is_empty() {
        return Ok(format!("{}/*", libraries.display()));
    }
    let classes = cache()?.join("compat").join(name).join("classes");
    fs::create_dir_all(&classes)?;
    quietly(
        Command::new("javac")
            .arg("-d")
            .arg(&classes)
            .arg("-cp")
            .arg(format!("{}/*", libraries.display()))
            .args(sources),
    )?;
    Ok(format!("{}:{}/*", classes.display(), libraries.display()))
}

/// Unpacks the Keycloak of `compat/keycloak/pom.xml`, and builds it for a database in memory. Returns its directory.
pub fn keycloak() -> Result<PathBuf> {
    debian("unzip")?;
    let archives = files(&jars("keycloak")?, "zip")?;
    let archive = archives.first().context("Maven has not downloaded Keycloak")?;
    let directory = cache()?.join("keycloak");
    let name = archive.file_stem().unwrap_or_default().to_string_lossy().replace("-quarkus-dist", "");
    let home = directory.join(name);
    once(&directory, &root().join("compat/keycloak/pom.xml"), || {
        quietly(Command::new("unzip").args(["-q", "-o"]).arg(archive).current_dir(&directory))?;
        quietly(Command::new(home.join("bin/kc.sh")).args(["build", "--db", "dev-mem"])).map(drop)
    })?;
    Ok(home)
}

/// Creates a virtual environment with `compat/python/requirements.txt`. Returns its interpreter.
pub fn python() -> Result<PathBuf> {
    python_in("compat/python")
}

/// Like `python`, with the `requirements.txt` of another folder.
pub fn python_in(source: &str) -> Result<PathBuf> {
    let list = root().join(source).join("requirements.txt");
    let python = interpreter(&root().join(source))?;
    // Each release of Python has its own environment.
    let folder = cache()?.join(source).join(python.file_name().context("no file name")?);
    let interpreter = folder.join("bin/python");
    once(&folder, &list, || {
        quietly(Command::new(python).args(["-m", "venv", "--clear"]).arg(&folder))?;
        quietly(package_manager(&interpreter).args(["-m", "pip", "install", "-q", "-r"]).arg(&list))?;
        Ok(())
    })?;
    Ok(interpreter)
}

/// The Python that the nearest `.python-version` names for `directory`. If the PATH lacks it, it comes from conda-forge.
pub fn interpreter(directory: &Path) -> Result<PathBuf> {
    let release = directory
        .ancestors()
        .find_map(|parent| fs::read_to_string(parent.join(".python-version")).ok())
        .context("no .python-version")?;
    let program = format!("python{}", release.trim());
    // Debian's Python can lack the module with which `venv` installs pip.
    if quietly(Command::new(&program).args(["-c", "import ensurepip"])).is_ok() {
        return Ok(program.into());
    }
    Ok(conda_system("python", release.trim())?.join("bin").join(program))
}

/// Installs the clients of `compat/javascript/package.json`. Copies the programs to the same folder,
/// because a program looks for its modules there. Returns that folder.
pub fn javascript() -> Result<PathBuf> {
    javascript_in("compat/javascript")
}

/// Like `javascript`, with the `package.json` and the programs of another folder.
pub fn javascript_in(source: &str) -> Result<PathBuf> {
    let (source, folder) = (root().join(source), cache()?.join(source));
    let list = source.join("package.json");
    once(&folder, &list, || {
        fs::copy(&list, folder.join("package.json"))?;
        quietly(package_manager("npm").args(["install", "--no-audit", "--no-fund"]).current_dir(&folder))?;
        Ok(())
    })?;
    for extension in ["js", "mjs"] {
        for file in files(&source, extension)? {
            fs::copy(&file, folder.join(file.file_name().context("no file name")?))?;
        }
    }
    Ok(folder)
}

/// Installs Chromium, and the packages that build and test the console's pages. Returns the folder of the pages.
pub fn console_pages() -> Result<PathBuf> {
    toolchain::NODE.require()?;
    debian("chromium")?;
    let pages = root().join("crates/services/console/pages");
    once(&pages.join("node_modules"), &pages.join("package-lock.json"), || {
        quietly(package_manager("npm").arg("ci").current_dir(&pages)).map(drop)
    })?;
    Ok(pages)
}

/// Builds a program of the Go module in `module`. Returns its path.
pub fn go(module: &str, program: &str) -> Result<PathBuf> {
    let folder = cache()?.join(module.replace('/', "-")).join("bin");
    fs::create_dir_all(&folder)?;
    let target = folder.join(program);
    quietly(
        package_manager("go")
            .args(["build", "-o"])
            .arg(&target)
            .arg(format!("./{program}"))
            .current_dir(root().join(module)),
    )?;
    Ok(target)
}

/// Builds a Rust program that is not in the workspace, in release mode. Returns its path.
pub fn rust(folder: &str, program: &str) -> Result<PathBuf> {
    let target = cache()?.join(folder.replace('/', "-"));
    quietly(
        Command::new("cargo")
            .args(["build", "--release", "--quiet", "--manifest-path"])
            .arg(root().join(folder).join("Cargo.toml"))
            .arg("--target-dir")
            .arg(&target),
    )?;
    Ok(target.join("release").join(program))
}

/// If the program is not installed yet, installs the Debian package of the same name.
pub fn debian(program: &str) -> Result<()> {
    package(program, program)
}

/// Installs the Debian package that contains the program, unless the program exists.
pub fn package(program: &str, package: &str) -> Result<()> {
    packages(&[(program, package)])
}

/// Takes pairs of a program and its Debian package, and installs the packages of the missing programs.
pub fn packages(pairs: &[(&str, &str)]) -> Result<()> {
    let missing: Vec<&str> =
        pairs.iter().filter(|(program, _)| !found(program)).map(|(_, package)| *package).collect();
    if missing.is_empty() {
        return Ok(());
    }
    with_apt(&missing)
}

/// Installs what a build with the feature `gssapi` needs.
pub fn kerberos_headers() -> Result<()> {
    packages(&[("krb5-config", "libkrb5-dev"), ("clang", "clang")])
}

/// Installs Debian packages.
pub fn with_apt(packages: &[&str]) -> Result<()> {
    let install = ["install", "-y", "-q", "--no-install-recommends"];
    // Checks run at the same time, and apt fails instead of waiting for its own lock.
    let _lock = lock(&cache()?.join("apt/packages"))?;
    quietly(Command::new("apt-get").args(["update", "-q"]))
        .and_then(|_| quietly(Command::new("apt-get").args(install).args(packages)))
        .with_context(|| format!("install these packages, or run this as root: {}", packages.join(" ")))?;
    Ok(())
}

/// Returns the path of Helm. Debian has no package of it, so it comes from conda-forge or is built with Go.
pub fn helm() -> Result<PathBuf> {
    if found("helm") {
        return Ok("helm".into());
    }
    let folder = cache()?.join("helm");
    let program = folder.join("bin/helm");
    if program.exists() {
        return Ok(program);
    }
    println!("==> installing Helm");
    if found("micromamba") {
        let create = ["create", "-y", "-c", "conda-forge", "kubernetes-helm=4", "-p"];
        quietly(package_manager("micromamba").args(create).arg(&folder))?;
    } else {
        let install = ["install", "helm.sh/helm/v4/cmd/helm@v4.3.3"];
        quietly(package_manager("go").args(install).env("GOBIN", folder.join("bin")))
            .context("Helm could not be built with Go: put `helm` on the PATH")?;
    }
    Ok(program)
}

/// Returns the folder with the programs of Docker and Kubernetes.
pub fn container_engines() -> Result<PathBuf> {
    let script = root().join("packaging/tests/engine/install.sh");
    let folder = cache()?.join("packaging/engines");
    once(&folder, &script, || quietly(package_manager("bash").args([&script, &folder])).map(drop))?;
    Ok(folder)
}

/// Returns the path of mdBook. It comes from conda-forge if possible, because Cargo needs minutes to build it.
pub fn mdbook() -> Result<PathBuf> {
    const VERSION: &str = "0.5.2";
    let directory = cache()?.join(format!("mdbook-{VERSION}"));
    let program = directory.join("bin/mdbook");
    if program.exists() {
        return Ok(program);
    }
    println!("==> installing mdBook");
    if found("micromamba") {
        let create = ["create", "-y", "-c", "conda-forge", &format!("mdbook={VERSION}"), "-p"];
        quietly(package_manager("micromamba").args(create).arg(&directory))?;
    } else {
        let install = ["install", "--locked", "--debug", &format!("mdbook@{VERSION}"), "--root"];
        quietly(Command::new("cargo").args(install).arg(&directory))?;
    }
    Ok(program)
}

/// Returns the directory of a server, which `install` fills once. `compat/connectors` uses the same directories, locks
/// and stamps.
fn system(name: &str, install: impl FnOnce(&Path) -> Result<String>) -> Result<PathBuf> {
    let systems = cache()?.join("systems");
    let directory = systems.join(name);
    let stamp = systems.join(format!("{name}.installed"));
    fs::create_dir_all(&systems)?;
    let lock = File::create(systems.join(format!("{name}.lock")))?;
    lock.lock()?;
    if !stamp.exists() {
        println!("==> installing {name}");
        if directory.exists() {
            fs::remove_dir_all(&directory)?;
        }
        install(&directory)?;
        fs::write(stamp, "")?;
    }
    Ok(directory)
}

fn conda_system(package: &str, version: &str) -> Result<PathBuf> {
    system(&format!("{package}-{version}"), |directory| {
        let create = ["create", "-y", "-c", "conda-forge", &format!("{package}={version}"), "-p"];
        quietly(package_manager("micromamba").args(create).arg(directory)).with_context(|| {
            format!("{package} comes from conda-forge, which needs `micromamba` on the PATH")
        })
    })
}

/// Returns the path of MinIO.
pub fn minio() -> Result<PathBuf> {
    Ok(conda_system("minio-server", "2025.01.20.14.49.07")?.join("bin/minio"))
}

/// Returns the path of SeaweedFS.
pub fn seaweedfs() -> Result<PathBuf> {
    Ok(conda_system("seaweedfs", "4.18")?.join("bin/weed"))
}

/// Returns the script of the emulator of Azure Blob Storage, for Node.
pub fn azurite() -> Result<PathBuf> {
    const VERSION: &str = "3.38.0";
    let directory = system(&format!("azurite-{VERSION}"), |directory| {
        let install =
            ["install", "--ignore-scripts", "--no-audit", "--no-fund", &format!("azurite@{VERSION}")];
        quietly(package_manager("npm").args(install).arg("--prefix").arg(directory))
    })?;
    Ok(directory.join("node_modules/azurite/dist/src/blob/main.js"))
}

/// Returns the path of an emulator of Google Cloud Storage.
pub fn fake_gcs_server() -> Result<PathBuf> {
    const VERSION: &str = "1.56.1";
    let directory = system(&format!("fake-gcs-server-{VERSION}"), |directory| {
        let module = format!("github.com/fsouza/fake-gcs-server@v{VERSION}");
        quietly(package_manager("go").args(["install", &module]).env("GOBIN", directory))
    })?;
    Ok(directory.join("fake-gcs-server"))
}

/// Returns the path of Mermaid's bundle for browsers. It includes its dependencies, so npm need not install those.
pub fn mermaid() -> Result<PathBuf> {
    const VERSION: &str = "13.0.0";
    const BUNDLE: &str = "package/dist/mermaid.min.js";
    let directory = cache()?.join(format!("mermaid-{VERSION}"));
    if !directory.join(BUNDLE).exists() {
        println!("==> installing Mermaid");
        fs::create_dir_all(&directory)?;
        quietly(package_manager("npm").args(["pack", &format!("mermaid@{VERSION}")]).current_dir(&directory))
            .context("npm could not fetch Mermaid, which draws the diagrams")?;
        let archive = format!("mermaid-{VERSION}.tgz");
        quietly(Command::new("tar").args(["-xf", &archive, BUNDLE]).current_dir(&directory))?;
        fs::remove_file(directory.join(archive))?;
    }
    Ok(directory.join(BUNDLE))
}

/// Finds `prometheus` or `promtool`. If it is missing, Debian's package is unpacked into the cache rather than
/// installed, because installing it would start a service.
pub fn prometheus(program: &str) -> Result<PathBuf> {
    if found(program) {
        return Ok(program.into());
    }
    let folder = cache()?.join("prometheus");
    let path = folder.join("usr/bin").join(program);
    // Debian 12 ships `prometheus` and `promtool` in one package, and later releases have a package for each, so try
    // both names.
    for package in ["prometheus", program] {
        if !path.exists() {
            fs::create_dir_all(&folder)?;
            quietly(Command::new("apt-get").args(["download", package]).current_dir(&folder))
                .context("run `apt-get update`, or install Prometheus")?;
            for file in files(&folder, "deb")? {
                quietly(Command::new("dpkg-deb").arg("--extract").arg(file).arg(&folder))?;
            }
        }
    }
    Ok(path)
}

fn found(program: &str) -> bool {
    std::env::var_os("PATH")
        .is_some_and(|path| std::env::split_paths(&path).any(|folder| folder.join(program).is_file()))
}

fn files(folder: &Path, extension: &str) -> Result<Vec<PathBuf>> {
    let mut found: Vec<PathBuf> = fs::read_dir(folder)
        .with_context(|| folder.display().to_string())?
        .filter_map(|entry| Some(entry.ok()?.path()))
        .filter(|path| path.extension().is_some_and(|known| known == extension))
        .collect();
    found.sort();
    Ok(found)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::Duration;

    use super::*;

    #[test]
    fn two_callers_at_the_same_time_install_once() {
        let directory = tempfile::tempdir().unwrap();
        let list = directory.path().join("requirements.txt");
        fs::write(&list, "ruff").unwrap();
        let installations = AtomicUsize::new(0);
        let install = || {
            installations.fetch_add(1, Ordering::Relaxed);
            std::thread::sleep(Duration::from_millis(200));
            Ok(())
        };
        std::thread::scope(|scope| {
            for _ in 0..2 {
                scope.spawn(|| once(&directory.path().join("python"), &list, install).unwrap());
            }
        });
        assert_eq!(installations.into_inner(), 1);
    }
}

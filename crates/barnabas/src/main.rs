//! The `barnabas` binary. The command is chosen by the name of the program (`kafka-topics`,
//! `kafka-topics.sh`), or by the first argument (`barnabas topics`, `barnabas kafka-topics`, `barnabas
//! server`).

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

mod cluster;
mod completion;
mod container;
mod daemon;
mod links;
mod names;
mod node;
#[cfg(all(target_env = "gnu", target_feature = "crt-static"))]
mod resolver;
mod stop;
mod storage;
mod zookeeper;

#[cfg(not(debug_assertions))]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Settings of jemalloc. Large buffers of requests are reused like small ones, instead of being returned to the system
/// and faulted in again for each request. Memory that was unused for two seconds is returned by a thread that otherwise
/// sleeps.
#[cfg(not(debug_assertions))]
#[unsafe(export_name = "_rjem_malloc_conf")]
static ALLOCATOR_SETTINGS: AllocatorSettings = AllocatorSettings(
    c"oversize_threshold:0,background_thread:true,max_background_threads:1,dirty_decay_ms:2000,muzzy_decay_ms:0"
        .as_ptr(),
);

/// The type of these settings: jemalloc reads them as a `const char *`.
#[cfg(not(debug_assertions))]
#[repr(transparent)]
struct AllocatorSettings(*const std::ffi::c_char);

// The pointer refers to a constant, so all threads may read it.
#[cfg(not(debug_assertions))]
unsafe impl Sync for AllocatorSettings {}

fn main() -> ExitCode {
    #[cfg(all(target_env = "gnu", target_feature = "crt-static"))]
    resolver::use_built_in_sources();
    let mut arguments: Vec<OsString> = std::env::args_os().collect();
    let called = arguments.first().map(|name| Path::new(name).to_owned()).unwrap_or_default();
    let called = called.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let called = called.strip_suffix(".sh").unwrap_or(&called);
    let name = if names::is_tool(called) {
        called.to_owned()
    } else {
        arguments.remove(0);
        match arguments.first() {
            // without arguments, as after a plain `cargo run --release`, a node is started
            None => {
                arguments = vec!["barnabas server".into()];
                "server".to_owned()
            }
            Some(first) => first.to_string_lossy().into_owned(),
        }
    };
    run(&name, arguments)
}

/// Runs the command with this name. `arguments` start with the name that usage texts print.
fn run(name: &str, mut arguments: Vec<OsString>) -> ExitCode {
    let short = name.strip_prefix("kafka-").unwrap_or(name);
    if !matches!(short, "server" | "server-start" | "container") {
        tools::exit_when_output_closes();
    }
    match short {
        "server" | "server-start" => {
            arguments[0] = if short == "server" { "barnabas server" } else { "kafka-server-start.sh" }.into();
            node::start(arguments)
        }
        "check-config" => node::check_config(arguments),
        "container" => container::run(arguments),
        "links" => links::run(arguments),
        "server-stop" => stop::run(arguments),
        "storage" => storage::run(arguments.get(1..).unwrap_or_default()),
        "completion" => completion::run(arguments.get(1..).unwrap_or_default()),
        "cluster"
            if name == "cluster" && cluster::is_cluster_command(arguments.get(1..).unwrap_or_default()) =>
        {
            cluster::run(arguments.get(1..).unwrap_or_default())
        }
        "zookeeper-server-start" | "zookeeper-server-stop" => zookeeper::run(),
        "-V" | "--version" | "version" => {
            println!("barnabas {}", env!("CARGO_PKG_VERSION"));
            ExitCode::SUCCESS
        }
        "-h" | "--help" | "help" => {
            print!("{}", names::HELP);
            ExitCode::SUCCESS
        }
        // A tool does not get its own name as an argument.
        _ => tools::run(name, arguments.split_off(1)).unwrap_or_else(|| {
            eprintln!("barnabas: unknown command '{name}'. To list all commands: barnabas --help");
            ExitCode::from(2)
        }),
    }
}

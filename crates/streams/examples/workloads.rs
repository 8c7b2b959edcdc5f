//! The programs that `cargo xtask exactly-once` and `cargo xtask streams-bench` run. Each has a twin with the same
//! topology in `compat/programs`. The arguments are a properties file and the name of the workload.

use std::time::Duration;

use barnabas_streams::{Config, Status, StreamsBuilder, TimeWindows};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [file, workload] = &arguments[..] else {
        return Err("usage: workloads PROPERTIES word-count|windows|join|table".into());
    };
    let builder = StreamsBuilder::new();
    let input = || builder.stream::<String, String>("input");
    match workload.as_str() {
        "word-count" => {
            let words = input().flat_map_values(|line| line.split(' ').map(String::from).collect::<Vec<_>>());
            let counts = words.group_by(|_, word| word.clone()).count();
            counts.to_stream().map_values(|count| count.to_string()).to("output");
        }
        "windows" => {
            let counts =
                input().group_by_key().windowed_by(TimeWindows::tumbling(Duration::from_secs(1))).count();
            counts.to_stream().map(|window, count| (window.key, count.to_string())).to("output");
        }
        "join" => {
            let table = builder.table::<String, String>("table");
            input().join_table(&table, |event, row| format!("{event} {row}")).to("output");
        }
        "table" => {
            input().group_by_key().reduce(|_, newer| newer.clone());
        }
        other => return Err(format!("there is no workload {other}").into()),
    }
    let config = Config::from_file(file)?.on_status(|_, status| {
        if status == Status::Running {
            println!("RUNNING");
        }
    });
    Ok(barnabas_streams::run(builder.build()?, config)?)
}

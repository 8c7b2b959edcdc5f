//! Runs scenarios: files with commands, each followed by `----` and its results. `REWRITE=1 cargo test` writes the
//! results into the files.

/// The words of a command in the form `name=value`.
pub struct Words<'a>(pub Vec<&'a str>);

impl Words<'_> {
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find_map(|word| word.strip_prefix(name)?.strip_prefix('='))
    }

    pub fn number<T: std::str::FromStr>(&self, name: &str, default: T) -> T {
        self.get(name).map_or(default, |text| text.parse().ok().expect("a number"))
    }

    pub fn has(&self, flag: &str) -> bool {
        self.0.contains(&flag)
    }

    pub fn list(&self, name: &str) -> Vec<&str> {
        self.get(name).unwrap_or("").split(',').filter(|word| !word.is_empty()).collect()
    }
}

/// Runs all scenarios in a folder of `testdata` and compares their results. `run` executes one command. The command
/// `new` starts again with a new state.
pub fn check<State>(folder: &str, new: fn() -> State, run: fn(&mut State, &str) -> Vec<String>) {
    let folder = format!("{}/testdata/{folder}", env!("CARGO_MANIFEST_DIR"));
    let mut seen = 0;
    for entry in std::fs::read_dir(folder).expect("testdata") {
        let path = entry.expect("an entry").path();
        if path.extension().is_none_or(|extension| extension != "txt") {
            continue;
        }
        let source = std::fs::read_to_string(&path).expect("a scenario");
        let result = transcript(&source, new, run);
        if std::env::var_os("REWRITE").is_some() {
            std::fs::write(&path, &result).expect("the scenario can be written");
        } else {
            assert_eq!(source, result, "{}", path.display());
        }
        seen += 1;
    }
    assert!(seen > 0);
}

fn transcript<State>(source: &str, new: fn() -> State, run: fn(&mut State, &str) -> Vec<String>) -> String {
    let mut out = String::new();
    let mut state = new();
    let mut in_output = false;
    for line in source.lines() {
        match line.trim() {
            "" => {
                in_output = false;
                out.push('\n');
            }
            "----" => in_output = true,
            _ if in_output => {}
            comment if comment.starts_with('#') => out.push_str(&format!("{line}\n")),
            "new" => {
                state = new();
                out.push_str("new\n");
            }
            command => {
                out.push_str(&format!("{line}\n"));
                let lines = run(&mut state, command);
                if !lines.is_empty() {
                    out.push_str("----\n");
                    lines.iter().for_each(|line| out.push_str(&format!("{line}\n")));
                }
            }
        }
    }
    out
}

//! The commands of the metadata shell. Each command takes its arguments, looks at the metadata tree, and returns the
//! text to print.

use super::tree::Node;
use super::walk::{self, absolute};

/// The result of running one command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    Output(String),
    Exit,
}

/// The current directory of the shell, and the lines that were typed so far.
#[derive(Clone, Debug, Default)]
pub struct Shell {
    pub directory: Vec<String>,
    pub history: Vec<String>,
}

/// How many arguments a command accepts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Words {
    None,
    Optional,
    One,
    Any,
    Some,
}

struct Command {
    name: &'static str,
    about: &'static str,
    words: Words,
    /// The name and the description of the command's arguments.
    word: (&'static str, &'static str),
}

const fn command(
    name: &'static str,
    about: &'static str,
    words: Words,
    word: (&'static str, &'static str),
) -> Command {
    Command { name, about, words, word }
}

const COMMANDS: &[Command] = &[
    command("cat", "Prints files.", Words::Some, ("targets", "The files.")),
    command(
        "cd",
        "Changes the current directory.",
        Words::Optional,
        ("target", "The directory. Default: /."),
    ),
    command("exit", "Leaves the shell.", Words::None, ("", "")),
    command(
        "find",
        "Lists directories with everything below them.",
        Words::Any,
        ("paths", "The directories."),
    ),
    command("help", "Lists the commands.", Words::None, ("", "")),
    command(
        "history",
        "Lists the lines that were typed.",
        Words::Optional,
        ("numEntriesToShow", "Number of lines, counted from the last one."),
    ),
    command("ls", "Lists directories.", Words::Any, ("targets", "What to list.")),
    command("man", "Explains a command.", Words::One, ("cmd", "The command.")),
    command("pwd", "Prints the current directory.", Words::None, ("", "")),
    command(
        "tree",
        "Prints directories with everything below them, as a tree.",
        Words::Some,
        ("targets", "The directories."),
    ),
];

impl Command {
    fn usage(&self) -> String {
        let word = self.word.0;
        match self.words {
            Words::None => self.name.to_owned(),
            Words::Optional => format!("{} [{word}]", self.name),
            Words::One => format!("{} {word}", self.name),
            Words::Any => format!("{} [{word} [{word} ...]]", self.name),
            Words::Some => format!("{} {word} [{word} ...]", self.name),
        }
    }

    fn manual(&self) -> String {
        let mut out = format!("{}: {}\n\nusage: {}\n", self.name, self.about, self.usage());
        if self.words != Words::None {
            out.push_str(&format!("\npositional arguments:\n  {:22} {}\n", self.word.0, self.word.1));
        }
        out
    }

    /// Returns an error message, worded as in argparse4j, if the command does not accept these arguments.
    fn refuse(&self, words: &[String]) -> Option<String> {
        if let Some(option) = words.iter().find(|word| word.len() > 1 && word.starts_with('-')) {
            return Some(format!("unrecognized arguments: '{option}'"));
        }
        let max = match self.words {
            Words::None => 0,
            Words::Optional | Words::One => 1,
            Words::Any | Words::Some => usize::MAX,
        };
        match words.get(max) {
            Some(extra) => Some(format!("unrecognized arguments: '{extra}'")),
            None if words.is_empty() && matches!(self.words, Words::One | Words::Some) => {
                Some("too few arguments".to_owned())
            }
            None => None,
        }
    }
}

/// Names of all commands.
pub fn names() -> impl Iterator<Item = &'static str> {
    COMMANDS.iter().map(|command| command.name)
}

fn help() -> String {
    let names: Vec<&str> = names().collect();
    let names = names.join(",");
    let mut out = format!("The metadata of a cluster as a tree of files.\n\nusage:  {{{names}}} ...\n\n");
    for command in COMMANDS {
        out.push_str(&format!("    {:20} {}\n", command.name, command.about));
    }
    out
}

/// Splits a line into words. Spaces inside quotes do not split a word, and a backslash escapes the next character.
pub fn split(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote: Option<char> = None;
    let mut letters = line.chars();
    while let Some(letter) = letters.next() {
        match (letter, quote) {
            ('\\', _) => word.get_or_insert_default().extend(letters.next()),
            (letter, Some(open)) if letter == open => quote = None,
            ('"' | '\'', None) => {
                quote = Some(letter);
                word.get_or_insert_default();
            }
            (letter, None) if letter.is_whitespace() => words.extend(word.take()),
            (letter, _) => word.get_or_insert_default().push(letter),
        }
    }
    words.extend(word);
    words
}

impl Shell {
    /// Runs one line. The output does not end with a line break.
    pub fn run(&mut self, root: &Node, words: &[String]) -> Outcome {
        let Some((name, rest)) = words.split_first() else { return Outcome::Output(String::new()) };
        let Some(command) = COMMANDS.iter().find(|command| command.name == name) else {
            let all: Vec<String> = names().map(|name| format!("'{name}'")).collect();
            return Outcome::Output(format!("invalid choice: '{name}' (choose from {})", all.join(", ")));
        };
        if rest.iter().any(|word| word == "-h" || word == "--help") {
            return Outcome::Output(command.manual().trim_end().to_owned());
        }
        if let Some(why) = command.refuse(rest) {
            return Outcome::Output(why);
        }
        let output = match command.name {
            "exit" => return Outcome::Exit,
            "cat" => self.cat(root, rest),
            "cd" => self.cd(root, rest.first().map_or("/", String::as_str)),
            "find" => self.find(root, rest),
            "ls" => self.ls(root, rest),
            "tree" => self.tree(root, rest),
            "history" => self.history(rest.first()),
            "man" => manual(rest.first().map_or("", String::as_str)),
            "pwd" => absolute(&self.directory),
            _ => help(),
        };
        Outcome::Output(output.trim_end_matches('\n').to_owned())
    }

    fn cat(&self, root: &Node, targets: &[String]) -> String {
        let mut out = String::new();
        for target in targets {
            let found = walk::find(root, &self.directory, target);
            if found.is_empty() {
                out.push_str(&format!("cat: {target}: No such file or directory.\n"));
            }
            for one in found {
                match one.node {
                    Node::File(text) => out.push_str(&format!("{text}\n")),
                    Node::Directory(_) => out.push_str(&format!("cat: {target}: Is a directory\n")),
                }
            }
        }
        out
    }

    /// Changes the current directory. If several directories match a pattern, the last one is taken.
    fn cd(&mut self, root: &Node, target: &str) -> String {
        let found = walk::find(root, &self.directory, target);
        if found.is_empty() {
            return format!("cd: {target}: no such directory.");
        }
        let mut out = String::new();
        for one in found {
            match one.node {
                Node::Directory(_) => self.directory = one.path,
                Node::File(_) => out.push_str(&format!("cd: {target}: not a directory.\n")),
            }
        }
        out
    }

    /// Lists everything below the paths. Paths are printed as they were typed, including patterns.
    fn find(&self, root: &Node, paths: &[String]) -> String {
        let default = [".".to_owned()];
        let paths = if paths.is_empty() { &default[..] } else { paths };
        let mut out = String::new();
        for path in paths {
            let found = walk::find(root, &self.directory, path);
            if found.is_empty() {
                out.push_str(&format!("find: {path}: no such file or directory.\n"));
            }
            for one in found {
                list_recursively(path, one.node, &mut out);
            }
        }
        out
    }

    fn ls(&self, root: &Node, targets: &[String]) -> String {
        let default = [".".to_owned()];
        let targets = if targets.is_empty() { &default[..] } else { targets };
        let (mut out, mut files, mut directories) = (String::new(), String::new(), Vec::new());
        for target in targets {
            let found = walk::find(root, &self.directory, target);
            if found.is_empty() {
                out.push_str(&format!("ls: {target}: no such file or directory.\n"));
            }
            for one in found {
                match one.node {
                    Node::File(_) => files.push_str(&format!("{}\n", one.name())),
                    Node::Directory(children) => directories.push((one.name().to_owned(), children)),
                }
            }
        }
        out.push_str(&files);
        let is_single = directories.len() < 2 && files.is_empty();
        let mut first = files.is_empty();
        for (name, children) in directories {
            if !is_single {
                let gap = if first { "" } else { "\n" };
                out.push_str(&format!("{gap}{name}:\n"));
            }
            first = false;
            children.keys().for_each(|name| out.push_str(&format!("{name}\n")));
        }
        out
    }

    fn tree(&self, root: &Node, targets: &[String]) -> String {
        let mut out = String::new();
        for target in targets {
            let found = walk::find(root, &self.directory, target);
            if found.is_empty() {
                out.push_str(&format!("tree: {target}: No such file or directory.\n"));
            }
            for one in found {
                print_tree(one.node, 0, &mut out);
            }
        }
        out
    }

    fn history(&self, count: Option<&String>) -> String {
        let all = self.history.len();
        let count = match count.map(|text| (text, text.parse::<i32>())) {
            None => all,
            Some((_, Ok(count))) => usize::try_from(count).unwrap_or(0).min(all),
            Some((text, Err(_))) => {
                let why = format!("could not convert '{text}' to Integer (For input string: \"{text}\")");
                return format!("argument numEntriesToShow: {why}");
            }
        };
        let lines = self.history.iter().enumerate().skip(all - count);
        lines.map(|(at, line)| format!("{at:5}  {line}\n")).collect()
    }
}

fn manual(name: &str) -> String {
    match COMMANDS.iter().find(|command| command.name == name) {
        Some(command) => command.manual(),
        None => format!("man: unknown command {name}. Type help to get a list of commands."),
    }
}

fn list_recursively(path: &str, node: &Node, out: &mut String) {
    out.push_str(&format!("{path}\n"));
    let Node::Directory(children) = node else { return };
    for (name, child) in children {
        let slash = if path == "/" { "" } else { "/" };
        list_recursively(&format!("{path}{slash}{name}"), child, out);
    }
}

fn print_tree(node: &Node, depth: usize, out: &mut String) {
    let indent = 2 * depth;
    match node {
        Node::File(text) => out.push_str(&format!("{:indent$}{text}\n", "")),
        Node::Directory(children) => {
            for (name, child) in children {
                out.push_str(&format!("{:indent$}{name}:\n", ""));
                print_tree(child, depth + 1, out);
            }
        }
    }
}

//! Names of subjects. `:.name:subject` is a subject in the context `.name`, which has ids of its own. The default context `.`
//! has no prefix. A context without a subject names the context's own config and mode.

pub const DEFAULT_CONTEXT: &str = ".";
/// The config and the mode above all contexts.
pub const GLOBAL: &str = ":.__GLOBAL:";
/// In a search, this prefix stands for all contexts.
pub const ALL_CONTEXTS: &str = ":*:";

const BYTES_MAX: usize = 2048;

/// The context and the name within it.
pub fn split(subject: &str) -> (&str, &str) {
    match subject.strip_prefix(':').filter(|rest| rest.starts_with('.')) {
        Some(rest) => rest.split_once(':').unwrap_or((rest, "")),
        None => (DEFAULT_CONTEXT, subject),
    }
}

pub fn context(subject: &str) -> &str {
    split(subject).0
}

pub fn join(context: &str, name: &str) -> String {
    if context == DEFAULT_CONTEXT { name.to_owned() } else { format!(":{context}:{name}") }
}

/// The stored name of a subject that is named within `context`.
pub fn resolve(context: &str, subject: &str) -> String {
    let (own, name) = split(subject);
    join(if subject.starts_with(":.") { own } else { context }, name)
}

/// Whether the subject begins with `prefix`, in the prefix's context or in all.
pub fn has_prefix(subject: &str, prefix: &str) -> bool {
    let everywhere = prefix.strip_prefix(ALL_CONTEXTS);
    let (context, start) = split(everywhere.unwrap_or(prefix));
    let (own, name) = split(subject);
    name.starts_with(start) && (everywhere.is_some() || own == context)
}

/// Whether a config or a mode may be stored under this name. Schemas also need a name within the context.
pub fn is_valid(subject: &str) -> bool {
    let (context, name) = split(subject);
    let is_reserved = ["__GLOBAL", "__EMPTY"].contains(&name) || (context == ".__GLOBAL" && !name.is_empty());
    !is_reserved
        && subject.len() <= BYTES_MAX
        && !subject.starts_with(ALL_CONTEXTS)
        && !subject.chars().any(char::is_control)
}

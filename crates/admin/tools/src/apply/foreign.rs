//! Recognizes the files of other tools that manage a cluster. They are not translated, because only the running cluster
//! shows the names and ACLs that those tools derive from them.

use text::Fault;

use super::yaml::Node;

pub fn refuse(document: &Node) -> Result<(), Fault> {
    let Some(tool) = tool_of(document) else { return Ok(()) };
    Err(document.fault(format!(
        "this is a file for {tool}, and apply has its own format. Export the cluster that {tool} manages, and apply \
         that file: barnabas apply --export --bootstrap-server HOST:PORT > cluster.yaml"
    )))
}

fn tool_of(document: &Node) -> Option<&'static str> {
    let has = |key| document.get(key).is_some();
    // `kubectl get -o yaml` wraps the resources in a list.
    let listed = document.get("items").map(Node::items).unwrap_or_default();
    if is_strimzi(document) || listed.iter().any(is_strimzi) {
        Some("Strimzi")
    } else if has("meta") && has("spec") {
        Some("topicctl")
    } else if has("context") && (has("projects") || has("platform") || has("special_topics")) {
        Some("JulieOps")
    } else {
        None
    }
}

fn is_strimzi(resource: &Node) -> bool {
    let version = resource.get("apiVersion").and_then(|version| version.text().ok());
    version.is_some_and(|version| version.starts_with("kafka.strimzi.io/"))
}

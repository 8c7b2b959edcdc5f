//! Reads a pod's rack and outside address from the objects of its node and service.

use anyhow::{Context, Result};
use serde_json::Value;

pub fn label(node: &Value, label: &str) -> Result<String> {
    text(&node["metadata"]["labels"][label]).with_context(|| {
        let name = name(node);
        format!("the node {name} has no label {label}. To add it: kubectl label node {name} {label}=ZONE")
    })
}

pub fn node_address(node: &Value) -> Result<String> {
    let of_type = |kind: &str| {
        let addresses = node["status"]["addresses"].as_array()?;
        text(&addresses.iter().find(|address| address["type"] == kind)?["address"])
    };
    let address = ["ExternalIP", "ExternalDNS", "InternalIP"].into_iter().find_map(of_type);
    address.with_context(|| format!("the node {} has no address. Set external.host", name(node)))
}

pub fn node_port(service: &Value) -> Result<String> {
    let port = service["spec"]["ports"][0]["nodePort"].as_u64();
    Ok(port.with_context(|| format!("the service {} has no node port", name(service)))?.to_string())
}

pub fn load_balancer(service: &Value) -> Result<String> {
    let ingress = &service["status"]["loadBalancer"]["ingress"][0];
    // A balancer that has a name may change its IP addresses.
    text(&ingress["hostname"]).or_else(|| text(&ingress["ip"])).with_context(|| {
        let name = name(service);
        format!("the service {name} has no load balancer yet. To see why: kubectl describe service {name}")
    })
}

fn name(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

fn text(value: &Value) -> Option<String> {
    value.as_str().filter(|text| !text.is_empty()).map(str::to_owned)
}

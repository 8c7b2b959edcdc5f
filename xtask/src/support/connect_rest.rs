//! Requests to the REST API of a Connect worker.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

/// Returns the body of a successful answer.
pub fn request(address: &str, method: &str, path: &str, body: &str) -> Result<Value> {
    let mut socket = TcpStream::connect(address)?;
    socket.set_read_timeout(Some(Duration::from_secs(100)))?;
    let headers =
        format!("Host: {address}\r\nContent-Type: application/json\r\nContent-Length: {}", body.len());
    socket.write_all(format!("{method} {path} HTTP/1.0\r\n{headers}\r\n\r\n{body}").as_bytes())?;
    let mut response = String::new();
    socket.read_to_string(&mut response)?;
    let status = response.split(' ').nth(1);
    if status == Some("204") {
        return Ok(Value::Null);
    }
    ensure!(matches!(status, Some("200" | "201")), "the worker answered {response}");
    Ok(serde_json::from_str(response.split_once("\r\n\r\n").context("the answer has no body")?.1)?)
}

pub fn put_connector(address: &str, name: &str, config: &Value) -> Result<()> {
    request(address, "PUT", &format!("/connectors/{name}/config"), &config.to_string()).map(drop)
}

/// The number of tasks that are RUNNING.
pub fn running_tasks(address: &str) -> Result<usize> {
    let all = request(address, "GET", "/connectors?expand=status", "")?;
    let connectors = all.as_object().into_iter().flat_map(|all| all.values());
    let tasks = connectors.filter_map(|connector| connector["status"]["tasks"].as_array()).flatten();
    Ok(tasks.filter(|task| task["state"] == "RUNNING").count())
}

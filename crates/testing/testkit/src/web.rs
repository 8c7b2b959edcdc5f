//! Serves routes on a port of their own, and sends requests to them. All calls block.

use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use gateway::{Gateway, Options, Routes, Target};
use serde_json::Value;
use ureq::http::{HeaderMap, Request};

use crate::TestNode;

/// A running service, and a caller of it. The service has a thread of its own, and ends with the process.
#[derive(Clone)]
pub struct Web {
    /// `http://127.0.0.1:PORT`.
    pub url: String,
    pub gateway: Arc<Gateway>,
    headers: Vec<(String, String)>,
}

#[derive(Debug)]
pub struct Answer {
    pub status: u16,
    pub headers: HeaderMap,
    pub text: String,
    /// Null if the body is not JSON.
    pub json: Value,
}

impl Web {
    pub fn serve(routes: Routes, node: &TestNode) -> Web {
        Web::serve_with(routes, vec![node.target()], Options::default())
    }

    /// Sets `own_url` of the options.
    pub fn serve_with(routes: Routes, targets: Vec<Target>, options: Options) -> Web {
        Web::serve_on(TcpListener::bind("127.0.0.1:0").unwrap(), routes, targets, options)
    }

    /// Two services for one node, each the peer of the other.
    pub fn serve_pair(routes: fn() -> Routes, node: &TestNode) -> [Web; 2] {
        let sockets = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let options = Options { peers: sockets.iter().map(url).collect(), ..Options::default() };
        sockets.map(|socket| Web::serve_on(socket, routes(), vec![node.target()], options.clone()))
    }

    fn serve_on(socket: TcpListener, routes: Routes, targets: Vec<Target>, options: Options) -> Web {
        let url = url(&socket);
        let gateway = Gateway::new(targets, Options { own_url: url.clone(), ..options });
        let (limits, router) = (gateway::limits(&gateway), gateway::router(Arc::clone(&gateway), routes));
        barnabas_http::start(socket, barnabas_http::Service { router, is_public: |_| false, limits }, None)
            .unwrap();
        Web { url, gateway, headers: Vec::new() }
    }

    /// The same service for a user of [`TestNode::secured`].
    pub fn user(&self, name: &str) -> Web {
        self.header(
            "authorization",
            &format!("Basic {}", BASE64_STANDARD.encode(format!("{name}:{name}-secret"))),
        )
    }

    /// The same service, with one more header in each request.
    pub fn header(&self, name: &str, value: &str) -> Web {
        let mut web = self.clone();
        web.headers.retain(|(known, _)| !known.eq_ignore_ascii_case(name));
        web.headers.push((name.to_owned(), value.to_owned()));
        web
    }

    pub fn get(&self, path: &str) -> Answer {
        self.send("GET", path, b"")
    }

    pub fn post(&self, path: &str, body: &Value) -> Answer {
        self.send("POST", path, body.to_string().as_bytes())
    }

    /// A body has the type `application/json`, unless `header` has set another.
    pub fn send(&self, method: &str, path: &str, body: &[u8]) -> Answer {
        let config = ureq::Agent::config_builder().http_status_as_error(false).max_redirects(0).proxy(None);
        let agent = config.timeout_global(Some(Duration::from_secs(120))).build().new_agent();
        let mut request = Request::builder().method(method).uri(format!("{}{path}", self.url));
        if !body.is_empty() && !self.headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("content-type"))
        {
            request = request.header("content-type", "application/json");
        }
        for (name, value) in &self.headers {
            request = request.header(name, value);
        }
        let response = match body {
            [] => agent.run(request.body(()).unwrap()),
            body => agent.run(request.body(body).unwrap()),
        };
        let (head, body) = response.unwrap().into_parts();
        let bytes = body.into_with_config().limit(u64::MAX).read_to_vec().unwrap();
        let (text, json) = (String::from_utf8_lossy(&bytes).into_owned(), serde_json::from_slice(&bytes));
        Answer { status: head.status.as_u16(), headers: head.headers, text, json: json.unwrap_or_default() }
    }
}

fn url(socket: &TcpListener) -> String {
    format!("http://{}", socket.local_addr().unwrap())
}

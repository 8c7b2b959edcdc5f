//! The address and login of a proxy that allows `CONNECT`.

use ureq::ProxyProtocol;

/// A proxy through which all requests of a client are tunnelled.
#[derive(Clone)]
pub struct Proxy(pub(crate) ureq::Proxy);

impl Proxy {
    /// `host` may begin with `http://` or `https://`. An empty `user` means no login. `None` if the address is invalid.
    pub fn new(host: &str, port: u16, user: &str, password: &str) -> Option<Proxy> {
        let (protocol, host) = match host.strip_prefix("https://") {
            Some(host) => (ProxyProtocol::Https, host),
            None => (ProxyProtocol::Http, host.trim_start_matches("http://")),
        };
        if port == 0 || host.contains(['/', '@']) {
            return None;
        }
        // Plain HTTP uses CONNECT too, so that a refusal of the proxy is never taken for a response of the server.
        let mut proxy = ureq::Proxy::builder(protocol).host(host).port(port).force_tunnel(true);
        if !user.is_empty() {
            proxy = proxy.username(user).password(password);
        }
        proxy.build().ok().map(Proxy)
    }
}

//! The addresses of a bucket's objects, and of the proxy in front of it.

use connect_api::{Error, Result};
use http_client::Proxy;
use object_stores::aws::form;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use url::Url;

const RESERVED_IN_PATH: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~').remove(b'/');

pub struct Bucket {
    pub name: String,
    pub region: String,
    /// Its path ends with a slash.
    pub url: Url,
}

impl Bucket {
    /// `None` if the name has to stand in the host and cannot.
    pub fn new(mut url: Url, is_path_style: bool, name: &str, region: &str) -> Option<Bucket> {
        url.set_query(None);
        url.set_fragment(None);
        let mut path = format!("{}/", url.path().strip_suffix('/').unwrap_or(url.path()));
        if is_path_style {
            path += &format!("{name}/");
        } else {
            let host = format!("{name}.{}", url.host_str()?);
            url.set_host(Some(&host)).ok()?;
            // A host is turned into lower case, and would then name another bucket.
            if url.host_str() != Some(&host) {
                return None;
            }
        }
        url.set_path(&path);
        Some(Bucket { name: name.to_owned(), region: region.to_owned(), url })
    }

    pub fn object_url(&self, name: &str, query: &[(&str, &str)]) -> Url {
        let mut url = self.url.clone();
        url.set_path(&format!("{}{}", self.url.path(), utf8_percent_encode(name, RESERVED_IN_PATH)));
        if !query.is_empty() {
            url.set_query(Some(&form(query)));
        }
        url
    }
}

/// The proxy of `s3.proxy.url`. `user` and `password` win over those in the URL.
pub fn parse_proxy(url: &str, user: &str, password: &str) -> Result<Option<Proxy>> {
    if url.is_empty() {
        return match (user, password) {
            ("", "") => Ok(None),
            _ => Err(Error::config("s3.proxy.url must be set for proxy authentication")),
        };
    }
    let read = || {
        let url = Url::parse(url).ok().filter(|url| matches!(url.scheme(), "http" | "https"))?;
        // After a / or a # in the password, the parser takes the start of the login for the server.
        if url.path() != "/" || url.query().is_some() || url.fragment().is_some() {
            return None;
        }
        let choose = |own: &str, of_url| match own {
            "" => percent_decode_str(of_url).decode_utf8_lossy().into_owned(),
            own => own.to_owned(),
        };
        let user = choose(user, url.username());
        let password = choose(password, url.password().unwrap_or_default());
        let host = format!("{}://{}", url.scheme(), url.host_str()?);
        Proxy::new(&host, url.port_or_known_default()?, &user, &password)
    };
    read().map(Some).ok_or_else(|| Error::config("s3.proxy.url must be a URL such as http://proxy:3128"))
}

//! Serves the pages. `pages/` has their source, and `pages/dist/` has the compressed files that the binary embeds.

use std::io::Read;
use std::sync::Arc;

use axum::extract::State;
use axum::http::header::{self, HeaderMap};
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use flate2::read::GzDecoder;
use gateway::{ApiError, Gateway, Routes};

/// The pages load only their own files, talk only to their own server, and cannot turn a string into markup.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
    base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'";

struct File {
    name: &'static str,
    content_type: &'static str,
    gzip: &'static [u8],
}

macro_rules! embedded {
    ($name:literal, $content_type:literal) => {
        File {
            name: $name,
            content_type: concat!($content_type, "; charset=utf-8"),
            gzip: include_bytes!(concat!("../pages/dist/", $name, ".gz")),
        }
    };
}

static APPLICATION: File = embedded!("index.html", "text/html");
static ASSETS: [File; 4] = [
    embedded!("app.js", "text/javascript"),
    embedded!("app.css", "text/css"),
    embedded!("icon.svg", "image/svg+xml"),
    embedded!("licences.txt", "text/plain"),
];

/// These routes need no login, and are not in the OpenAPI document.
pub fn routes() -> Routes {
    Routes::new()
        .route("/", get(root))
        // Compose files check this path of kafka-ui and Kafdrop, which the console replaces.
        .route("/actuator/health", get(async || axum::Json(serde_json::json!({"status": "UP"}))))
        .route("/ui", get(async || Redirect::temporary("/ui/")))
        .route("/ui/", get(serve))
        .route("/ui/{*address}", get(serve))
}

/// Health checks of Confluent's REST proxy demand its answer. Browsers still get the pages.
async fn root(State(gateway): State<Arc<Gateway>>, headers: HeaderMap) -> Response {
    let accepts_html = items(&headers, header::ACCEPT).any(|item| item.starts_with("text/html"));
    if gateway.options().is_rest_proxy && !accepts_html {
        return axum::Json(serde_json::json!({})).into_response();
    }
    Redirect::temporary("/ui/").into_response()
}

/// The application has its own router, so every address but those of assets gives the same file.
async fn serve(uri: Uri, headers: HeaderMap) -> Result<Response, ApiError> {
    let file = match uri.path().strip_prefix("/ui/assets/") {
        Some(name) => ASSETS.iter().find(|file| file.name == name),
        None => Some(&APPLICATION),
    };
    file.ok_or_else(|| ApiError::not_found("The console has no such file."))?.answer(&headers)
}

impl File {
    fn answer(&self, request: &HeaderMap) -> Result<Response, ApiError> {
        let tag = self.tag();
        let headers = [
            (header::CONTENT_TYPE, self.content_type),
            (header::CONTENT_SECURITY_POLICY, POLICY),
            // Browsers ask each time, so that they see the pages of a new version at once.
            (header::CACHE_CONTROL, "no-cache"),
            (header::VARY, "accept-encoding"),
            (header::ETAG, &format!("W/{tag}")),
        ];
        if items(request, header::IF_NONE_MATCH).any(|known| known.trim_start_matches("W/") == tag) {
            return Ok((StatusCode::NOT_MODIFIED, headers).into_response());
        }
        if items(request, header::ACCEPT_ENCODING).any(allows_gzip) {
            return Ok((headers, [(header::CONTENT_ENCODING, "gzip")], self.gzip).into_response());
        }
        let mut plain = Vec::new();
        GzDecoder::new(self.gzip).read_to_end(&mut plain).map_err(|error| {
            ApiError::new(500, format!("The embedded {} is damaged: {error}.", self.name))
        })?;
        Ok((headers, plain).into_response())
    }

    /// A gzip file ends with the checksum and the length of its content.
    fn tag(&self) -> String {
        format!("\"{:016x}\"", self.gzip.last_chunk().copied().map_or(0, u64::from_le_bytes))
    }
}

/// The items of a header that is a list.
fn items(headers: &HeaderMap, name: header::HeaderName) -> impl Iterator<Item = &str> {
    let values = headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).map(str::trim)
}

/// Whether an item of `Accept-Encoding` names gzip, and does not refuse it with `q=0`.
fn allows_gzip(item: &str) -> bool {
    let (coding, weight) = item.split_once(';').unwrap_or((item, ""));
    let is_refused = weight.split_once('=').is_some_and(|(_, weight)| weight.trim().parse() == Ok(0.0));
    coding.trim().eq_ignore_ascii_case("gzip") && !is_refused
}

#[cfg(test)]
mod tests {
    use gateway::Options;
    use testkit::Web;

    use super::*;

    fn web() -> Web {
        Web::serve_with(routes(), Vec::new(), Options::default())
    }

    #[test]
    fn the_pages_take_at_most_250_kib() {
        let bytes: usize = ASSETS.iter().chain([&APPLICATION]).map(|file| file.gzip.len()).sum();
        assert!(bytes <= 250 * 1024, "the compressed pages have {bytes} bytes");
    }

    #[test]
    fn every_address_of_a_page_gives_the_application() {
        let web = web();
        for path in ["/", "/ui"] {
            let answer = web.get(path);
            assert_eq!((answer.status, answer.headers["location"].to_str().unwrap()), (307, "/ui/"));
        }
        for path in ["/ui/", "/ui/topics/app.js?search=a", "/ui/groups/%FF%2F/members"] {
            let answer = web.get(path);
            assert!(answer.text.contains(r#"src="/ui/assets/app.js""#), "{path}: {answer:?}");
            assert_eq!(answer.headers["content-security-policy"], POLICY);
            assert_eq!(answer.headers["x-frame-options"], "DENY");
        }
        assert!(web.get("/ui/assets/licences.txt").text.contains("preact"));
        assert_eq!(web.get("/ui/assets/other.js").status, 404);
    }

    #[test]
    fn the_root_of_a_rest_proxy_redirects_only_browsers() {
        let web =
            Web::serve_with(routes(), Vec::new(), Options { is_rest_proxy: true, ..Options::default() });
        let answer = web.get("/");
        assert_eq!((answer.status, answer.text.as_str()), (200, "{}"));
        assert_eq!(web.header("accept", "text/html,*/*;q=0.8").get("/").status, 307);
    }

    #[test]
    fn only_clients_that_accept_gzip_get_it() {
        let web = web();
        for (accepted, is_gzip) in
            [("br, GZip", true), ("gzip ; q=0.5", true), ("gzip;q=0.0, br", false), ("identity", false)]
        {
            let answer = web.header("accept-encoding", accepted).get("/ui/assets/app.css");
            assert_eq!(answer.headers["content-type"], "text/css; charset=utf-8");
            assert_eq!(answer.headers.contains_key("content-encoding"), is_gzip, "{accepted}");
            assert_eq!(answer.text.contains("color-scheme"), !is_gzip, "{accepted}");
        }
    }

    #[test]
    fn a_file_that_the_browser_has_is_not_sent_again() {
        let web = web();
        let tag = web.get("/ui/assets/app.js").headers["etag"].to_str().unwrap().to_owned();
        let web = web.header("if-none-match", &format!("\"older\", {tag}"));
        let answer = web.get("/ui/assets/app.js");
        assert_eq!((answer.status, answer.text.as_str()), (304, ""));
        assert_eq!(web.get("/ui/assets/app.css").status, 200);
    }
}

//! Builds a router at the first request, so that an unused service costs nothing.

use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::extract::Request;
use hyper::service::Service;
use hyper_util::service::TowerToHyperService;

pub fn lazy(build: impl FnOnce() -> Router + Send + 'static) -> Router {
    let router = Arc::new(LazyLock::new(build));
    Router::new().fallback(move |request: Request| async move {
        let Ok(response) = TowerToHyperService::new(Router::clone(&router)).call(request).await;
        response
    })
}

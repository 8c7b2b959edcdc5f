//! Declares routes with their part of the OpenAPI document. It works like `utoipa_axum::routes!`, but gives all handlers
//! one type, so that axum's services are compiled once instead of once for each handler.

use std::sync::Arc;

use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use futures_util::future::BoxFuture;
use utoipa::openapi::path::{HttpMethod, Operation};
use utoipa_axum::PathItemExt;
use utoipa_axum::router::UtoipaMethodRouter;

use crate::Gateway;

/// The handlers of one path, each with `#[utoipa::path]`: `Routes::new().routes(routes!(list, create))`.
#[macro_export]
macro_rules! routes {
    ($($handler:path),+ $(,)?) => {{
        let mut path = $crate::routing::PathRoutes::default();
        $(
            let description = utoipa_axum::routes!(@resolve_types $handler : (path.0));
            $crate::routing::add(&mut path, description, $crate::routing::AnyHandler::new($handler));
        )+
        path
    }};
}

pub type PathRoutes = UtoipaMethodRouter<Arc<Gateway>>;
type ResponseFuture = BoxFuture<'static, Response>;

#[derive(Clone)]
pub struct AnyHandler(Arc<dyn Fn(Request, Arc<Gateway>) -> ResponseFuture + Send + Sync>);

impl AnyHandler {
    pub fn new<T>(handler: impl Handler<T, Arc<Gateway>, Future = ResponseFuture>) -> AnyHandler {
        AnyHandler(Arc::new(move |request, gateway| handler.clone().call(request, gateway)))
    }
}

impl Handler<(), Arc<Gateway>> for AnyHandler {
    type Future = ResponseFuture;

    fn call(self, request: Request, gateway: Arc<Gateway>) -> ResponseFuture {
        (self.0)(request, gateway)
    }
}

pub fn add(routes: &mut PathRoutes, description: (String, Operation, Vec<HttpMethod>), handler: AnyHandler) {
    let (_, paths, router) = routes;
    let (path, operation, methods) = description;
    for method in &methods {
        *router = std::mem::take(router).on(method.to_method_filter(), handler.clone());
    }
    paths.add_path_operation(path, methods, operation);
}

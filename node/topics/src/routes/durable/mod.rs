//! Topics by the Durable Streams protocol (<https://github.com/durable-streams/durable-streams>), under `/v1/stream/NAME`.

mod content;
mod headers;
mod order;
mod read;
mod write;

use super::ApiState;
use axum::{Extension, Router, middleware::map_response, response::Response, routing::put};

pub(super) fn routes() -> Router<ApiState> {
    let methods = put(write::create)
        .post(write::append)
        .delete(write::delete)
        .head(read::head)
        .get(read::get);
    // Another member chose content and type: a browser must not run them as this node's page.
    let inert = async |response: Response| {
        let headers = [
            ("x-content-type-options", "nosniff"),
            ("content-security-policy", "sandbox; default-src 'none'"),
            ("cross-origin-resource-policy", "same-origin"),
        ];
        (headers, response)
    };
    Router::new()
        .route("/v1/stream/{*name}", methods)
        .layer(Extension(order::Order::default()))
        .layer(map_response(inert))
}

//! What people get who open an address in a browser: the page that a damaged link meant, and a page in place of a refusal in JSON.

use axum::{
    body::to_bytes,
    extract::Request,
    http::{Method, Uri, header},
    middleware::Next,
    response::{IntoResponse, Redirect, Response},
};
use hamlet_base::error::Failure;
use hamlet_web::REFUSAL;
use quick_xml::escape::escape;

/// The pages to which links are passed around.
const PAGES: [&str; 6] = ["", "admin", "chat", "embed", "studio", "w"];
const POLICY: &str = "default-src 'none'; script-src 'self'; connect-src 'self'; style-src 'unsafe-inline'; img-src data:; base-uri 'none'";
const MAX_REFUSAL_BYTES: usize = 64 << 10;

/// Marks the answer to a request for which there is no route. Its text is for those who write programs or set up proxies.
#[derive(Clone, Copy)]
pub(super) struct NoRoute;

/// The middleware. It goes outside the guard.
pub(super) async fn answer(request: Request, next: Next) -> Response {
    // Java's clients accept `text/html` by default, but only browsers name this.
    let accepted = request.headers().get(header::ACCEPT);
    let is_person = request.method() == Method::GET
        && accepted.is_some_and(|it| {
            it.to_str()
                .is_ok_and(|it| it.contains("application/xhtml+xml"))
        });
    if !is_person {
        return next.run(request).await;
    }
    if let Some(meant) = repaired(request.uri()) {
        return Redirect::temporary(&meant).into_response();
    }
    let root = root(request.uri());
    let response = next.run(request).await;
    let is_json = response
        .headers()
        .get(header::CONTENT_TYPE)
        .is_some_and(|it| it == "application/json");
    if !is_json || response.status().as_u16() < 400 {
        return response;
    }
    let (mut head, body) = response.into_parts();
    let body = to_bytes(body, MAX_REFUSAL_BYTES).await.unwrap_or_default();
    let reason = match head.extensions.get::<NoRoute>() {
        Some(NoRoute) => {
            "There is no page at this address. Open the whole link that you were given.".to_owned()
        }
        None => serde_json::from_slice(&body)
            .map_or_else(|_| head.status.to_string(), |it: Failure| it.error),
    };
    head.headers.remove(header::CONTENT_LENGTH);
    head.headers.remove(header::CONTENT_TYPE);
    let headers = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::CACHE_CONTROL, "no-store"),
        (header::REFERRER_POLICY, "no-referrer"),
    ];
    let page = REFUSAL
        .replace("{root}", &root)
        .replace("{reason}", &escape(&reason));
    (head, headers, page).into_response()
}

/// The way from an address to the root. It is relative, since a reverse proxy may have stripped its own path.
fn root(uri: &Uri) -> String {
    let depth = uri.path().matches('/').count().saturating_sub(1);
    format!("./{}", "../".repeat(depth))
}

/// The address that was meant, if its `#` was escaped, or if it has taken in the punctuation of a sentence.
fn repaired(uri: &Uri) -> Option<String> {
    let whole = uri.path().strip_prefix('/')?;
    // Some trackers append their parameter with an `&` even if there is no query.
    let path = whole.split_once('&').map_or(whole, |it| it.0);
    let split = path.split_once("%23").or_else(|| path.split_once("%2523"));
    let before = split.map_or(path, |it| it.0);
    let (page, rest) = before.split_at(before.bytes().take_while(u8::is_ascii_alphabetic).count());
    // All that follows a `%` by up to two characters is an escape.
    let mut plain = rest
        .split('%')
        .enumerate()
        .flat_map(|(at, it)| it.bytes().skip(2 * at.min(1)));
    if page == whole || !PAGES.contains(&page) || plain.any(|it| it.is_ascii_alphanumeric()) {
        return None;
    }
    let query = uri.query().map_or(String::new(), |it| format!("?{it}"));
    let fragment = split.map_or(String::new(), |it| format!("#{}", it.1));
    let meant = format!("{}{page}{query}{fragment}", root(uri));
    meant.is_ascii().then_some(meant)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_link_leads_to_the_page_that_it_meant() {
        for (damaged, meant) in [
            ("/%23Ab-c.D_e", "./#Ab-c.D_e"),
            ("/%2523Abc?fbclid=1", "./?fbclid=1#Abc"),
            ("/w%23Abc).", "./w#Abc)."),
            ("/embed/%23Abc", "./../embed#Abc"),
            ("/).", "./"),
            ("/&fbclid=x", "./"),
            ("/%E3%80%82", "./"),
            ("/w%3E?show=2", "./w?show=2"),
            ("//", "./../"),
        ] {
            assert_eq!(
                repaired(&damaged.parse().unwrap()).as_deref(),
                Some(meant),
                "{damaged}"
            );
        }
        for other in [
            "/",
            "/w",
            "/admin.json",
            "/chat.ws",
            "/chat/chat.css",
            "/other%23Abc",
            "//example.org",
            "/%2Fexample.org",
        ] {
            assert_eq!(repaired(&other.parse().unwrap()), None, "{other}");
        }
    }
}

//! A report is one HTML file with inline SVG, in light and dark. It has no script, and fetches nothing.

mod axis;
pub mod plot;

pub use axis::{Axis, label};

use hamlet_version::VERSION;
use maud::{DOCTYPE, Html, ToHtml, html};

const STYLE: Html = Html::from_already_escaped_const(include_str!("report.css"));

/// The page around these cards. `kind` names the experiment, above the title.
pub fn page(kind: &str, title: &str, subtitle: &str, cards: Html) -> String {
    file(html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) }
                style { (STYLE) }
            }
            body {
                header {
                    p.mark { "Hamlet " (VERSION) " · " (kind) }
                    h1 { (title) }
                    p.subtitle { (subtitle) }
                }
                main { (cards) }
            }
        }
    })
}

/// A part of a page, with a heading.
pub fn card(title: &str, body: impl ToHtml) -> Html {
    html! { section.card { h2 { (title) } (body) } }
}

/// The text of an HTML or SVG file. Control characters become spaces, since XML has no escape for most of them.
pub fn file(document: Html) -> String {
    let is_control = |it: char| it.is_control() && it != '\n';
    document.into_string().replace(is_control, " ") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_stays_text() {
        let text = "<script>\"&\u{1b}";
        let page = page(text, text, text, card(text, text));
        assert_eq!(page.matches("&lt;script&gt;&quot;&amp; ").count(), 6);
        assert!(!page.contains("<script"));
    }
}

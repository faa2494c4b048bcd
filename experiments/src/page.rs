//! A report as one HTML file that fetches nothing.

use hamlet_learning_lab::{graph::picture::escape, report::STYLE};

const MORE_STYLE: &str = "th, td { width: auto; font: inherit; font-size: 14px; overflow-wrap: normal; }\n\
    td.figure { white-space: nowrap; font-variant-numeric: tabular-nums; }\n\
    pre { margin: 0; overflow-x: auto; font-size: 13px; }\n";

/// The page around these cards.
pub fn page(title: &str, subtitle: &str, cards: &str) -> String {
    let (title, subtitle) = (escape(title), escape(subtitle));
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n<title>{title}</title>\n\
         <style>\n{STYLE}{MORE_STYLE}</style>\n</head>\n<body>\n<header>\n<h1>{title}</h1>\n\
         <p class=\"subtitle\">{subtitle}</p>\n</header>\n<main>\n{cards}</main>\n</body>\n</html>\n"
    )
}

/// A card whose `body` is HTML.
pub fn card(title: &str, body: &str) -> String {
    format!(
        "<section class=\"card\">\n<h2>{}</h2>\n{body}</section>\n",
        escape(title)
    )
}

/// A paragraph of text.
pub fn paragraph(text: &str) -> String {
    format!("<p>{}</p>\n", escape(text))
}

/// Text with its lines and blanks as they are.
pub fn verbatim(text: &str) -> String {
    let lines: Vec<String> = text.lines().map(escape).collect();
    format!("<pre>{}</pre>\n", lines.join("\n"))
}

//! Picks elements out of a gateway's XML by their local names.

use quick_xml::{Reader, escape::unescape, events::Event};
use std::{borrow::Cow, str::FromStr};

/// The XML inside each element of this name, as far as the document is well-formed.
pub(super) fn elements<'a>(xml: &'a str, name: &str) -> Vec<Cow<'a, str>> {
    let mut reader = Reader::from_str(xml.trim_start_matches('\u{feff}'));
    let mut found = Vec::new();
    loop {
        match reader.read_event() {
            Ok(Event::Start(tag)) if tag.local_name().as_ref() == name => {
                match reader.read_text(tag.name()) {
                    Ok(inside) => found.push(inside.into_inner()),
                    Err(_) => return found,
                }
            }
            Ok(Event::Eof) | Err(_) => return found,
            Ok(_) => {}
        }
    }
}

/// The text of the first element of this name, parsed.
pub(super) fn value<T: FromStr>(xml: &str, name: &str) -> Option<T> {
    let inside = elements(xml, name).into_iter().next()?;
    unescape(inside.trim()).ok()?.parse().ok()
}

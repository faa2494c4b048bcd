//! Which events the shows of a channel cause, also across restarts.

use hamlet_channel::archive::SOUND_CHECK_MS;
use hamlet_video::show::{Phase, Source};
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Event {
    Begin,
    /// A show goes on that was ended by stopping the node.
    Resume,
    End,
}

impl Event {
    pub fn name(self) -> &'static str {
        match self {
            Event::Begin => "begin",
            Event::Resume => "resume",
            Event::End => "end",
        }
    }
}

/// A show that was announced. The last one is in `on-show.json`.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Show {
    number: u64,
    source: String,
    title: String,
    pub recording: Option<u64>,
    /// When it was first and last seen live.
    pub begun_unix_ms: u64,
    pub last_unix_ms: u64,
    /// Whether its last event was the end.
    pub has_ended: bool,
}

impl Show {
    /// The environment of the program.
    pub fn variables(self, event: Event, link: &str) -> Vec<(&'static str, String)> {
        let is_short = self.last_unix_ms < self.begun_unix_ms + SOUND_CHECK_MS;
        let sound_check = (event == Event::End).then_some(is_short);
        vec![
            ("HAMLET_EVENT", event.name().into()),
            ("HAMLET_SHOW", self.number.to_string()),
            ("HAMLET_SOURCE", self.source),
            ("HAMLET_TITLE", self.title),
            ("HAMLET_LINK", link.into()),
            ("HAMLET_RECORDING", text(self.recording)),
            ("HAMLET_SOUND_CHECK", text(sound_check)),
        ]
    }

    fn end(&mut self) -> Option<(Event, Show)> {
        (!std::mem::replace(&mut self.has_ended, true)).then(|| (Event::End, self.clone()))
    }
}

fn text(value: Option<impl ToString>) -> String {
    value.map(|it| it.to_string()).unwrap_or_default()
}

fn name(source: Source) -> &'static str {
    match source {
        Source::Input => "input",
        Source::Loop => "loop",
        Source::Encoder => "encoder",
        Source::Browser => "browser",
    }
}

pub(super) struct Announced {
    last: Option<Show>,
    was_live: bool,
}

impl Announced {
    pub fn after(last: Option<Show>) -> Announced {
        Announced {
            last,
            was_live: false,
        }
    }

    pub fn last(&self) -> Option<&Show> {
        self.last.as_ref()
    }

    pub fn live(&mut self) -> Option<&mut Show> {
        self.last.as_mut().filter(|_| self.was_live)
    }

    /// Takes the source that is live now, if any is, and the channel's title.
    pub fn look(&mut self, unix_ms: u64, live: Option<Source>, title: &str) -> Vec<(Event, Show)> {
        let (was_live, live) = (self.was_live, live.map(name));
        self.was_live = live.is_some();
        let is_over = |show: &Show| {
            let pause = Duration::from_millis(unix_ms.abs_diff(show.last_unix_ms));
            !was_live && Phase::after(pause) == Phase::Over
                || live.is_some_and(|it| it != show.source || !was_live && show.title != title)
        };
        let goes_on = self.last.as_ref().is_some_and(|it| !is_over(it));
        let ended = self.last.as_mut().filter(|_| !goes_on);
        let mut events = Vec::from_iter(ended.and_then(Show::end));
        match (live, self.last.as_mut().filter(|_| goes_on)) {
            (None, _) => {}
            (Some(_), Some(show)) => {
                (show.title, show.last_unix_ms) = (title.into(), unix_ms);
                if std::mem::take(&mut show.has_ended) {
                    events.push((Event::Resume, show.clone()));
                }
            }
            (Some(source), None) => {
                let show = Show {
                    number: self
                        .last
                        .as_ref()
                        .map_or(1, |it| it.number.saturating_add(1)),
                    source: source.into(),
                    title: title.into(),
                    recording: None,
                    begun_unix_ms: unix_ms,
                    last_unix_ms: unix_ms,
                    has_ended: false,
                };
                events.push((Event::Begin, self.last.insert(show).clone()));
            }
        }
        events
    }

    /// The node stops, perhaps for good.
    pub fn stop(&mut self) -> Option<(Event, Show)> {
        self.last.as_mut()?.end()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The events of these seconds. A letter is a source, in capitals under another title; `.` is a pause, `!` a crash, and `|` a stop.
    fn events(seconds: &str) -> String {
        let (mut announced, mut events) = (Announced::after(None), Vec::new());
        for (second, what) in (100..).zip(seconds.chars()) {
            let title = if what.is_uppercase() { "other" } else { "" };
            let live = match what.to_ascii_lowercase() {
                'e' => Some(Source::Encoder),
                'l' => Some(Source::Loop),
                _ => None,
            };
            events.extend(announced.look(1000 * second, live, title));
            events.extend((what == '|').then(|| announced.stop()).flatten());
            if "|!".contains(what) {
                announced = Announced::after(announced.last);
            }
        }
        let told = events.into_iter().map(|(event, show)| {
            let variables = show.variables(event, "");
            format!("{} {} {}", variables[0].1, variables[1].1, variables[6].1)
        });
        Vec::from_iter(told.map(|it| it.trim().to_owned())).join(", ")
    }

    #[test]
    fn each_show_begins_once_and_has_an_end() {
        let (show, pause, over) = ("e".repeat(40), ".".repeat(25), ".".repeat(31));
        for (seconds, expected) in [
            (format!("e{pause}eE"), "begin 1"),
            (format!("{show}{over}e"), "begin 1, end 1 true, begin 2"),
            (
                format!("{show}!{pause}{show}{over}"),
                "begin 1, end 1 false",
            ),
            (format!("e!{over}{over}|"), "begin 1, end 1 true"),
            (format!("e|{over}e"), "begin 1, end 1 true, begin 2"),
            (
                format!("{show}|{show}|"),
                "begin 1, end 1 true, resume 1, end 1 false",
            ),
            (
                "le.E".into(),
                "begin 1, end 1 true, begin 2, end 2 true, begin 3",
            ),
            ("e!l".into(), "begin 1, end 1 true, begin 2"),
        ] {
            assert_eq!(events(&seconds), expected, "{seconds}");
        }
    }
}

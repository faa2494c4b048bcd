//! Who can reach a channel, and what its streamer has agreed to for that.

use super::{Channel, lock};
use hamlet_base::error::Failure;
use hamlet_peer::config::Origin;
use serde::{Deserialize, Serialize};
use std::{fmt, net::IpAddr};
use tokio::sync::watch;

/// What the terminal, the admin page and `hamlet doctor` all say.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reach {
    /// Who can watch, and what was tried.
    pub says: String,
    /// Empty if there is none.
    pub next_step: String,
    /// Whether something that the streamer has asked for does not work.
    pub has_failed: bool,
    /// Whether viewers are to come through a front or a tunnel. The channel then needs no open port.
    pub is_indirect: bool,
}

impl fmt::Display for Reach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.next_step.is_empty() {
            true => f.write_str(&self.says),
            false => write!(f, "{} {}", self.says, self.next_step),
        }
    }
}

/// What follows if the streamer agrees; `None` for what does not apply to this channel.
#[derive(Clone, Default)]
pub struct Question {
    pub if_forwarded: Option<String>,
    pub if_certified: Option<String>,
    pub if_tunnelled: Option<String>,
}

/// What the streamer agrees to or refuses. `None` leaves the earlier answer.
#[derive(Clone, Copy, Default)]
pub struct Answer {
    pub forwards_ports: Option<bool>,
    pub accepts_terms: Option<bool>,
    pub trusts_tunnel: Option<bool>,
}

impl Channel {
    /// Whether the router may forward the channel's ports; `None` until the streamer has answered.
    pub fn forwards_ports(&self) -> Option<bool> {
        let is_answered = self.state().stored.forwards_ports.is_some();
        Some(*self.forwarding.borrow()).filter(|it| *it || is_answered)
    }

    /// The same for a certificate. Its option holds until the streamer answers during this run.
    pub fn accepts_terms(&self) -> Option<bool> {
        self.state().accepts_terms
    }

    /// The question, while it is open. It is asked once: any answer or option settles it. With a tunnel, only that is in question.
    pub fn question(&self) -> Option<Question> {
        if self.tunnel().is_some() {
            return self.tunnel_question().map(|it| Question {
                if_tunnelled: Some(it),
                ..Question::default()
            });
        }
        let question = self.setup().question.clone();
        let is_open = (self.options.has_front || self.forwards_ports().is_none())
            && self.accepts_terms().is_none();
        (is_open && (question.if_forwarded.is_some() || question.if_certified.is_some()))
            .then_some(question)
    }

    /// Signals each answer, also one that changes nothing: that asks to try again.
    pub fn answers(&self) -> watch::Receiver<bool> {
        self.forwarding.subscribe()
    }

    /// Remembers an answer. It takes effect at once, and then blocks.
    pub fn answer(&self, answer: Answer) -> Result<(), Failure> {
        self.change(|stored| {
            stored.forwards_ports = answer.forwards_ports.or(stored.forwards_ports);
            let terms = stored.terms(self.options.has_front);
            *terms = answer.accepts_terms.or(*terms);
        });
        if answer.accepts_terms.is_some() {
            self.state().accepts_terms = answer.accepts_terms;
        }
        if let Some(trusts) = answer.trusts_tunnel {
            let state = &mut *self.state();
            let trusted = state.tunnel.as_ref().filter(|_| trusts);
            state.stored.trusted_tunnel = trusted.map(ToString::to_string);
            (state.refuses_tunnel, state.is_saved) = (!trusts, false);
        }
        self.forwarding
            .send_modify(|it| *it = answer.forwards_ports.unwrap_or(*it));
        self.save_change()
    }

    /// Tells the chat the channel's site. Nobody has reached one that `is_new`.
    pub(crate) fn note_site(&self, site: &Origin, is_new: bool) {
        self.state().reached_from_outside &= !is_new;
        lock(&self.chat).set_site(site.to_string());
    }

    /// The IP address that the https links which it has given out name.
    pub fn certified(&self) -> Option<IpAddr> {
        self.state().stored.certified
    }

    /// Whether it has ever given out such links.
    pub fn was_certified(&self) -> bool {
        self.state().stored.was_certified
    }

    /// Remembers that address, or that none of those links works any more. It takes effect at once, and then blocks.
    pub fn note_certified(&self, address: Option<IpAddr>) -> Result<(), Failure> {
        self.change(|stored| {
            stored.certified = address;
            stored.was_certified |= address.is_some();
        });
        self.save_change()
    }
}

impl Question {
    pub fn heading(&self) -> &'static str {
        match (&self.if_tunnelled, &self.if_forwarded) {
            (Some(_), _) => "Trust this tunnel with your private channel?",
            (_, Some(_)) => "Open this channel to the Internet?",
            _ => "Give this channel an https link?",
        }
    }

    /// All that follows, in a few lines.
    pub fn text(&self) -> String {
        let parts = [&self.if_forwarded, &self.if_certified, &self.if_tunnelled];
        Vec::from_iter(parts.into_iter().flatten().map(String::as_str)).join("\n")
    }

    /// The answer to all that it asks.
    pub fn answered(&self, agrees: bool) -> Answer {
        Answer {
            forwards_ports: self.if_forwarded.as_ref().map(|_| agrees),
            accepts_terms: self.if_certified.as_ref().map(|_| agrees),
            trusts_tunnel: self.if_tunnelled.as_ref().map(|_| agrees),
        }
    }
}

//! Asks the streamer once whether to open the channel to the Internet: by the router's ports, and with a certificate.

use super::{super::acme::LETS_ENCRYPT, layout::Layout};
use hamlet_base::{os::terminal, tasks::blocking};
use hamlet_channel::channel::{Channel, reach::Question};
use std::{future::pending, sync::Arc};
use tracing::{info, warn};

/// What the streamer is asked to agree to. `directory` is that of the certificate authority.
pub(super) fn question(layout: &Layout, directory: &str) -> Question {
    let has_https = layout.may_certify || layout.has_certificate || layout.site.is_secure();
    let is_kept_local = layout.needs_https && !has_https;
    let ports = match layout.maps_web_port && !is_kept_local {
        true => format!("ports {} and {}", layout.web_port, layout.peer_port),
        false => format!("port {}, for viewers who run a node", layout.peer_port),
    };
    let who = match (layout.is_private, is_kept_local) {
        (_, true) => {
            "They still need an invitation. Once the channel has HTTPS, the port of its page is forwarded too."
        }
        (true, _) => "Viewers still need a link or an invitation.",
        _ => "Anybody with the channel's address could then watch.",
    };
    let (authority, terms) = match directory {
        LETS_ENCRYPT => ("Let's Encrypt", " (https://letsencrypt.org/repository/)"),
        other => (other, ""),
    };
    let whose = if layout.has_front {
        "the front's"
    } else {
        "your"
    };
    let if_forwarded = format!("Hamlet would ask your router to forward {ports}.\n{who}");
    let if_certified = format!(
        "For an https link, Hamlet would get a certificate for {whose} public IP address\nfrom {authority}, and open port 443 or 80 there for a moment each time.\nYou thereby accept its terms{terms}.\nThe address and the dates are published for good, in Certificate Transparency logs."
    );
    Question {
        if_forwarded: layout.has_router.then_some(if_forwarded),
        if_certified: layout.may_certify.then_some(if_certified),
        if_tunnelled: None,
    }
}

/// Asks in the terminal, if there is one that is not the channel's input. The show does not wait, and the admin page may answer instead.
#[expect(clippy::disallowed_methods, reason = "off the runtime")]
pub(crate) async fn ask(channel: &Arc<Channel>, may_read: bool) -> ! {
    let mut answers = channel.answers();
    let Some(asked) = channel.question() else {
        pending().await
    };
    if !may_read || !terminal::is_attended() {
        if asked.if_forwarded.is_some() {
            let option = asked
                .if_certified
                .as_ref()
                .map_or("--forward-ports", |_| "--acme");
            info!(
                "the router is not asked to open this channel to the Internet until you agree, on the admin page or with {option}"
            );
        }
        pending().await
    }
    let (heading, text) = (asked.heading(), asked.text());
    let question = format!("\n{heading}\n{text}\nType y or n, and press Enter.");
    let typed = async {
        loop {
            let question = question.clone();
            blocking(move || eprintln!("{question}")).await;
            match terminal::read_line().await.as_deref().map(parse) {
                Some(Some(answer)) => return answer,
                Some(None) => {}
                None => pending().await,
            }
        }
    };
    tokio::select! {
        agrees = typed => {
            let (channel, answer) = (channel.clone(), asked.answered(agrees));
            if let Err(failure) = blocking(move || channel.answer(answer)).await {
                warn!("{failure}");
            }
        }
        _ = answers.changed() => {}
    }
    info!("the admin page changes your answer");
    pending().await
}

fn parse(line: &str) -> Option<bool> {
    match line.trim().to_lowercase().as_str() {
        "y" | "yes" => Some(true),
        "n" | "no" => Some(false),
        _ => None,
    }
}

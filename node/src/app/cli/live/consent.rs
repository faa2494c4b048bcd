//! Asks the streamer once whether the router may open the channel to the Internet.

use super::router::Router;
use crate::{api::channel::Channel, os::terminal, tasks::blocking};
use std::{future::pending, sync::Arc};
use tracing::{info, warn};

/// Asks in the terminal, if there is one that is not the channel's input. The show does not wait, and the admin page may answer instead.
#[expect(clippy::disallowed_methods, reason = "off the runtime")]
pub(super) async fn ask(channel: &Arc<Channel>, router: &Router, may_read: bool) -> ! {
    let mut answers = channel.answers();
    if !channel.setup().asks_to_forward || channel.forwards_ports().is_some() {
        pending().await
    }
    if !may_read || !terminal::is_attended() {
        info!(
            "the router is not asked to open this channel to the Internet until you agree, on the admin page or with --forward-ports"
        );
        pending().await
    }
    let who = match channel.is_private() {
        true => "Viewers still need a link or an invitation.",
        false => "Anybody with its address could then watch.",
    };
    let question = format!(
        "\nOpen this channel to the Internet? Hamlet would ask your router to forward {}.\n{who} Type y or n, and press Enter.\n",
        router.ports_to_forward()
    );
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
        answer = typed => {
            let channel = channel.clone();
            if let Err(failure) = blocking(move || channel.answer(answer)).await {
                warn!("{failure}");
            }
        }
        _ = answers.changed() => {}
    }
    match channel.forwards_ports() {
        Some(true) => {
            info!("Hamlet asks your router, now and at each start; the admin page changes that")
        }
        _ => {
            info!("Hamlet does not ask your router; the admin page or --forward-ports changes that")
        }
    }
    pending().await
}

fn parse(line: &str) -> Option<bool> {
    match line.trim().to_lowercase().as_str() {
        "y" | "yes" => Some(true),
        "n" | "no" => Some(false),
        _ => None,
    }
}

//! Asks the streamer once whether the router may open the channel to the Internet.

use hamlet_base::{os::terminal, tasks::blocking};
use hamlet_channel::channel::Channel;
use std::{future::pending, sync::Arc};
use tracing::{info, warn};

/// Asks in the terminal, if there is one that is not the channel's input. The show does not wait, and the admin page may answer instead.
#[expect(clippy::disallowed_methods, reason = "off the runtime")]
pub(super) async fn ask(channel: &Arc<Channel>, may_read: bool) -> ! {
    let mut answers = channel.answers();
    let if_forwarded = channel.setup().if_forwarded.clone();
    let (Some(if_forwarded), None) = (if_forwarded, channel.forwards_ports()) else {
        pending().await
    };
    if !may_read || !terminal::is_attended() {
        info!(
            "the router is not asked to open this channel to the Internet until you agree, on the admin page or with --forward-ports"
        );
        pending().await
    }
    let question = format!(
        "\nOpen this channel to the Internet?\n{if_forwarded}\nType y or n, and press Enter."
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

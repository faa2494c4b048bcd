//! `hamlet channel`

use super::{addresses, folder::NodeArguments, output};
use clap::Args;
use hamlet_base::error::Failure;
use hamlet_channel::channel::{ChannelStatus, parse_title};
use hamlet_peer::config::LogSettings;
use hamlet_video::show::Phase;

/// Show the state of the channel that `hamlet live` runs, print its addresses, or change its title
#[derive(Args, Debug)]
pub(super) struct Arguments {
    /// Change the title; viewers see it at once
    #[arg(long, value_name = "TEXT", value_parser = parse_title, allow_hyphen_values = true)]
    title: Option<String>,
    /// Print its link, stream key and admin page, with the secrets that its log leaves out
    #[arg(long, conflicts_with = "title")]
    addresses: bool,
    #[command(flatten)]
    node: NodeArguments,
}

pub(super) async fn run(log: &LogSettings, arguments: &Arguments) -> Result<(), Failure> {
    let node = arguments.node.connect(log).await.map_err(|failure| {
        Failure::new(
            failure.kind,
            failure.error.replace("`hamlet node ", "`hamlet live "),
        )
    })?;
    if arguments.addresses {
        let addresses = node.addresses().await?;
        return match &arguments.node.json {
            Some(path) => output::json(path, &addresses),
            None => addresses::print(&addresses),
        };
    }
    let status = node.channel(arguments.title.clone()).await?;
    arguments.node.write(&status, || text(&status))
}

fn text(status: &ChannelStatus) -> String {
    let ChannelStatus {
        title, audience, ..
    } = status;
    let title = if title.is_empty() {
        "none (--title)"
    } else {
        title
    };
    let show = match (status.live, status.ended_unix_ms) {
        (true, _) => "live".to_owned(),
        _ if status.phase == Some(Phase::Interrupted) => {
            "interrupted; it goes on if its source returns".to_owned()
        }
        (false, Some(unix_ms)) => format!("the last one ended at {}", output::utc(unix_ms)),
        (false, None) => "none yet".to_owned(),
    };
    let outside = match status.reached_from_outside {
        true => "confirmed: somebody on the Internet has opened the page",
        false => "not confirmed: nobody on the Internet has opened the page yet",
    };
    let access = match status.private {
        true => "private; `hamlet link --list` shows its links",
        false => "public",
    };
    let reach = addresses::wrap(&status.reach.to_string());
    format!(
        "title     {title}\nshow      {show}\naudience  {audience}\naccess    {access}\noutside   {outside}\n          {reach}\n"
    )
}

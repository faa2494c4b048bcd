//! Prints a channel's addresses, and its link again whenever that changes.

use super::{
    super::{
        addresses::{for_log, print, print_link, print_where_secrets_are},
        output,
    },
    Arguments,
};
use hamlet_base::{error::Failure, tasks::blocking};
use hamlet_channel::{routes::channel::current_addresses, streaming::Streaming};
use std::io::{self, IsTerminal};

impl Arguments {
    /// A terminal that is paused holds up no show. `printed` has the links of the last call, which are not printed again.
    #[expect(clippy::disallowed_methods, reason = "off the runtime")]
    pub(super) async fn announce(
        &self,
        streaming: &Streaming,
        printed: &mut Option<[Option<String>; 2]>,
    ) -> Result<(), Failure> {
        let (addresses, tickets) = (current_addresses(streaming)?, streaming.tickets().clone());
        let links = [Some(addresses.watch.clone()), addresses.forwarded.clone()];
        let before = printed.replace(links.clone());
        let (json, folder) = (self.json.clone(), self.folder.folder());
        blocking(move || {
            // The link is to outlast a crash from when it is printed. A failure has become a diagnosis.
            let _ = tickets.save();
            match (json, before) {
                // Standard output has one JSON value.
                (Some(path), Some(_)) if path.as_os_str() == "-" => Ok(()),
                (Some(path), _) => output::json(&path, &addresses),
                (None, Some(before)) if before == links => Ok(()),
                (None, Some(_)) if io::stdout().is_terminal() => print_link(&addresses),
                (None, Some(_)) => print_link(&for_log(addresses)),
                (None, None) if io::stdout().is_terminal() => print(&addresses),
                (None, None) => {
                    print(&for_log(addresses))?;
                    print_where_secrets_are(&folder)
                }
            }
        })
        .await
    }
}

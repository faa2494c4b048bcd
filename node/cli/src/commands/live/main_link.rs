//! Keeps a private channel supplied with its main link.

use hamlet_base::diagnosis::{Diagnosis, Raised, Reason};
use hamlet_channel::{
    routes::links::private::main_link,
    streaming::Streaming,
    tickets::{links::Link, unix_s},
};
use std::{future::pending, time::Duration};
use tokio::time::sleep;
use tracing::warn;

const LOOK_EVERY: Duration = Duration::from_secs(5);

/// The link, or the diagnosis why there is none. A public channel has neither.
pub(super) struct MainLink(Option<Result<Link, Raised>>);

impl MainLink {
    /// Finds or creates it.
    pub fn of(streaming: &Streaming) -> MainLink {
        let is_private = streaming.channel().is_some_and(|it| it.is_private());
        MainLink(is_private.then(|| {
            main_link(streaming).map_err(|error| {
                let mut why = Diagnosis::of(Reason::NoLink, error);
                why.says = format!("the main link cannot be created: {}", why.says);
                streaming.diagnoses().raise(why)
            })
        }))
    }

    /// Creates another when it has expired, or could not be created. Revoking it creates none.
    pub async fn renew(mut self, streaming: &Streaming) -> ! {
        while let Some(link) = &self.0 {
            sleep(LOOK_EVERY).await;
            if link
                .as_ref()
                .is_ok_and(|it| it.ticket.terms.until_unix_s > unix_s())
            {
                continue;
            }
            self = MainLink::of(streaming);
            if matches!(self.0, Some(Ok(_))) {
                warn!(
                    "the channel has a new main link; the admin page and `hamlet link --list` show it"
                );
            }
        }
        pending().await
    }
}

//! The tunnel through which viewers come, at a provider of the streamer's choice.

use super::Channel;
use hamlet_base::error::{Failure, Kind};
use hamlet_peer::config::Origin;

/// Reads the public address of a tunnel. Providers also print it without its scheme.
pub fn parse_tunnel(text: &str) -> Result<Origin, String> {
    let text = text.trim().to_owned();
    let site = match text.contains("://") {
        true => Origin::with_path(&text),
        false => Origin::with_path(&format!("https://{text}")),
    };
    site.ok().filter(Origin::is_secure).ok_or_else(|| {
        "write the https address that the tunnel's program prints, such as https://desk.example.net"
            .to_owned()
    })
}

impl Channel {
    /// Begins with the tunnel that an option names, or else with the one from the admin page.
    pub fn allow_tunnel(&self, named: Option<Origin>) {
        self.setup().may_tunnel = true;
        let state = &mut *self.state();
        state.tunnel = named.or_else(|| parse_tunnel(state.stored.tunnel.as_deref()?).ok());
    }

    /// The tunnel, and whether it may be used. A provider may read along, so a private channel needs the streamer's consent.
    pub fn tunnel(&self) -> Option<(Origin, bool)> {
        let state = self.state();
        let site = state.tunnel.clone()?;
        let is_trusted = state.stored.trusted_tunnel == Some(site.to_string());
        Some((site, is_trusted || !self.is_private()))
    }

    /// What follows if the streamer trusts the tunnel, while that is unanswered.
    pub(super) fn tunnel_question(&self) -> Option<String> {
        let (site, is_trusted) = self.tunnel()?;
        (!is_trusted && !self.state().refuses_tunnel).then(|| {
            format!(
                "The provider of {site} learns your viewers' IP addresses.\nUnless it leaves TLS to this machine, it can also read the video, the chat and the links."
            )
        })
    }

    /// Uses and trusts this tunnel from now on; an empty text is none. It takes effect at once, and then blocks.
    #[expect(clippy::disallowed_methods, reason = "it is listed itself")]
    pub fn set_tunnel(&self, text: &str) -> Result<(), Failure> {
        if !self.setup().may_tunnel {
            let text = "This channel has a site or a certificate from its options. Start it without them to use a tunnel.";
            return Err(Failure::new(Kind::Refused, text));
        }
        let site = (!text.trim().is_empty()).then(|| parse_tunnel(text));
        let site = site
            .transpose()
            .map_err(|it| Failure::new(Kind::Input, it))?;
        self.change(|stored| stored.tunnel = site.as_ref().map(ToString::to_string));
        self.state().tunnel = site;
        self.answer(super::reach::Answer {
            trusts_tunnel: Some(true),
            ..Default::default()
        })
    }
}

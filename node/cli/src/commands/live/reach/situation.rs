//! Decides which link a channel shows, whether its port is forwarded, and what its streamer is told.
//!
//! A link on the Internet is plain HTTP only if the channel is public, and nobody has been promised HTTPS.

use super::{
    super::host::Host,
    certificate::{Address, State},
    layout::Layout,
    tunnel::Checked,
};
use crate::front::Link;
use hamlet_channel::channel::reach::Reach;
use hamlet_peer::config::Origin;
use hamlet_transport::swarm::{is_carrier_grade, is_local};
use std::{
    net::{IpAddr, SocketAddr},
    time::SystemTime,
};

const LOCAL_ONLY: &str = "this network only, not encrypted";
const SETTING_UP: &str = "Only your own network can watch for now. Hamlet is setting up HTTPS, and then shows the link for the Internet.";
const ELSEWHERE: &str = "Use a friend's front (--front) or a tunnel (--tunnel), or ask your provider for a public IPv4 address.";

pub(super) enum Tunnelled {
    Untrusted,
    Unchecked(Origin),
    Checked(Checked),
}

/// How things stand at one moment.
pub(super) struct Situation<'a> {
    pub layout: &'a Layout,
    pub now: SystemTime,
    pub may_forward: bool,
    /// `None` unless the streamer wants a certificate for the IP address.
    pub certificate: Option<State>,
    pub was_certified: bool,
    pub tunnel: Option<Tunnelled>,
    pub front: Option<Link>,
    /// The router's address for the web port, and whether it has only just been asked for one.
    pub mapping: Option<SocketAddr>,
    pub awaits_router: bool,
}

/// What follows from it.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Outcome {
    pub site: Origin,
    pub forwarded: Option<Origin>,
    pub lan: Option<Origin>,
    pub caution: Option<&'static str>,
    pub reach: Reach,
    /// Whether `site` is a tunnel's.
    pub is_tunnelled: bool,
    /// Whether a better link is on its way.
    pub is_pending: bool,
}

impl Situation<'_> {
    pub fn opens_web_port(&self) -> bool {
        self.layout.maps_web_port
            && self.may_forward
            && self.tunnel.is_none()
            && !self.is_kept_local()
    }

    pub fn outcome(&self) -> Outcome {
        let mut outcome = match (&self.tunnel, &self.front) {
            (Some(tunnel), _) => self.through(tunnel),
            (_, Some(link)) => self.by_front(link),
            _ => return self.direct(),
        };
        outcome.reach.is_indirect = true;
        outcome
    }

    fn direct(&self) -> Outcome {
        let Layout { site, lan_site, .. } = self.layout;
        // The router may grant another port.
        let is_local = self.is_kept_local() || self.certified().is_some() && self.awaits_router;
        let certified = self.certified_site().filter(|_| !is_local);
        let has_lan_link = certified.is_some() && self.layout.behind_nat.is_some();
        let site = certified.unwrap_or_else(|| if is_local { lan_site } else { site }.clone());
        Outcome {
            caution: match is_local {
                true => Some(LOCAL_ONLY),
                false => (!site.is_secure()).then_some("not encrypted"),
            },
            site,
            forwarded: self.forwarded(),
            lan: has_lan_link.then(|| lan_site.clone()),
            reach: self.reach(),
            is_pending: self.is_ordering() || self.awaits_router,
            is_tunnelled: false,
        }
    }

    /// A front's link is shown while its address has a certificate, even if the front is away.
    fn by_front(&self, link: &Link) -> Outcome {
        let at = link.at.filter(|it| self.certified() == Some(it.ip()));
        let site = at.and_then(|it| Host::Ip(it.ip()).site(it.port(), true).ok());
        let reach = match (&self.certificate, &link.failure, &site) {
            (None, ..) => failed(
                "There is no link for the Internet, since a front needs a certificate.".to_owned(),
                "Agree to one on the admin page, or add --acme.".to_owned(),
            ),
            (_, Some(failure), _) => {
                let (cause, remedy) = sentences(failure);
                failed(format!("The front does not work: {cause}"), remedy)
            }
            (
                Some(State {
                    failure: Some(failure),
                    ..
                }),
                ..,
            ) => {
                let (cause, remedy) = sentences(failure);
                failed(
                    format!("The front is connected, but there is {cause}"),
                    remedy,
                )
            }
            (.., Some(site)) => Reach {
                says: format!("Viewers come through the front at {site}/"),
                ..Reach::default()
            },
            _ => Reach {
                says: SETTING_UP.to_owned(),
                ..Reach::default()
            },
        };
        let lan_site = &self.layout.lan_site;
        Outcome {
            forwarded: None,
            lan: site.as_ref().map(|_| lan_site.clone()),
            caution: site.is_none().then_some(LOCAL_ONLY),
            is_tunnelled: false,
            is_pending: site.is_none() && !reach.has_failed,
            site: site.unwrap_or(lan_site.clone()),
            reach,
        }
    }

    /// A tunnel's link is shown once it has worked, and then stays.
    fn through(&self, tunnel: &Tunnelled) -> Outcome {
        let (site, reach) = match tunnel {
            Tunnelled::Untrusted => (None, failed(
                "There is no link for the Internet, since the tunnel's provider may be able to read this private channel.".to_owned(),
                "If you trust it, agree or enter the tunnel on the admin page.".to_owned(),
            )),
            Tunnelled::Unchecked(site) => (None, Reach {
                says: format!("Hamlet is checking that {site} leads to this channel, and then shows its link."),
                ..Reach::default()
            }),
            Tunnelled::Checked(Checked { site, failure: None, .. }) => (Some(site), Reach {
                says: format!("Viewers come through the tunnel at {site}/"),
                ..Reach::default()
            }),
            Tunnelled::Checked(Checked { site, has_worked, failure: Some(failure) }) => {
                let (cause, next_step) = sentences(failure);
                let says = format!("The tunnel does not work: {cause}");
                (has_worked.then_some(site), failed(says, next_step))
            }
        };
        Outcome {
            site: site.unwrap_or(&self.layout.lan_site).clone(),
            forwarded: None,
            lan: None,
            caution: site.is_none().then_some(LOCAL_ONLY),
            reach,
            is_tunnelled: site.is_some(),
            is_pending: matches!(tunnel, Tunnelled::Unchecked(_)),
        }
    }

    /// The address for which there is a valid certificate.
    fn certified(&self) -> Option<IpAddr> {
        let state = self.certificate.as_ref()?;
        match state.address {
            Address::Is(ip) if state.until? > self.now => Some(ip),
            _ => None,
        }
    }

    fn certified_site(&self) -> Option<Origin> {
        let port = self.mapping.map_or(self.layout.web_port, |it| it.port());
        Host::Ip(self.certified()?).site(port, true).ok()
    }

    /// Whether it lacks a certificate, and nothing has failed yet.
    fn is_ordering(&self) -> bool {
        let may_succeed = |state: &State| match state.address {
            Address::NotLookedUp => true,
            Address::Unknown => false,
            Address::Is(ip) => !is_local(ip) && state.failure.is_none(),
        };
        self.certified().is_none() && self.certificate.as_ref().is_some_and(may_succeed)
    }

    fn is_kept_local(&self) -> bool {
        let is_promised = self.layout.must_certify || self.was_certified || self.is_ordering();
        let has_https = self.layout.site.is_secure() || self.layout.has_certificate;
        let needs_https = self.layout.needs_https || self.certificate.is_some() && is_promised;
        needs_https && !has_https && self.certified().is_none()
    }

    /// The page's site on the Internet, if the router forwards one.
    fn forwarded(&self) -> Option<Origin> {
        let external = self.mapping.filter(|_| self.opens_web_port())?;
        let host = match &self.layout.host {
            _ if self.certified().is_some() => return self.certified_site(),
            _ if is_local(external.ip()) => return None,
            name @ Host::Name(_) => name,
            Host::Ip(_) => &Host::Ip(external.ip()),
        };
        host.site(external.port(), self.layout.has_certificate).ok()
    }

    fn reach(&self) -> Reach {
        let reach = |says: String, next_step: String, has_failed| Reach {
            says,
            next_step,
            has_failed,
            is_indirect: false,
        };
        if let Some((says, next_step)) = self.second_nat() {
            return reach(says, next_step, self.may_forward);
        }
        if self.is_ordering() || self.certified().is_some() && self.awaits_router {
            return reach(SETTING_UP.to_owned(), String::new(), false);
        }
        let (says, next_step) = self.way_in();
        match self.failure() {
            Some((cause, remedy)) => reach(format!("{says} {cause}"), remedy, true),
            None => reach(says, next_step, false),
        }
    }

    /// Why there is no new certificate, and the remedy.
    fn failure(&self) -> Option<(String, String)> {
        let state = self.certificate.as_ref()?;
        let text = match state.address {
            Address::Unknown if self.layout.has_router && self.may_forward => {
                "your router tells no public address, which a certificate needs; switch UPnP on in the router, or name that address with --host. If the router's own page shows a private one, or one from 100.64 to 100.127, you are behind carrier-grade NAT, and need a front or a tunnel"
            }
            Address::Unknown => {
                "a certificate needs your public address; name it with --host, or let Hamlet ask your router"
            }
            _ => state.failure.as_ref()?,
        };
        let (cause, remedy) = sentences(text);
        Some((capitalised(&cause), remedy))
    }

    /// What to say if the address of the router, or of this machine, is behind a NAT that Hamlet cannot ask.
    fn second_nat(&self) -> Option<(String, String)> {
        let told = match self.certificate.as_ref().map(|it| it.address) {
            Some(Address::Is(ip)) => Some(ip),
            _ => self.mapping.map(|it| it.ip()),
        };
        let is_direct = !self.layout.has_proxy && !self.layout.is_on_loopback;
        let own = match self.layout.host {
            Host::Ip(ip) if is_direct && is_carrier_grade(ip) => Some(ip),
            _ => None,
        };
        let ip = told.or(own).filter(|it| is_local(*it))?;
        Some(match is_carrier_grade(ip) {
            true => (
                format!(
                    "Only your own network can watch: {ip} is behind carrier-grade NAT, so forwarding ports will not help."
                ),
                ELSEWHERE.to_owned(),
            ),
            false => (
                "Only your own network can watch: your router is behind another NAT.".to_owned(),
                format!(
                    "If that is yours too, forward there {}, to {ip}, and name its public address with --host. If not, it is carrier-grade NAT. {ELSEWHERE}",
                    self.ports()
                ),
            ),
        })
    }

    fn ports(&self) -> String {
        let (web, peer) = (self.layout.web_port, self.layout.peer_port);
        format!("ports {web} and {peer}, both TCP and UDP")
    }

    /// Who reaches the page, and what lets more in.
    fn way_in(&self) -> (String, String) {
        let (layout, ports) = (self.layout, self.ports());
        let own = match layout.host {
            Host::Ip(ip) if is_local(ip) => Some(ip),
            _ => None,
        };
        let for_https = match layout.may_certify && self.certificate.is_none() {
            true => "For HTTPS, agree to a certificate on the admin page, or add --acme.",
            false => "",
        };
        let acme = if layout.may_certify || layout.has_certificate {
            ""
        } else {
            ", and --acme for HTTPS"
        };
        let by_hand = |step: String| match layout.maps_web_port && !self.may_forward {
            true => format!(
                "{step} Hamlet can ask your router for that: agree on the admin page, or add --forward-ports."
            ),
            false => format!("{step} {for_https}"),
        };
        let (says, next_step) = match (self.forwarded(), self.certified_site(), own) {
            _ if self.is_kept_local() => (
                match layout.needs_https {
                    true => "Only your own network can watch, since a private channel crosses the Internet only by HTTPS.",
                    false => "Only your own network can watch until HTTPS works.",
                }.to_owned(),
                match layout.may_certify {
                    true => for_https,
                    false => "Add --acme with your public address or DNS name as --host, or use --tunnel.",
                }.to_owned(),
            ),
            _ if layout.has_proxy => (
                format!("Point your reverse proxy at port {}.", layout.web_port),
                format!(
                    "Tabs that relay need that port\nfor UDP, and viewers who run a node need --host and port {}.",
                    layout.peer_port
                ),
            ),
            _ if layout.is_on_loopback => (
                "Only this machine reaches the page (--web-listen).".to_owned(),
                "Others need a tunnel (--tunnel), or a reverse proxy, which you name with --site and --trusted-proxy.".to_owned(),
            ),
            (Some(site), ..) => (
                format!("Your router forwards {site}/ to this channel."),
                match self.mapping.filter(|_| own.is_some() && for_https.is_empty()) {
                    Some(at) => format!("For viewers who run a node, add --host {}.", self.certified().unwrap_or(at.ip())),
                    None => for_https.to_owned(),
                },
            ),
            (_, Some(site), _) if let Some(own) = layout.behind_nat => (
                format!("{site}/ has a certificate, but Hamlet has not had its port forwarded."),
                by_hand(format!("Unless you have done so, forward {ports}, to {own} on your router.")),
            ),
            (_, None, Some(ip)) if ip.is_loopback() => (
                format!("Only this machine reaches {ip}."),
                "For others, name its address with --host.".to_owned(),
            ),
            (_, None, Some(ip)) => (
                format!("Only your own network reaches {ip}."),
                by_hand(format!("For others, forward {ports}, on your router, and add --host with its public address{acme}.")),
            ),
            (_, site, _) => (
                format!("The link leads to {}/ directly.", site.as_ref().unwrap_or(&layout.site)),
                by_hand(format!("If it does not open from elsewhere, open or forward {ports}.")),
            ),
        };
        (says, next_step.trim_end().to_owned())
    }
}

fn failed(says: String, next_step: String) -> Reach {
    Reach {
        says,
        next_step,
        has_failed: true,
        ..Reach::default()
    }
}

/// Divides an error at its last semicolon: into the end of a sentence, and the remedy as a sentence.
fn sentences(error: &str) -> (String, String) {
    let (cause, remedy) = error
        .rsplit_once("; ")
        .unwrap_or((error, "the log may say more"));
    (format!("{cause}."), capitalised(remedy) + ".")
}

fn capitalised(text: &str) -> String {
    let mut letters = text.chars();
    let first = letters.next().map(|it| it.to_ascii_uppercase());
    first.into_iter().chain(letters).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    const PUBLIC: [u8; 4] = [203, 0, 113, 1];

    fn home(is_private: bool, must_certify: bool) -> Layout {
        let (own, site) = ([192, 168, 1, 2].into(), "http://192.168.1.2:8480");
        Layout {
            web_port: 8480,
            peer_port: 4711,
            host: Host::Ip(own),
            named_ip: None,
            site: site.parse().unwrap(),
            lan_site: site.parse().unwrap(),
            behind_nat: Some(own),
            has_router: true,
            maps_web_port: true,
            has_proxy: false,
            has_front: false,
            is_on_loopback: false,
            has_certificate: false,
            may_certify: true,
            must_certify,
            may_tunnel: true,
            is_private,
            needs_https: is_private,
        }
    }

    /// The link on the Internet and the advice, behind a router that forwards port 8481 whether it is asked or not.
    fn shown(layout: &Layout, was_certified: bool, state: Option<State>) -> (String, Reach) {
        let situation = Situation {
            layout,
            now: SystemTime::UNIX_EPOCH + Duration::from_secs(100),
            may_forward: true,
            certificate: state,
            was_certified,
            tunnel: None,
            front: None,
            mapping: Some((PUBLIC, 8481).into()),
            awaits_router: false,
        };
        let outcome = situation.outcome();
        assert_eq!(situation.opens_web_port(), outcome.forwarded.is_some());
        let link = outcome.forwarded.map(|it| it.to_string());
        (link.unwrap_or_default(), outcome.reach)
    }

    fn state(until_s: Option<u64>, failure: Option<&str>) -> Option<State> {
        Some(State {
            address: Address::Is(PUBLIC.into()),
            until: until_s.map(|it| SystemTime::UNIX_EPOCH + Duration::from_secs(it)),
            failure: failure.map(str::to_owned),
        })
    }

    #[test]
    fn only_a_public_channel_that_was_promised_no_https_shows_an_http_link() {
        let (http, https) = ("http://203.0.113.1:8481", "https://203.0.113.1:8481");
        let down = Some("it is down; wait");
        // Private, with --acme, certified before; then without consent, ordering, failed, expired, valid, not renewed.
        for (is_private, acme, before, links) in [
            (false, false, false, [http, "", http, http, https, https]),
            (false, false, true, [http, "", "", "", https, https]),
            (false, true, false, [http, "", "", "", https, https]),
            (true, false, false, ["", "", "", "", https, https]),
        ] {
            let states = [
                None,
                state(None, None),
                state(None, down),
                state(Some(99), down),
                state(Some(101), None),
                state(Some(101), down),
            ];
            let found = states.map(|it| shown(&home(is_private, acme), before, it));
            assert_eq!(found.clone().map(|it| it.0), links);
            assert!(found[0].1.next_step.contains("--acme"));
            let steps = found.map(|(_, it)| it.has_failed && it.next_step == "Wait.");
            assert_eq!(steps, [false, false, true, true, false, true]);
        }
    }
}

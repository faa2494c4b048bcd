//! What the options and this machine say about the way from viewers to a channel. It holds for one run.

use super::super::{Arguments, addresses::peer_port, host::Host};
use hamlet_base::error::Failure;
use hamlet_peer::config::Origin;
use hamlet_transport::swarm::is_local;
use std::net::IpAddr;

#[derive(Clone)]
pub(crate) struct Layout {
    pub web_port: u16,
    pub peer_port: u16,
    pub host: Host,
    /// The public IP address that an option names.
    pub named_ip: Option<IpAddr>,
    /// The site that the options name, and the one for a channel that is kept in its LAN.
    pub site: Origin,
    pub lan_site: Origin,
    /// This machine's address, if that is behind a NAT.
    pub behind_nat: Option<IpAddr>,
    /// Whether a router may be asked once the streamer agrees, and whether for the web port too.
    pub has_router: bool,
    pub maps_web_port: bool,
    pub has_proxy: bool,
    pub has_front: bool,
    /// Whether the page is served only to this machine.
    pub is_on_loopback: bool,
    /// Whether the options bring a certificate: in files, or for a DNS name.
    pub has_certificate: bool,
    /// Whether it can get one for its IP address instead, or for its front's, and whether `--acme` demands that.
    pub may_certify: bool,
    pub must_certify: bool,
    /// Whether no option names a site or a certificate, so that a tunnel can.
    pub may_tunnel: bool,
    pub is_private: bool,
    /// Whether its page must not cross the Internet unencrypted.
    pub needs_https: bool,
}

impl Layout {
    /// A `--host` within the LAN keeps the router's ports closed, and a reverse proxy that of the page.
    pub async fn of(arguments: &Arguments, web_port: u16) -> Result<Layout, Failure> {
        let (settings, is_private) = (arguments.settings()?, arguments.is_private()?);
        let is_on_loopback = arguments.web_ip().is_some_and(|it| it.is_loopback());
        let has_proxy = !arguments.trusted_proxy.is_empty();
        let is_for_lan = match &arguments.host {
            Some(host) => host.is_local().await,
            None => false,
        };
        let (behind_nat, has_front) = (Host::behind_nat(), arguments.front.is_some());
        let has_router = settings.upnp && !is_for_lan && behind_nat.is_some() && !has_front;
        let is_direct = !has_proxy && !is_on_loopback && settings.site.is_none();
        let has_certificate = arguments.acme_name().is_some() || settings.tls_cert.is_some();

        let named = arguments.host.clone().or(arguments.web_ip().map(Host::Ip));
        let named_ip = match named {
            Some(Host::Ip(ip)) if !is_local(ip) => Some(ip),
            _ => None,
        };
        let page = named.unwrap_or_else(Host::this);
        let may_learn_ip = has_router || !page.is_local().await || arguments.acme;
        let may_certify = is_direct && !has_certificate && matches!(page, Host::Ip(_));
        let site = |host: &Host| match &settings.site {
            Some(site) => Ok(site.clone()),
            None => host.site(web_port, has_certificate),
        };
        Ok(Layout {
            web_port,
            peer_port: peer_port(&arguments.folder.folder(), None)
                .unwrap_or(arguments.new_peer_port()),
            host: arguments.host(),
            named_ip,
            site: site(&page)?,
            lan_site: site(&page.within_lan().await)?,
            behind_nat,
            has_router,
            maps_web_port: has_router && is_direct,
            has_proxy,
            has_front,
            is_on_loopback,
            has_certificate,
            may_certify: may_certify && may_learn_ip || has_front,
            must_certify: (may_certify || has_front) && arguments.acme,
            may_tunnel: settings.site.is_none() && !has_certificate && !has_front,
            is_private,
            needs_https: is_private && !settings.visitors.plain_http,
        })
    }
}

//! Lets the certificate authority in at port 443 or 80, for one order.

use super::{
    super::acme::{Challenge, Issuance, NoCertificate, Responder},
    layout::Layout,
    router::Router,
};
use crate::front::Dialer;
use hamlet_base::{
    error::{Failure, Kind},
    os::sockets::listen_everywhere,
};
use hamlet_http::Server;
use hamlet_transport::swarm::explain;
use std::{collections::VecDeque, net::IpAddr};

const THEN: &str = "Then press \"Try again\" on the admin page, or start again";

pub(super) struct Validation<'a> {
    pub layout: &'a Layout,
    pub router: &'a Router,
    /// If there is one, it opens the ports, and this machine none.
    pub front: Option<&'a Dialer>,
    /// The channel's own port has it too, for a rule that the streamer has added by hand.
    pub responder: &'a Responder,
    pub asks_router: bool,
}

impl Validation<'_> {
    /// Tries first the ports that it can open itself, since the authority counts failures. `NotReached` ends in a semicolon and a remedy.
    pub async fn run(&self, issuance: &mut Issuance) -> Result<(), NoCertificate> {
        if issuance.is_validated() {
            return issuance.advance(Challenge::Tls, self.responder).await;
        }
        issuance.connect().await?;
        let mut ways = VecDeque::from([(Challenge::Tls, true), (Challenge::Http, true)]);
        let (mut closed, mut cause) = (Vec::new(), None);
        while let Some((challenge, is_first)) = ways.pop_front() {
            let (_server, opened) = match self.front {
                Some(front) => (None, open_at(front, challenge).await?),
                None => {
                    let (server, bound) = self.listen(challenge)?;
                    let opened = match is_first {
                        true => self.open(challenge, &server, bound).await,
                        false => Ok(()),
                    };
                    (Some(server), opened)
                }
            };
            if is_first && let Err(why) = opened {
                closed.push((challenge.port().to_string(), why));
                ways.extend(self.entrance().1.map(|_| (challenge, false)));
                continue;
            }
            let advanced = issuance.advance(challenge, self.responder).await;
            self.close().await;
            match advanced {
                Err(NoCertificate::NotReached(why)) => cause = cause.or(Some(why)),
                other => return other,
            }
        }
        self.close().await;
        Err(NoCertificate::NotReached(self.explain(&closed, cause)))
    }

    async fn close(&self) {
        self.front.inspect(|it| it.close());
        self.router.end_challenge().await;
    }

    /// The port at which viewers come in, and the address of its machine if that is behind a NAT.
    fn entrance(&self) -> (u16, Option<IpAddr>) {
        match self.front.map(|it| it.link().borrow().clone()) {
            Some(link) => (link.port, link.behind_nat),
            None => (self.layout.web_port, self.layout.behind_nat),
        }
    }

    /// A server that has nothing but the challenge: at its port, or else at any, with the reason.
    fn listen(&self, challenge: Challenge) -> Result<(Server, Result<(), String>), Failure> {
        let port = challenge.port();
        let (listener, bound) = match listen_everywhere(port) {
            Ok(listener) => (Ok(listener), Ok(())),
            Err(_) if port == self.layout.web_port => (listen_everywhere(0), Ok(())),
            Err(error) => (listen_everywhere(0), Err(explain(&error).to_string())),
        };
        let certificate = Some(self.responder.keyring.certificate()?);
        let server =
            listener.and_then(|it| Server::open_public(it, certificate, self.responder.routes()));
        let server = server.map_err(|error| Failure::new(Kind::Failed, error))?;
        Ok((server, bound))
    }

    /// Fails, and says why, unless the challenge's port is known to lead to this machine's answer.
    async fn open(
        &self,
        challenge: Challenge,
        server: &Server,
        bound: Result<(), String>,
    ) -> Result<(), String> {
        let to = server.address().port();
        match self.layout.behind_nat {
            None => bound,
            Some(_) if !self.asks_router => Err("no router was asked".to_owned()),
            Some(_) if self.router.forward_challenge(challenge, to).await => Ok(()),
            Some(_) => Err("your router has not granted it".to_owned()),
        }
    }

    /// `closed` has the ports that could not be opened, each with the reason.
    fn explain(&self, closed: &[(String, String)], cause: Option<String>) -> String {
        let ((port, behind_nat), is_all_closed) = (self.entrance(), closed.len() == 2);
        let (place, service) = match self.front {
            Some(_) => ("tell whoever runs the front: ", "hamlet-front"),
            None => ("", "hamlet-live"),
        };
        let remedy = match behind_nat {
            Some(own) if is_all_closed => {
                format!("on your router, forward TCP port 443 to port {port} of {own}")
            }
            Some(own) => format!(
                "if your provider does not block that port, this machine's firewall may: on your router, forward TCP port 443 to port {port} of {own}"
            ),
            None if is_all_closed => {
                format!(
                    "free one of the two, or run the package's service {service}, which may use them"
                )
            }
            None => "open TCP port 443 or 80 in the firewall".to_owned(),
        };
        let cause = cause.map(|it| format!("the authority does not get through ({it})"));
        let ports = Vec::from_iter(closed.iter().map(|it| it.0.as_str())).join(" or ");
        let closed = (closed.first()).map(|(_, why)| format!("cannot open port {ports} ({why})"));
        let tried = Vec::from_iter(closed.into_iter().chain(cause)).join(", and ");
        format!("{tried}; {place}{remedy}. {THEN}")
    }
}

async fn open_at(front: &Dialer, challenge: Challenge) -> Result<Result<(), String>, Failure> {
    match front.open(challenge.port()).await {
        Some(true) => Ok(Ok(())),
        Some(false) => Ok(Err("the front's system or router refuses".to_owned())),
        None => Err(Failure::new(
            Kind::Unreachable,
            "no new certificate, since the front does not answer; the node waits, and tries again",
        )),
    }
}

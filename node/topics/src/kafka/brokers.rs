//! Nodes that stand in for each other. Clients go on only at brokers that they were told of, and the members of a group
//! have to meet at one. So one broker leads: of those that have a quorum, the first with a sound store, or else
//! the first. All that have a quorum serve records.

use super::{
    errors::{Call, Code, Refused},
    frame,
    messages::{
        Api, MECHANISM, MetadataRequest, MetadataResponse, RequestHeader, SaslAuthenticateRequest,
        SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
    },
    wire::{Field, Reader},
};
use crate::{Topics, View};
use hamlet_http::Token;
use hamlet_topics::replica::MAX_WRITE_BYTES;
use std::{
    net::SocketAddr,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};
use tokio::{
    net::TcpStream,
    time::{sleep, timeout},
};

const LOOK: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(2);
/// The version in which brokers ask each other.
const VERSION: i16 = 8;
const IMPAIRED: i32 = -2;

pub struct Brokers {
    /// Their places are their ids.
    pub all: Vec<SocketAddr>,
    pub own: usize,
    topics: Topics,
    /// The first other broker of each [`Claim`].
    others: Mutex<[Option<usize>; 2]>,
}

/// How well a broker can lead, the best first.
#[derive(Clone, Copy, PartialEq)]
enum Claim {
    Sound,
    /// Its store is full, or lacks records.
    Impaired,
}

impl Brokers {
    pub fn new(own: SocketAddr, others: &[SocketAddr], topics: Topics) -> Brokers {
        let mut all = [&[own], others].concat();
        all.sort_unstable();
        all.dedup();
        let own = all.partition_point(|other| *other < own);
        // Until it has looked, it leaves the lead to those before it.
        let others = Mutex::new([(own > 0).then_some(0), None]);
        Brokers {
            all,
            own,
            topics,
            others,
        }
    }

    /// The topics, if this broker can serve them; otherwise a refusal with this code.
    pub fn view(&self, code: Code) -> Result<Arc<View>, Refused> {
        let view = self.topics.view().map_err(|error| code.because(error))?;
        view.check_current().map_err(|error| code.because(error))?;
        Ok(view)
    }

    fn claim(&self) -> Option<Claim> {
        let view = self.view(Code::LeaderNotAvailable).ok()?;
        Some(if view.is_sound() {
            Claim::Sound
        } else {
            Claim::Impaired
        })
    }

    pub fn leader(&self) -> Option<usize> {
        let mut firsts = *self.others.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(claim) = self.claim() {
            let first = &mut firsts[claim as usize];
            *first = first.iter().copied().chain([self.own]).min();
        }
        firsts.into_iter().flatten().next()
    }

    /// What a probe is told: only the controller's id, which is its own if it is sound.
    pub fn probed(&self) -> MetadataResponse {
        MetadataResponse {
            controller_id: match self.claim() {
                Some(Claim::Sound) => self.own as i32,
                Some(Claim::Impaired) => IMPAIRED,
                None => -1,
            },
            ..Default::default()
        }
    }

    pub fn leads(&self) -> bool {
        self.leader() == Some(self.own)
    }

    /// Keeps looking who else leads. That needs no token, so brokers agree on their leader even if their tokens differ, and
    /// clients get an error instead of a group that is split.
    pub async fn watch(self: Arc<Self>) {
        let no_topics = MetadataRequest {
            topics: Some(Vec::new()),
            ..MetadataRequest::default()
        };
        loop {
            let mut firsts = [None; 2];
            for id in (0..self.all.len()).filter(|id| *id != self.own) {
                if id > self.own && self.claim() == Some(Claim::Sound) {
                    break;
                }
                match self
                    .ask(id, &no_topics, None)
                    .await
                    .map(|answer| answer.controller_id)
                {
                    Some(told) if told == id as i32 => {
                        firsts[Claim::Sound as usize] = Some(id);
                        break;
                    }
                    Some(IMPAIRED) => _ = firsts[Claim::Impaired as usize].get_or_insert(id),
                    _ => {}
                }
            }
            *self.others.lock().unwrap_or_else(PoisonError::into_inner) = firsts;
            sleep(LOOK).await;
        }
    }

    /// Another broker's answer. A tunnel takes connections even when nobody is behind it.
    pub async fn ask(
        &self,
        id: usize,
        request: &MetadataRequest,
        token: Option<&Token>,
    ) -> Option<MetadataResponse> {
        let answer = async {
            let socket = &mut TcpStream::connect(self.all[id]).await.ok()?;
            if let Some(token) = token {
                let mechanism = MECHANISM.to_owned();
                let _: SaslHandshakeResponse = exchange(
                    socket,
                    Api::SaslHandshake,
                    1,
                    &SaslHandshakeRequest { mechanism },
                )
                .await?;
                let auth_bytes = format!("\0{BROKER}\0{}", token.secret()).into();
                // A broker that refuses ends the connection.
                let _: SaslAuthenticateResponse = exchange(
                    socket,
                    Api::SaslAuthenticate,
                    1,
                    &SaslAuthenticateRequest { auth_bytes },
                )
                .await?;
            }
            exchange(socket, Api::Metadata, VERSION, request).await
        };
        timeout(TIMEOUT, answer).await.ok()?
    }
}

async fn exchange<T: Field>(
    socket: &mut TcpStream,
    api: Api,
    version: i16,
    request: &(impl Field + Sync),
) -> Option<T> {
    let header = RequestHeader {
        api_key: api as i16,
        api_version: version,
        correlation_id: 0,
        client_id: BROKER.to_owned(),
    };
    frame::write(socket, &header, &request.encode(version))
        .await
        .ok()?;
    let mut from = Reader::new(frame::read(socket, MAX_WRITE_BYTES).await.ok()??, version);
    let _correlation_id: i32 = from.read()?;
    from.read()
}

/// Whether another broker asks how well this one can lead.
pub(crate) fn is_probe(call: &Call, request: &MetadataRequest) -> bool {
    call.client == BROKER && request.topics.as_ref().is_some_and(Vec::is_empty)
}

/// The client id with which brokers ask each other.
pub(crate) const BROKER: &str = "hamlet-broker";

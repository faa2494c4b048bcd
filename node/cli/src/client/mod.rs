//! The client with which commands reach a running node. Every request fails if the node cannot be reached.

mod topics;

pub use topics::RetryingClient;

use hamlet_base::{
    error::{Failure, Kind},
    os::disk,
};
use hamlet_channel::routes::links::{Changed, NewLink, RevokeRequest, Revoked, Written};
use hamlet_http::access::Access;
use hamlet_peer::{
    config::{Rate, uri::StreamUri},
    storage::data::Folder,
};
use hamlet_runtime::{
    learning::routes::About,
    routes::{
        amendments::{Amended, Change},
        cluster::{ClusterStatus, Left, Wanted},
        evidence::Proof,
        log::LogEntry,
        peers::KnownPeer,
    },
    status::Status,
};
use hamlet_video::ingest::{Format, Published, SharedInput};

use bytes::Bytes;
use futures::{Stream, StreamExt, TryStreamExt};
use hamlet_live_learning::participant::{Answer, Progress};
use http_body_util::{BodyExt, Full, Limited, StreamBody, combinators::BoxBody};
use hyper::{
    Method, Request, Response,
    body::{Frame, Incoming},
    header,
};
use hyper_util::rt::TokioIo;
use serde::{Serialize, de::DeserializeOwned};
use std::{
    io,
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::{net::TcpStream, time::Instant};

/// The longest answer in JSON, in bytes.
const ANSWER_BYTES_MAX: usize = 64 << 20;
/// How long a node may take to start.
const STARTING: Duration = Duration::from_secs(5);
/// How often to try meanwhile.
const LOOK_AGAIN: Duration = Duration::from_millis(100);

type RequestBody = BoxBody<Bytes, io::Error>;

/// A client of the node that runs in a data folder.
#[derive(Debug)]
pub struct Client {
    access: Access,
    folder: Folder,
}

impl Client {
    /// Connects to the node that runs in this folder.
    ///
    /// # Errors
    /// If no node runs there.
    pub async fn of(folder: &Folder) -> Result<Client, Failure> {
        let access = Access::read(folder)?.ok_or_else(|| not_running(folder))?;
        // A node that was killed leaves the file behind.
        match TcpStream::connect(access.address).await {
            Ok(_) => Ok(Client {
                access,
                folder: folder.clone(),
            }),
            Err(_) => Err(not_running(folder)),
        }
    }

    /// Connects to the node of this folder, which may be just starting.
    ///
    /// # Errors
    /// If it cannot be reached within some seconds.
    pub async fn of_starting(folder: &Folder) -> Result<Client, Failure> {
        let deadline = Instant::now() + STARTING;
        loop {
            match Client::of(folder).await {
                Err(failure) if failure.kind == Kind::Unreachable && Instant::now() < deadline => {
                    tokio::time::sleep(LOOK_AGAIN).await;
                }
                result => return result,
            }
        }
    }

    /// The status of the node.
    pub async fn status(&self) -> Result<Status, Failure> {
        self.get("/api/v1/status").await
    }

    /// The state of agreement in the node's cluster.
    ///
    /// # Errors
    /// If the node cannot be reached, or takes no part.
    pub async fn cluster(&self) -> Result<ClusterStatus, Failure> {
        self.get("/api/v1/cluster").await
    }

    /// The newest entries of the cluster's log.
    ///
    /// # Errors
    /// If the node cannot be reached, or takes no part.
    pub async fn cluster_log(&self) -> Result<Vec<LogEntry>, Failure> {
        self.get("/api/v1/cluster/log").await
    }

    /// The evidence that the node's peer has, newest first.
    pub async fn evidence(&self) -> Result<Vec<Proof>, Failure> {
        self.get("/api/v1/evidence").await
    }

    /// The signed roster of the node's term, in hexadecimal; `None` in term 0.
    pub async fn roster(&self) -> Result<Option<String>, Failure> {
        self.get("/api/v1/roster").await
    }

    /// Amends the network, and waits until a term with the amendment has begun.
    ///
    /// # Errors
    /// If the node cannot be reached or is not the owner's, or the amendment is beyond a limit.
    pub async fn amend(&self, change: &Change) -> Result<Amended, Failure> {
        self.post("/api/v1/amendments", json(change)).await
    }

    /// The peers that the node knows.
    pub async fn peers(&self) -> Result<Vec<KnownPeer>, Failure> {
        self.get("/api/v1/peers").await
    }

    /// A link with which others watch a stream.
    pub(crate) async fn issue_link(&self, request: &NewLink) -> Result<Changed<Written>, Failure> {
        self.post("/api/v1/links", json(request)).await
    }

    /// The links of the node's private channel.
    pub async fn links(
        &self,
    ) -> Result<Vec<hamlet_channel::routes::links::private::Listed>, Failure> {
        self.get("/api/v1/links").await
    }

    /// The state of the node's channel, after giving it this title if there is one.
    pub async fn channel(
        &self,
        title: Option<String>,
    ) -> Result<hamlet_channel::channel::ChannelStatus, Failure> {
        match title.map(|title| hamlet_channel::routes::channel::Change { title }) {
            Some(change) => self.post("/api/v1/channel", json(&change)).await,
            None => self.get("/api/v1/channel").await,
        }
    }

    pub async fn addresses(
        &self,
    ) -> Result<hamlet_channel::channel::addresses::Addresses, Failure> {
        self.get("/api/v1/channel/addresses").await
    }

    pub(crate) async fn change_show(
        &self,
        change: &hamlet_channel::routes::replay::Change,
    ) -> Result<(), Failure> {
        self.post("/api/v1/shows", json(change)).await
    }

    pub(crate) async fn diagnoses(
        &self,
    ) -> Result<Vec<hamlet_base::diagnosis::Diagnosis>, Failure> {
        self.get("/api/v1/diagnoses").await
    }

    /// Revokes a link that the node has given out.
    pub(crate) async fn revoke(&self, wish: &RevokeRequest) -> Result<Changed<Revoked>, Failure> {
        self.post("/api/v1/links/revoke", json(wish)).await
    }

    /// The learning tasks of the node's peer.
    pub async fn learning(&self) -> Result<Vec<Progress>, Failure> {
        self.get("/api/v1/learning").await
    }

    /// Has the node's peer take part in a learning task that was [offered](hamlet_runtime::learning::store::Store::offer).
    ///
    /// # Errors
    /// If the node cannot be reached, the task is not one of its network, or the rows do not fit.
    pub async fn learn(&self, join: &About) -> Result<Progress, Failure> {
        self.post("/api/v1/learning", json(join)).await
    }

    /// Asks the models of a learning task.
    ///
    /// # Errors
    /// If the node cannot be reached or takes no part, or the question does not fit.
    pub async fn ask_models(&self, about: &About) -> Result<Answer, Failure> {
        self.post("/api/v1/learning/ask", json(about)).await
    }

    /// Has the node's peer take part in a learning task no more.
    ///
    /// # Errors
    /// If the node cannot be reached or takes no part.
    pub async fn stop_learning(&self, about: &About) -> Result<Progress, Failure> {
        self.post("/api/v1/learning/leave", json(about)).await
    }

    /// Writes a note into the cluster's log, and waits until the cluster has decided.
    ///
    /// # Errors
    /// If the node cannot be reached, takes no part, or the cluster does not decide in time.
    pub async fn note(&self, text: &str) -> Result<LogEntry, Failure> {
        let text = Bytes::copy_from_slice(text.as_bytes());
        self.post("/api/v1/cluster/notes", text).await
    }

    /// Votes for a change of the cluster's members, and waits until the vote is in the log.
    ///
    /// # Errors
    /// If the node cannot be reached, is not a member, or the cluster refuses or does not decide in time.
    pub async fn want(&self, wanted: &Wanted) -> Result<LogEntry, Failure> {
        self.post("/api/v1/cluster/members", json(wanted)).await
    }

    /// Makes the node's peer leave the network, and waits until its cluster goes on without it. Then the node stops.
    ///
    /// # Errors
    /// If the node cannot be reached, takes no part, or the cluster does not decide in time.
    pub async fn leave(&self) -> Result<Left, Failure> {
        self.post("/api/v1/leave", Bytes::new()).await
    }

    /// Publishes a source through the node until it ends. If the node stops, the rest of the source can be published through the next one.
    ///
    /// # Errors
    /// If the node cannot be reached, does not take it, or the source cannot be read.
    pub async fn publish(
        &self,
        input: impl Into<SharedInput>,
        format: Format,
        rate: Option<Rate>,
    ) -> Result<Published, Failure> {
        let mut path = match format {
            Format::Ts => "/publish?format=ts".to_owned(),
            Format::LiveTs => "/publish?format=live-ts".to_owned(),
            Format::Bytes => "/publish?format=bytes".to_owned(),
        };
        if let Some(rate) = rate {
            path.push_str(&format!("&rate={}", rate.bits_per_s));
        }
        // The node only sees that the source broke off; the reason is known here.
        let broken = Arc::new(Mutex::new(None));
        let noted = broken.clone();
        let frames = input.into().map_ok(Frame::data).map_err(move |error| {
            let text = error.to_string();
            if let Ok(mut broken) = noted.lock() {
                *broken = Some(error);
            }
            io::Error::other(text)
        });
        let body = BodyExt::boxed(StreamBody::new(frames));
        let answer = match self.ask(Method::POST, &path, body).await {
            Ok(response) => self.json(response).await,
            Err(failure) => Err(failure),
        };
        match broken.lock().ok().and_then(|mut broken| broken.take()) {
            Some(error) => Err(hamlet_video::ingest::IngestError::Read(error).into()),
            None => answer,
        }
    }

    /// The segments of a stream, in the format of [`segments`](hamlet_channel::routes::segments).
    ///
    /// # Errors
    /// If the node cannot be reached, or its network does not have the stream.
    pub async fn segments(
        &self,
        uri: Option<StreamUri>,
    ) -> Result<impl Stream<Item = Result<Bytes, Failure>> + use<>, Failure> {
        let path = match uri {
            None => "/segments".to_owned(),
            Some(uri) => format!("/segments?stream={}", uri.stream),
        };
        let response = self.ask(Method::GET, &path, whole(Bytes::new())).await?;
        let response = self.accepted(response).await?;
        let address = self.access.address;
        Ok(response.into_body().into_data_stream().map(move |bytes| {
            bytes.map_err(|_| {
                let error = format!("the node at {address} has stopped; start it again");
                Failure::new(Kind::Unreachable, error)
            })
        }))
    }

    async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, Failure> {
        let response = self.ask(Method::GET, path, whole(Bytes::new())).await?;
        self.json(response).await
    }

    async fn post<T: DeserializeOwned>(&self, path: &str, body: Bytes) -> Result<T, Failure> {
        self.json(self.ask(Method::POST, path, whole(body)).await?)
            .await
    }

    async fn ask(
        &self,
        method: Method,
        path: &str,
        body: RequestBody,
    ) -> Result<Response<Incoming>, Failure> {
        let stream = TcpStream::connect(self.access.address).await;
        let stream = stream.map_err(|_| not_running(&self.folder))?;
        // Without it, the end of a request may wait for an acknowledgement.
        let _ = stream.set_nodelay(true);
        let gone = |error: hyper::Error| {
            let text = format!("lost the node at {}: {error}", self.access.address);
            Failure::new(Kind::Unreachable, text)
        };
        let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream))
            .await
            .map_err(gone)?;
        tokio::spawn(async move {
            // Errors of the connection show on the request.
            let _ = connection.await;
        });
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header(header::HOST, self.access.address.to_string())
            .header(header::AUTHORIZATION, self.access.token.header())
            .body(body)
            .map_err(|error| Failure::new(Kind::Failed, error))?;
        sender.send_request(request).await.map_err(gone)
    }

    async fn json<T: DeserializeOwned>(&self, response: Response<Incoming>) -> Result<T, Failure> {
        let response = self.accepted(response).await?;
        let bytes = self.collect(response).await?;
        serde_json::from_slice(&bytes).map_err(|error| {
            let text = format!(
                "unexpected answer from the node at {} ({error}); use the same version of hamlet for node and commands",
                self.access.address
            );
            Failure::new(Kind::Failed, text)
        })
    }

    /// The response, unless it is a failure.
    async fn accepted(&self, response: Response<Incoming>) -> Result<Response<Incoming>, Failure> {
        if response.status().is_success() {
            return Ok(response);
        }
        let status = response.status();
        let bytes = self.collect(response).await?;
        Err(serde_json::from_slice(&bytes).unwrap_or_else(|_| {
            let text = format!("the node at {} answered {status}", self.access.address);
            Failure::new(Kind::Failed, text)
        }))
    }

    async fn collect(&self, response: Response<Incoming>) -> Result<Bytes, Failure> {
        let limited = Limited::new(response.into_body(), ANSWER_BYTES_MAX);
        match limited.collect().await {
            Ok(body) => Ok(body.to_bytes()),
            Err(error) => {
                let text = format!("lost the node at {}: {error}", self.access.address);
                Err(Failure::new(Kind::Unreachable, text))
            }
        }
    }
}

/// A value in JSON; our own types all have such a form.
fn json(value: &impl Serialize) -> Bytes {
    serde_json::to_vec(value).unwrap_or_default().into()
}

fn whole(body: Bytes) -> RequestBody {
    Full::new(body).map_err(|never| match never {}).boxed()
}

#[expect(clippy::disallowed_methods, reason = "only in commands")]
fn not_running(folder: &Folder) -> Failure {
    let path = folder.path().display();
    let mut text = format!(
        "no node runs in {path}, or none that serves HTTP; start one with `{}`, or name another folder with --folder",
        folder.command()
    );
    if !folder.genesis().exists() {
        text += ". This folder is missing or has joined no network yet: if a command waits to join one, the source's node or its port is not reachable, \
                 and `hamlet doctor` at the source says why";
    } else if disk::space(folder.path()).is_ok_and(|it| it.available_space() == 0) {
        text += ". This folder's disk is full: commands cannot reach a node that has started on a full disk until you make room, but its admin page works";
    }
    Failure::new(Kind::Unreachable, text)
}

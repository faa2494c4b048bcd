//! Decides which RTMP client publishes.
//!
//! * **one publisher**: another one is refused, unless the first has stalled. An encoder whose network has changed returns
//!   before its old connection times out.
//! * **other clients** never hold it up. If they are too many, the address that has most loses its oldest.

use super::{Encryption, connection::Connection};
use crate::ingest::senders::REFUSED_FOR;
use hamlet_base::diagnosis::{Diagnoses, Diagnosis, Reason};
use hamlet_media::{flv::Tag, rtmp::Error};
use hamlet_transport::swarm::host;
use std::{io::ErrorKind, net::IpAddr, sync::Arc, time::Duration};
use tokio::{
    net::TcpListener,
    sync::{mpsc, watch},
    task::{AbortHandle, JoinSet},
    time::{Instant, sleep},
};
use tracing::{debug, warn};

const MAX_CLIENTS: usize = 32;
const STALLED: Duration = Duration::from_secs(2);
/// The most tags that wait for their reader.
const WAITING: usize = 8;
/// How long to wait when the system gives no more connections.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// A client that has asked to publish, or has to be refused.
type Greeted = Option<Result<(Connection, Result<(), Error>), TlsError>>;
type TlsError = (IpAddr, std::io::Error);

#[derive(Default)]
struct Server {
    tasks: JoinSet<Greeted>,
    /// Those that do not publish, the oldest first.
    clients: Vec<(Option<IpAddr>, AbortHandle)>,
    publisher: Option<(AbortHandle, watch::Receiver<Instant>)>,
    diagnoses: Diagnoses,
}

/// Sends the tags of each publisher with this key, until nobody takes them.
pub(super) async fn serve(
    listener: TcpListener,
    key: Option<String>,
    encryption: Encryption,
    diagnoses: Diagnoses,
    publishers: mpsc::Sender<mpsc::Receiver<Tag>>,
) {
    let encryption = Arc::new(encryption);
    let mut server = Server {
        diagnoses,
        ..Server::default()
    };
    loop {
        tokio::select! {
            () = publishers.closed() => return,
            Some(greeted) = server.tasks.join_next() => match greeted {
                Ok(Some(Ok((client, Ok(()))))) => server.admit(client, &publishers),
                Ok(Some(Ok((client, Err(Error::Protocol(error)))))) => debug!(from = %client.from, error, "no RTMP client"),
                Ok(Some(Ok((client, Err(error))))) => server.refuse(client, format!("{error}; enter the one that the node prints (OBS: Settings, Stream, Stream key)")),
                Ok(Some(Err((from, error)))) if error.kind() == ErrorKind::PermissionDenied => server.warn(from, &encryption.refusal()),
                Ok(Some(Err((from, error)))) => server.warn(from, &format!("RTMPS failed: {error}; use the server that the admin page shows")),
                Ok(None) | Err(_) => {}
            },
            accepted = listener.accept() => match accepted {
                Ok((socket, from)) => {
                    let (key, encryption) = (key.clone(), encryption.clone());
                    server.spawn(from.ip(), async move {
                        match Connection::accept(socket, from.ip(), key.as_deref(), &encryption).await {
                            Ok(mut client) => client.greet().await.map(|it| Ok((client, it))),
                            Err(error) => matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof | ErrorKind::PermissionDenied).then_some(Err((from.ip(), error))),
                        }
                    });
                }
                Err(_) => sleep(ACCEPT_PAUSE).await,
            },
        }
    }
}

impl Server {
    fn spawn(&mut self, from: IpAddr, client: impl Future<Output = Greeted> + Send + 'static) {
        self.clients.retain(|(_, task)| !task.is_finished());
        self.clients.push((host(from), self.tasks.spawn(client)));
        let count = |at: &usize| {
            self.clients
                .iter()
                .filter(|it| it.0 == self.clients[*at].0)
                .count()
        };
        if self.clients.len() > MAX_CLIENTS
            && let Some(oldest) = (0..MAX_CLIENTS).rev().max_by_key(count)
        {
            self.clients.remove(oldest).1.abort();
        }
    }

    fn admit(&mut self, client: Connection, publishers: &mpsc::Sender<mpsc::Receiver<Tag>>) {
        let is_taken = (self.publisher.as_ref())
            .is_some_and(|(task, heard)| !task.is_finished() && heard.borrow().elapsed() < STALLED);
        let (tags, taken) = mpsc::channel(WAITING);
        if is_taken || publishers.try_send(taken).is_err() {
            return self.refuse(
                client,
                "another encoder is publishing; stop that one first".to_owned(),
            );
        }
        let (hears, heard) = watch::channel(Instant::now());
        let task = self.tasks.spawn(async {
            let error = client.publish(tags, hears).await.err()?;
            if !matches!(
                error.kind(),
                ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset
            ) {
                warn!("the publisher is disconnected: {error}");
            }
            None
        });
        if let Some((stalled, _)) = self.publisher.replace((task, heard)) {
            stalled.abort();
        }
    }

    fn warn(&self, from: IpAddr, why: &str) {
        let mut diagnosis = Diagnosis::of(Reason::EncoderRefused, why);
        diagnosis.says = format!("a publisher was refused: {} (from {from})", diagnosis.says);
        self.diagnoses.raise_for(REFUSED_FOR, diagnosis);
    }

    fn refuse(&mut self, client: Connection, why: String) {
        self.warn(client.from, &why);
        self.spawn(client.from, async move {
            client.refuse(&why).await;
            None
        });
    }
}

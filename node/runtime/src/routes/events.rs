//! Server-sent events: the node's status twice a second, and traces of segments.
//!
//! | event | data |
//! | --- | --- |
//! | `status` | the answer of `GET /api/v1/status` |
//! | `trace` | the way of one segment, shard by shard ([`Trace`](super::trace::Trace)) |

use super::trace::{Tracer, Watch};
use crate::{parts::Parts, status::Status};
use axum::response::{
    IntoResponse, Response, Sse,
    sse::{Event, KeepAlive},
};
use futures::stream;
use hamlet_base::error::{Failure, Kind};
use hamlet_http::access::Token;
use serde::Serialize;
use std::{convert::Infallible, sync::Arc, time::Duration};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc},
    time::{MissedTickBehavior, interval},
};

/// How often a status is sent.
pub(crate) const STATUS_EVERY: Duration = Duration::from_millis(500);
/// Pages that may follow the events of one node at the same time.
const READERS: usize = 32;
/// How many events a slow page may be behind before it gets fewer.
const WAITING: usize = 8;

/// Limits how many pages follow the events.
#[derive(Clone, Debug)]
pub struct Readers(Arc<Semaphore>);

impl Default for Readers {
    fn default() -> Readers {
        Readers(Arc::new(Semaphore::new(READERS)))
    }
}

/// Sends events to one page.
pub struct Channel {
    sender: mpsc::Sender<Event>,
    _permit: OwnedSemaphorePermit,
}

/// The page was closed.
pub struct Gone;

impl Channel {
    /// Sends an event, once there is room.
    pub async fn send(&self, name: &str, data: &impl Serialize) -> Result<(), Gone> {
        // Structs of texts and numbers always have a form in JSON.
        let event = Event::default().event(name).json_data(data);
        let event = event.unwrap_or_default();
        self.sender.send(event).await.map_err(|_| Gone)
    }
}

impl Readers {
    /// A new page: the channel to it, and the response that carries it.
    ///
    /// # Errors
    /// If there are too many.
    pub fn admit(&self) -> Result<(Channel, Response), Failure> {
        let permit = self.0.clone().try_acquire_owned().map_err(|_| {
            let error = format!("{READERS} pages already show this node; close one of them");
            Failure::new(Kind::InUse, error)
        })?;
        let (sender, receiver) = mpsc::channel::<Event>(WAITING);
        let events = stream::unfold(receiver, |mut receiver| async {
            Some((Ok::<_, Infallible>(receiver.recv().await?), receiver))
        });
        let response = Sse::new(events).keep_alive(KeepAlive::default());
        let channel = Channel {
            sender,
            _permit: permit,
        };
        Ok((channel, response.into_response()))
    }
}

/// Ticks for statuses; leaves out those that it missed.
pub fn ticks() -> tokio::time::Interval {
    let mut ticks = interval(STATUS_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}

/// Sends events until the node stops or the page is closed.
pub(super) async fn follow(
    parts: &Parts,
    base: &str,
    token: Option<&Token>,
    channel: Channel,
) -> Result<(), Gone> {
    let (numbers, handle) = (parts.numbers.clone(), parts.handle().clone());
    numbers.meet([handle.id()]);
    let me = numbers.number(handle.id()).unwrap_or_default();
    let mut tracer = Tracer::new(numbers, 1);
    let mut watch = Watch::default();
    watch.look_at(me, &handle);
    let mut ticks = ticks();
    loop {
        tokio::select! {
            (by, seen) = watch.next() => tracer.saw(by, seen),
            _ = ticks.tick() => {
                let Ok(status) = Status::of(parts, base).await else {
                    return Ok(());
                };
                channel.send("status", &status.opened_by(token)).await?;
                for trace in tracer.finished(handle.now()) {
                    channel.send("trace", &trace).await?;
                }
            }
        }
    }
}

//! When the mapping of one port is requested, renewed and given up.

use super::{
    Port, is_public,
    mapping::{LIFETIME_S, Mapping},
    route::Route,
};
use crate::TransportKind;
use std::{net::SocketAddr, num::NonZeroU16, time::Duration};
use tokio::time::Instant;

/// The longest pause between attempts that bring no public address.
const MAX_BACKOFF: Duration = Duration::from_secs(8 * 60);

/// A port, and its mapping if it has one.
pub(super) struct Entry {
    port: Port,
    route: Route,
    mapping: Option<Mapping>,
    /// The external port to ask for: the one last assigned, at first the internal one.
    suggested: NonZeroU16,
    /// The least time between two requests.
    gap: Duration,
    /// The pause after the next attempt that brings no public address.
    backoff: Duration,
    earliest: Instant,
    due: Instant,
}

impl Entry {
    /// An entry that is due at once.
    pub(super) fn new(port: Port, route: Route, gap: Duration) -> Entry {
        let now = Instant::now();
        Entry {
            port,
            route,
            mapping: None,
            suggested: port.1,
            gap,
            backoff: gap,
            earliest: now,
            due: now,
        }
    }

    /// When to call [`Entry::refresh`].
    pub(super) fn due(&self) -> Instant {
        self.due
    }

    /// The first moment at which the gateway may be asked again.
    pub(super) fn earliest(&self) -> Instant {
        self.earliest
    }

    /// Makes it due at this moment, unless it is due before.
    pub(super) fn refresh_by(&mut self, at: Instant) {
        self.due = self.due.min(at);
    }

    pub(super) fn external(&self) -> Option<SocketAddr> {
        Some(self.mapping.as_ref()?.external)
    }

    pub(super) fn public_address(&self) -> Option<(TransportKind, SocketAddr)> {
        let external = self.external()?;
        is_public(external.ip()).then_some((self.port.0, external))
    }

    /// Requests or renews the mapping, and returns whether the answer shows that the gateway has lost its state. A mapping that is
    /// not renewed stays until it expires.
    pub(super) async fn refresh(&mut self) -> bool {
        let granted = match &self.mapping {
            Some(mapping) => mapping.renew(self.route, self.port).await,
            None => Mapping::request(self.route, self.port, self.suggested, LIFETIME_S).await,
        };
        let now = Instant::now();
        let mut lost_state = false;
        let is_granted = granted.is_ok();
        match granted {
            Ok(mapping) => {
                tracing::debug!(port = ?self.port, external = %mapping.external, "the gateway maps a port");
                lost_state = (self.mapping.as_ref()).is_some_and(|old| !mapping.continues(old));
                self.suggested = NonZeroU16::new(mapping.external.port()).unwrap_or(self.port.1);
                self.mapping = Some(mapping);
            }
            Err(error) => {
                tracing::debug!(port = ?self.port, %error, "the gateway does not map a port");
                self.mapping.take_if(|mapping| mapping.expires <= now);
            }
        }
        // Half of the lifetime after a grant; after failures at 3/4, 7/8 and so on at the latest.
        let half = (self.mapping.as_ref()).map_or(MAX_BACKOFF, |held| (held.expires - now) / 2);
        let pause = if is_granted && self.public_address().is_some() {
            self.backoff = self.gap;
            half
        } else {
            let pause = half.min(self.backoff);
            self.backoff = (2 * self.backoff).min(MAX_BACKOFF);
            pause
        };
        self.earliest = now + self.gap;
        self.due = self.earliest.max(now + pause);
        lost_state
    }

    pub(super) async fn delete(self) {
        if let Some(mapping) = self.mapping
            && let Err(error) = mapping.delete(self.port).await
        {
            tracing::debug!(port = ?self.port, %error, "the gateway does not delete a mapping");
        }
    }
}

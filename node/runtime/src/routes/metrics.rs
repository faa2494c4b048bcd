//! The metrics of a node for Prometheus: its own, collected when they are asked for, and those of libp2p.

use crate::{
    parts::Parts,
    status::{Halted, Status, StreamState, StreamStatus, standstill::members_up},
};
use hamlet_base::diagnosis::Reason;
use hamlet_broker::json::Overview;
use hamlet_channel::diagnose::Reception;
use hamlet_live_learning::participant::{PartnerStatus, Progress};
use hamlet_overlay::{cluster::Part, io::Refusal, network::roster};
use hamlet_peer::driver::{AgreementStatus, Stopped};
use hamlet_transport::counters::TransportReport;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric, text},
    metrics::{MetricType, counter::ConstCounter, gauge::ConstGauge},
    registry::{Registry, Unit},
};
use serde::Serialize;
use std::fmt;

/// The text format that Prometheus asks for.
pub(crate) const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

#[derive(Debug)]
struct Facts {
    status: Status,
    transport: TransportReport,
    agreement: AgreementStatus,
    members_up: usize,
    learning: Vec<Progress>,
    topics: Overview,
}

/// All metrics of a node with this URL, perhaps without those that name topics.
///
/// # Errors
/// If its peer has stopped.
pub async fn text(parts: &Parts, base: &str, shows_topics: bool) -> Result<String, Stopped> {
    let agreement = parts.handle().agreement().await?;
    let facts = Facts {
        topics: parts
            .topics
            .view()
            .ok()
            .filter(|_| shows_topics)
            .map(|view| Overview::of(&view))
            .unwrap_or_default(),
        transport: parts.handle().status().await?.transport,
        status: Status::of(parts, base).await?,
        members_up: members_up(&agreement, parts.handle().id()),
        learning: parts
            .learning
            .as_ref()
            .map_or_else(Vec::new, |learning| learning.progress()),
        agreement,
    };
    let mut own = Registry::default();
    own.sub_registry_with_prefix("hamlet")
        .register_collector(Box::new(facts));
    let mut text = String::new();
    // Writing into memory does not fail.
    let _ = text::encode_registry(&mut text, &parts.registry)
        .and_then(|()| text::encode(&mut text, &own));
    Ok(text)
}

impl Collector for Facts {
    fn encode(&self, mut encoder: DescriptorEncoder) -> fmt::Result {
        let sheet = &mut Sheet(&mut encoder);
        self.encode_node(sheet)?;
        self.encode_term(sheet)?;
        self.encode_transport(sheet)?;
        self.encode_agreement(sheet)?;
        self.encode_learning(sheet)?;
        self.encode_topics(sheet)?;
        self.encode_tabs(sheet)?;
        self.encode_streams(sheet)
    }
}

type Labels = Vec<(&'static str, String)>;

/// Writes families of metrics.
struct Sheet<'a, 'b>(&'a mut DescriptorEncoder<'b>);

impl Sheet<'_, '_> {
    fn counters(
        &mut self,
        name: &str,
        help: &str,
        unit: Option<Unit>,
        rows: impl IntoIterator<Item = (Labels, u64)>,
    ) -> fmt::Result {
        let (encoder, kind) = (&mut self.0, MetricType::Counter);
        let mut family = encoder.encode_descriptor(name, help, unit.as_ref(), kind)?;
        rows.into_iter().try_for_each(|(labels, value)| {
            ConstCounter::new(value).encode(family.encode_family(&labels)?)
        })
    }

    fn gauges(
        &mut self,
        name: &str,
        help: &str,
        unit: Option<Unit>,
        rows: impl IntoIterator<Item = (Labels, f64)>,
    ) -> fmt::Result {
        let (encoder, kind) = (&mut self.0, MetricType::Gauge);
        let mut family = encoder.encode_descriptor(name, help, unit.as_ref(), kind)?;
        rows.into_iter().try_for_each(|(labels, value)| {
            ConstGauge::new(value).encode(family.encode_family(&labels)?)
        })
    }

    fn counter(&mut self, name: &str, help: &str, unit: Option<Unit>, value: u64) -> fmt::Result {
        self.counters(name, help, unit, [(Vec::new(), value)])
    }

    fn gauge(&mut self, name: &str, help: &str, value: f64) -> fmt::Result {
        self.gauges(name, help, None, [(Vec::new(), value)])
    }

    /// A gauge with a value for each state.
    fn by_state(&mut self, name: &str, help: &str, values: [(&str, usize); 2]) -> fmt::Result {
        let row = |(state, count): (&str, usize)| (vec![("state", state.into())], count as f64);
        self.gauges(name, help, None, values.map(row))
    }
}

/// The name of a kind, as in JSON.
fn name(kind: &impl Serialize) -> String {
    match serde_json::to_value(kind) {
        Ok(serde_json::Value::String(name)) => name,
        _ => "other".to_owned(),
    }
}

impl Facts {
    fn encode_tabs(&self, sheet: &mut Sheet) -> fmt::Result {
        let tabs = self.status.tabs;
        let help = "Browser tabs that verify a stream here, and those of them that relay";
        let counts = [("watching", tabs.watching), ("relaying", tabs.relaying)];
        sheet.by_state("tabs", help, counts)?;
        let help = "Stream data that the node has sent to tabs";
        sheet.counter("tabs_sent", help, Some(Unit::Bytes), tabs.sent_bytes)?;
        let help = "Stream data that tabs have got from each other";
        sheet.counter("tabs_saved", help, Some(Unit::Bytes), tabs.saved_bytes)
    }

    fn encode_topics(&self, sheet: &mut Sheet) -> fmt::Result {
        let topics = || self.topics.topics.iter();
        let of = |topic: &str, name, value: &str| {
            vec![("topic", topic.to_owned()), (name, value.to_owned())]
        };
        let offsets = topics().flat_map(|topic| {
            let all = [
                ("first", topic.first),
                ("certified", topic.certified),
                ("held", topic.held),
                ("end", topic.end),
            ];
            all.map(|(mark, offset)| (of(&topic.name, "mark", mark), offset as f64))
        });
        let help = "Offsets of a topic: first retained, signed by a quorum, held here, and its end";
        sheet.gauges("topic_offset", help, None, offsets)?;
        let sizes = topics().map(|topic| (vec![("topic", topic.name.clone())], topic.bytes as f64));
        sheet.gauges(
            "topic_bytes",
            "Records that are held, before compression",
            None,
            sizes,
        )?;
        let lags = topics().flat_map(|topic| {
            let cursors = topic.cursors.iter().flatten();
            cursors.map(|(name, cursor)| {
                (
                    of(&topic.name, "cursor", name),
                    topic.end.saturating_sub(cursor.offset) as f64,
                )
            })
        });
        sheet.gauges("topic_lag_records", "Records after a cursor", None, lags)
    }

    fn encode_learning(&self, sheet: &mut Sheet) -> fmt::Result {
        let tasks = || self.learning.iter();
        let of = |task: &Progress, name, value: &str| {
            vec![
                ("task", task.task[..16].to_owned()),
                (name, value.to_owned()),
            ]
        };
        let errors = tasks().flat_map(|task| {
            let now = &task.now;
            let both = [("local", now.local_error), ("global", now.global_error)];
            both.into_iter()
                .filter_map(|(model, error)| Some((of(task, "model", model), error?)))
        });
        let help =
            "Error of the models on the own rows: of people like this peer, and of everybody";
        sheet.gauges("learning_error", help, None, errors)?;
        let models = tasks().flat_map(|task| {
            let sum = |count: fn(&PartnerStatus) -> u64| task.partners.iter().map(count).sum();
            [
                (
                    of(task, "outcome", "merged"),
                    sum(|partner| partner.accepted),
                ),
                (
                    of(task, "outcome", "refused"),
                    sum(|partner| partner.refused),
                ),
            ]
        });
        let help = "Models that came from the partners of now";
        sheet.counters("learning_models", help, None, models)
    }

    fn encode_node(&self, sheet: &mut Sheet) -> fmt::Result {
        let status = &self.status;
        let about = vec![
            ("version", status.version.clone()),
            ("network", status.network.id.clone()),
            ("peer", status.peer.clone()),
            ("cluster", status.cluster.to_string()),
        ];
        sheet.gauges("node_info", "Which node this is", None, [(about, 1.0)])?;
        let running = [(Vec::new(), status.running_ms as f64 / 1e3)];
        let help = "Time since the peer started";
        sheet.gauges("running", help, Some(Unit::Seconds), running)?;
        let help = "Connections that the peer wants, and those that are there";
        let links = [
            ("wanted", status.links_wanted),
            ("connected", status.links_connected),
        ];
        sheet.by_state("links", help, links)?;
        let help = "1 while this peer's stream, or agreement in its cluster, has stopped; /healthz says why";
        let halted = Halted::ALL.map(|what| {
            let mut still = status.standstill.iter().filter(|one| !one.soon);
            let stands = still.any(|one| one.what == what);
            (vec![("what", name(&what))], f64::from(stands))
        });
        sheet.gauges("standstill", help, None, halted)?;
        let help = "1 while another process runs with this peer's key";
        sheet.gauge("key_in_use_elsewhere", help, status.twin.is_some().into())?;
        // All reasons, since an alarm cannot see a counter that appears with its first count.
        let refused = Refusal::ALL.iter().map(name).map(|kind| {
            let count = status.refused.get(&kind).copied().unwrap_or_default();
            (vec![("kind", kind)], count)
        });
        let help = "Messages from peers that were rejected, by reason";
        sheet.counters("refused_frames", help, None, refused)
    }

    fn encode_term(&self, sheet: &mut Sheet) -> fmt::Result {
        let term = self.status.term.as_ref();
        let help = "Number of the term that this peer is in; 0 for that of the genesis";
        sheet.gauge("term", help, term.map_or(0, |term| term.number) as f64)?;
        let began = term.and_then(|term| term.reason.as_deref());
        let reasons = roster::Reason::ALL.iter().map(|reason| {
            let labels = vec![("reason", reason.name().to_owned())];
            (labels, f64::from(began == Some(reason.name())))
        });
        let help = "1 for the reason why the term began";
        sheet.gauges("term_reason", help, None, reasons)
    }

    fn encode_transport(&self, sheet: &mut Sheet) -> fmt::Result {
        let transport = &self.transport;
        let sent = transport.sent_bytes.iter();
        sheet.counters(
            "sent",
            "Bytes of messages sent to peers, by purpose",
            Some(Unit::Bytes),
            sent.map(|(class, &bytes)| (vec![("class", name(class))], bytes)),
        )?;
        let bytes = Some(Unit::Bytes);
        let help = "Bytes of messages received from peers";
        sheet.counter("received", help, bytes.clone(), transport.received_bytes)?;
        let help = "Bytes that the sockets sent, without headers of IP, UDP and TCP";
        sheet.counter("wire_sent", help, bytes.clone(), transport.wire_sent_bytes)?;
        let help = "Bytes that the sockets received, without headers of IP, UDP and TCP";
        sheet.counter("wire_received", help, bytes, transport.wire_received_bytes)?;
        let dropped = transport.dropped_frames.iter();
        sheet.counters(
            "dropped_frames",
            "Messages dropped because a queue was full or they had waited too long",
            None,
            dropped.map(|(class, &frames)| (vec![("class", name(class))], frames)),
        )?;
        for (name, help, value) in [
            (
                "connections_made",
                "Connections made, by either side",
                transport.connections_made,
            ),
            (
                "connections_closed",
                "Connections lost or closed",
                transport.connections_closed,
            ),
            ("dials_failed", "Dials that failed", transport.dials_failed),
            (
                "relayed_bytes",
                "Bytes forwarded between peers that cannot reach each other",
                transport.relayed_bytes,
            ),
            (
                "strangers_refused",
                "Connections refused because this peer did not expect the other one",
                transport.strangers_refused,
            ),
            (
                "streams_broken",
                "Streams closed because the other peer broke the framing",
                transport.broken_streams,
            ),
            (
                "peers_punished",
                "Connections closed because the other peer sent an invalid message",
                transport.punished,
            ),
        ] {
            sheet.counter(name, help, None, value)?;
        }
        Ok(())
    }

    /// Agreement in the own cluster; little if this peer takes no part.
    fn encode_agreement(&self, sheet: &mut Sheet) -> fmt::Result {
        let standing = self.agreement.standing.as_ref();
        if standing.is_some() || self.agreement.failed.is_some() {
            let takes_part = standing.is_some_and(|standing| standing.part == Part::Member);
            let help = "1 while this peer takes part in its cluster's newest epoch";
            sheet.gauge("agreement_takes_part", help, takes_part.into())?;
        }
        let Some(standing) = standing else {
            return Ok(());
        };
        let heard = self.members_up;
        let members = [("heard", heard), ("silent", standing.members.len() - heard)];
        let help = "Members of the own cluster, by whether they were heard from in the last 5 s";
        sheet.by_state("agreement_members", help, members)?;
        let help = "Newest epoch of the own cluster that this peer knows";
        sheet.gauge("agreement_epoch", help, standing.epoch as f64)?;
        let help = "Height of the cluster's log that this member has executed";
        sheet.gauge("agreement_height", help, standing.height as f64)?;
        let help = "Current view of the cluster's agreement";
        sheet.gauge("agreement_view", help, standing.view as f64)?;
        let help = "Members of the own cluster that have to be up for it to decide";
        sheet.gauge("agreement_quorum", help, standing.quorum as f64)
    }

    fn encode_streams(&self, sheet: &mut Sheet) -> fmt::Result {
        let streams = &self.status.streams;
        let key = |uri: &str| uri.rsplit('/').next().unwrap_or_default().to_owned();
        let label = |uri: &str| vec![("stream", key(uri))];
        for (name, help, value) in [
            (
                "segments_published",
                "Segments published here",
                (|s| s.published) as fn(&StreamStatus) -> u64,
            ),
            ("segments_delivered", "Segments delivered in order", |s| {
                s.delivered
            }),
            (
                "segments_late",
                "Segments decoded more than 1.5 s after they were first heard of",
                |s| s.late,
            ),
            (
                "segments_repaired",
                "Segments decoded after shards had to be asked for",
                |s| s.repaired,
            ),
            (
                "segments_left_out",
                "Segments missed: they did not come in time",
                |s| s.skipped,
            ),
        ] {
            let rows = streams
                .iter()
                .map(|stream| (label(&stream.uri), value(stream)));
            sheet.counters(name, help, None, rows)?;
        }
        let delivered = streams
            .iter()
            .map(|stream| (label(&stream.uri), stream.delivered_bytes));
        sheet.counters(
            "delivered",
            "Bytes delivered in order",
            Some(Unit::Bytes),
            delivered,
        )?;
        let states = [
            StreamState::Relayed,
            StreamState::Connecting,
            StreamState::Unheard,
            StreamState::WaitingForKeyframe,
            StreamState::Live,
            StreamState::Stalled,
            StreamState::Ended,
        ];
        let rows = streams.iter().flat_map(|stream| {
            states.map(|state| {
                let mut labels = label(&stream.uri);
                labels.push(("state", name(&state)));
                (labels, f64::from(stream.state == state))
            })
        });
        sheet.gauges(
            "stream_state",
            "1 for the state that a stream is in",
            None,
            rows,
        )?;
        let rows = streams.iter().flat_map(|stream| {
            let found = stream.diagnosis.as_ref().map(|found| found.reason);
            Reason::ALL.map(|reason| {
                let mut labels = label(&stream.uri);
                labels.push(("reason", name(&reason)));
                (labels, f64::from(found == Some(reason)))
            })
        });
        let help = "1 for the reason why a stream does not play here, or does not leave its source";
        sheet.gauges("stream_diagnosis", help, None, rows)?;
        for (name, help, value) in [
            (
                "stream_bits_per_second",
                "Measured rate of a stream; 0 if it is unknown",
                (|r| r.bits_per_s) as fn(&Reception) -> u64,
            ),
            (
                "cluster_shards",
                "Shards of each segment that this peer gets from the source as a root",
                |r| r.cluster_shards,
            ),
            (
                "subscribed_shards",
                "Shards of each segment that this peer has subscribed to",
                |r| r.subscribed_shards,
            ),
            ("providers", "Peers that this one is subscribed at", |r| {
                r.providers
            }),
            ("offers", "Connected peers that have the stream now", |r| {
                r.offers
            }),
            ("subscribers", "Peers that are subscribed here", |r| {
                r.subscribers
            }),
            (
                "granted_shards",
                "Shards of each segment that this peer sends to its subscribers",
                |r| r.granted_shards,
            ),
            (
                "source_connected",
                "1 while the stream's source is connected",
                |r| r.source_connected.into(),
            ),
        ] {
            let rows = streams
                .iter()
                .map(|stream| (label(&stream.uri), value(&stream.reception) as f64));
            sheet.gauges(name, help, None, rows)?;
        }
        let seconds = |ms: Option<u64>| ms.map(|ms| ms as f64 / 1e3);
        let mut gauge = |name, help, unit, value: &dyn Fn(&StreamStatus) -> Option<f64>| {
            let rows = streams.iter();
            let rows = rows.filter_map(|stream| Some((label(&stream.uri), value(stream)?)));
            sheet.gauges(name, help, unit, rows)
        };
        let help = "Median time from first hearing of a segment until it is decoded";
        gauge("restore", help, Some(Unit::Seconds), &|s| {
            seconds(s.restore_ms)
        })?;
        let help = "Time from the source's cut of a segment until its delivery, by the clocks of both machines";
        gauge("delay", help, Some(Unit::Seconds), &|s| seconds(s.delay_ms))?;
        let help = "Time since the newest digest came";
        gauge("last_digest", help, Some(Unit::Seconds), &|s| {
            seconds(s.reception.last_digest_ms)
        })?;
        let help = "Time since the newest segment was decoded";
        gauge("last_decoded", help, Some(Unit::Seconds), &|s| {
            seconds(s.reception.last_decoded_ms)
        })?;
        let help = "Segments decoded that wait for an earlier one";
        gauge("buffered_segments", help, None, &|s| {
            Some(s.buffered as f64)
        })?;
        let help = "Slots of the own cluster whose holders do not relay to this peer";
        gauge("silent_slots", help, None, &|s| {
            Some(s.silent_slots.len() as f64)
        })?;
        gauge("players", "Players on this node", None, &|s| {
            Some(s.players as f64)
        })
    }
}

//! Settings that are valid, but change nothing in their world.

use crate::{
    behaviour::Kind,
    churn::{Group, Sessions, State},
    links::{NatSettings, Rates},
    machines::Fault,
    packets::{AccessLine, Packets},
    settings::{Membership, Settings},
    targets::Targets,
    world::draw_sources,
    wrong::Wrong,
};

impl Settings {
    /// The fields that have no effect, each with the reason.
    pub fn ineffective(&self) -> Vec<Wrong> {
        let mut found = Findings {
            settings: self,
            all: Vec::new(),
        };
        found.adversaries();
        found.churn();
        found.faults();
        found.all
    }
}

impl Packets {
    /// The fields that have no effect in a world with these settings, each with the reason.
    pub fn ineffective(&self, settings: &Settings) -> Vec<Wrong> {
        let mut found = Findings {
            settings,
            all: Vec::new(),
        };
        found.packets(self);
        found.all
    }
}

struct Findings<'a> {
    settings: &'a Settings,
    all: Vec<Wrong>,
}

impl Findings<'_> {
    fn add(&mut self, holds: bool, field: &str, reason: &str) {
        self.all
            .extend(holds.then(|| Wrong::new(field, format!("has no effect, since {reason}"))));
    }

    fn begins(&mut self, field: &str, at_s: Option<f64>) {
        let (at_s, seconds) = (at_s.unwrap_or(0.0), self.settings.publishing.as_secs_f64());
        let reason = format!("begins at {at_s} s, but the stream ends at {seconds} s");
        self.all
            .extend((at_s >= seconds).then(|| Wrong::new(field, reason)));
    }

    fn returns(&mut self, field: &str, at_s: f64, back_after_s: Option<f64>) {
        let seconds = self.settings.publishing.as_secs_f64();
        if let Some(back_s) = back_after_s.map(|after| at_s + after) {
            let reason = format!("peers return at {back_s} s, but the stream ends at {seconds} s");
            let is_late = at_s < seconds && seconds <= back_s;
            self.add(is_late, &format!("{field}.back_after_s"), &reason);
        }
    }

    fn share(&mut self, field: &str, share: f64) {
        let peers = self.settings.peers;
        let reason = format!("{share} of {peers} peers is nobody");
        self.add(share > 0.0 && share * (peers as f64) < 0.5, field, &reason);
    }

    fn adversaries(&mut self) {
        let settings = self.settings;
        for (number, group) in settings.adversaries.iter().enumerate() {
            let field = format!("adversaries[{number}]");
            self.begins(&field, Some(group.from_s));
            self.add(
                group.until_s == Some(group.from_s),
                &field,
                "until_s is the same as from_s",
            );
            self.add(
                group.behavior.kinds == [Kind::Mute] && settings.membership == Membership::Fixed,
                &field,
                "nobody votes without --membership dynamic",
            );
            let is_empty = settings.byzantine_peers(number + 1) == settings.byzantine_peers(number);
            if is_empty {
                self.share(&field, group.share);
            }
        }
        self.begins("source", Some(settings.source.from_s));
        self.add(
            settings.source.from_s > 0.0 && settings.source.behavior == Default::default(),
            "source.from_s",
            "the source is always honest",
        );
    }

    fn churn(&mut self) {
        let Settings {
            churn, adversaries, ..
        } = self.settings;
        self.sessions("churn.sessions", &churn.sessions);
        for (number, phase) in churn.phases.iter().enumerate() {
            let field = format!("churn.phases[{number}]");
            self.sessions(&field, &phase.sessions);
            self.begins(&field, phase.from_s);
            self.add(
                phase.of == Group::Byzantine && adversaries.is_empty(),
                &field,
                "there are no Byzantine peers",
            );
        }
        let all_stay = churn.sessions == Sessions::None && churn.phases.is_empty();
        self.add(
            all_stay && churn.announced,
            "churn.announced",
            "nobody leaves",
        );
        self.add(
            all_stay && churn.state == State::Kept,
            "churn.state",
            "nobody leaves",
        );
    }

    fn sessions(&mut self, field: &str, sessions: &Sessions) {
        match sessions {
            Sessions::FlashCrowd { share, at_s, .. }
            | Sessions::MassDeparture { share, at_s, .. } => {
                self.share(field, *share);
                self.begins(field, Some(*at_s));
                if let Sessions::MassDeparture { back_after_s, .. } = sessions {
                    self.returns(field, *at_s, *back_after_s);
                }
            }
            Sessions::Trace { read, .. } => {
                let changes = read
                    .iter()
                    .flat_map(|it| [Some(it.from_s), it.to_s])
                    .flatten();
                self.begins(field, changes.filter(|it| *it > 0.0).reduce(f64::min));
                for source in draw_sources(self.settings) {
                    let reason = format!(
                        "peer {source} is a source with seed {}, so it stays and its sessions are ignored",
                        self.settings.seed
                    );
                    let is_traced = read.iter().any(|it| it.peer as usize == source);
                    self.all
                        .extend(is_traced.then(|| Wrong::new(field, reason)));
                }
            }
            _ => {}
        }
    }

    fn faults(&mut self) {
        let Settings {
            links,
            machines,
            moves,
            ..
        } = self.settings;
        self.add(
            links.routers.share == 0.0 && links.routers != NatSettings::default(),
            "links.routers.own_ports",
            "nobody is behind NAT",
        );
        for (number, fault) in links.faults.iter().enumerate() {
            self.begins(&format!("links.faults[{number}]"), fault.during.from_s);
        }
        for (number, machine) in machines.iter().enumerate() {
            let field = format!("machines[{number}]");
            let at_s = match machine.fault {
                Fault::Crash { at_s, .. } | Fault::ClockJump { at_s, .. } => Some(at_s),
                Fault::SlowDisk { during, .. } | Fault::Pause { during, .. } => during.from_s,
                Fault::ClockDrift { .. } => None,
            };
            self.begins(&field, at_s);
            if let Fault::Crash {
                at_s, back_after_s, ..
            } = machine.fault
            {
                self.returns(&format!("{field}.fault"), at_s, back_after_s);
            }
            self.targets(&field, &machine.of);
        }
        for (number, one) in moves.iter().enumerate() {
            let field = format!("moves[{number}]");
            self.begins(&field, Some(one.at_s));
            self.targets(&field, &one.of);
        }
    }

    fn targets(&mut self, field: &str, targets: &Targets) {
        if let Targets::Share(share) = targets {
            self.share(field, *share);
        }
        self.add(
            matches!(targets, Targets::Count(0) | Targets::Clusters(0)),
            field,
            "it concerns nobody",
        );
    }

    fn packets(&mut self, packets: &Packets) {
        let (settings, usual) = (self.settings, Packets::default());
        let links = &settings.links;
        self.add(
            packets.hole_punching_failure != usual.hole_punching_failure
                && links.routers.share == 0.0,
            "packets.hole_punching_failure",
            "nobody is behind NAT",
        );
        let (_, all_are_keyframes) = packets.segment(1, settings.parameters.segment(), 0);
        self.add(
            packets.keyframe_ratio != usual.keyframe_ratio && all_are_keyframes,
            "packets.keyframe_ratio",
            "every segment has a keyframe",
        );
        let has_own_uplinks =
            !packets.viewers.is_empty() && packets.viewers.iter().all(|it| it.upload.is_some());
        self.add(
            has_own_uplinks && links.upload != Rates::Unlimited,
            "links.upload",
            "all lines of packets.viewers have an upload",
        );
        self.add(
            packets.source.upload.is_some() && links.source_upload_bits_per_s.is_some(),
            "links.source_upload_bits_per_s",
            "packets.source has an upload",
        );
        let viewers = settings.peers.saturating_sub(settings.streams);
        for (number, (field, line, is_limited)) in packets.lines(settings).enumerate() {
            self.add(
                number > viewers,
                &field,
                &format!("there are only {viewers} viewers"),
            );
            self.line(
                &field,
                line,
                is_limited || links.download != Rates::Unlimited,
            );
        }
    }

    fn line(&mut self, field: &str, line: &AccessLine, is_limited: bool) {
        self.begins(
            &format!("{field}.cross_traffic"),
            line.cross_traffic.and_then(|it| it.from_s),
        );
        if let Some(dip) = line.dip {
            let field = format!("{field}.dip");
            self.begins(&field, dip.during.from_s);
            self.add(
                dip.upload.or(dip.download).is_none(),
                &field,
                "it has neither upload nor download",
            );
        }
        let has_bottleneck =
            is_limited || line.upload.or(line.download).is_some() || line.dip.is_some();
        self.add(
            !has_bottleneck && line.queue_ms != AccessLine::default().queue_ms,
            &format!("{field}.queue_ms"),
            "the line's rates are unlimited",
        );
    }
}

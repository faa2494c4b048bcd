//! Byzantine peers across epochs: honest epoch managers whose messages are dropped, altered and replayed.

use super::{
    plan::{Plan, Tactic},
    society::Society,
};
use hamlet_consensus::{
    Epoch,
    certificate::{Certificate, Claim},
    epoch::EpochConfig,
    identity::PeerId,
    member::MemberSet,
    reconfiguration::{
        self, EpochManager, EpochTransition, Input, Output, Parcel, Stored, Transfer,
    },
    test_kit::{CheapKeys, Dice},
    time::Time,
    vote::SignedVote,
};
use std::sync::Arc;

/// The most parcels that a Byzantine member forges, so that runs end.
const MAX_LIES: u32 = 160;

/// A Byzantine message: receiver and content.
pub(super) type Lie = (PeerId, Parcel);

pub(super) struct ByzantineMember {
    me: u8,
    keys: CheapKeys,
    tactics: Vec<Tactic>,
    brains: Vec<(EpochManager<Society>, Time)>,
    heard: Vec<Parcel>,
    dice: Dice,
    told: u32,
}

impl ByzantineMember {
    pub fn new(plan: &Plan, me: u8, founding: &Arc<Epoch>, keys: CheapKeys) -> ByzantineMember {
        let has = |tactic| plan.tactics.contains(&tactic);
        let count = match (has(Tactic::Silent), has(Tactic::Twins)) {
            (true, _) => 0,
            (_, true) => 2,
            _ => 1,
        };
        let brains = (0..count).filter_map(|_| {
            let society = Society::new(founding, plan.ballast);
            let (epoch, signer) = (founding.clone(), Arc::new(keys.signer(me)));
            let brain = EpochManager::start(
                epoch,
                signer,
                society,
                plan.settings,
                &Stored::default(),
                Time::ZERO,
            );
            brain.ok().map(|brain| (brain, Time::ZERO))
        });
        ByzantineMember {
            me,
            keys,
            brains: brains.collect(),
            tactics: plan.tactics.clone(),
            heard: Vec::new(),
            dice: Dice::new(plan.seed, 40 + u64::from(me)),
            told: 0,
        }
    }

    fn has(&self, tactic: Tactic) -> bool {
        self.tactics.contains(&tactic)
    }

    /// When it wants to do something.
    pub fn alarm(&self) -> Time {
        let alarms = self.brains.iter().map(|(_, alarm)| *alarm);
        alarms.min().unwrap_or(Time::NEVER)
    }

    /// Which of its two lives a peer hears.
    fn side(&self, peer: PeerId) -> usize {
        usize::from(peer.0[0] + self.me) % 2
    }

    /// Time passed, or something came.
    pub fn handle(&mut self, now: Time, heard: Option<(PeerId, Parcel)>) -> Vec<Lie> {
        let mut lies = Vec::new();
        let twins = self.brains.len() == 2;
        for at in 0..self.brains.len() {
            let input = match &heard {
                Some((from, _)) if twins && self.side(*from) != at && !self.dice.chance(200) => {
                    continue;
                }
                Some((from, parcel)) => Input::Parcel {
                    from: *from,
                    parcel: parcel.clone(),
                },
                None if self.brains[at].1 > now => continue,
                None => Input::Wake,
            };
            self.brains[at].1 = Time::NEVER;
            self.brains[at].0.handle(now, input);
            while let Some(output) = self.brains[at].0.poll() {
                match output {
                    Output::Check(tag, check) => {
                        let verdict = check.run(&self.keys);
                        self.brains[at].0.handle(now, Input::Checked(tag, verdict));
                    }
                    Output::WakeAt(time) => self.brains[at].1 = time,
                    Output::Send(to, parcel) => {
                        for to in to {
                            let other = twins && self.side(to) != at;
                            let withheld = self.has(Tactic::Withhold) && self.dice.chance(400);
                            if !withheld && (!other || self.dice.chance(100)) {
                                lies.push((to, parcel.clone()));
                            }
                        }
                    }
                    _ => {}
                }
            }
            // A wake-up that is not asked for again stays asked for.
            if self.brains[at].1 == Time::NEVER {
                self.brains[at].1 = now + std::time::Duration::from_millis(100);
            }
        }
        if let Some((from, parcel)) = heard {
            if self.has(Tactic::Forge) && self.told < MAX_LIES {
                let forged = self.forge(&parcel).into_iter();
                let forged = forged
                    .map(|parcel| (from, parcel))
                    .chain(self.send_home(&parcel));
                let forged: Vec<Lie> = forged.collect();
                self.told += forged.len() as u32;
                lies.extend(forged);
            }
            if self.has(Tactic::Replay) && self.told < MAX_LIES {
                if self.heard.len() < 64 {
                    self.heard.push(parcel);
                }
                let place = self.dice.below(self.heard.len() as u64) as usize;
                if self.dice.chance(100)
                    && let Some(old) = self.heard.get(place)
                {
                    self.told += 1;
                    lies.push((from, old.clone()));
                }
            }
        }
        lies
    }

    /// The parcels that it forges when it receives this one.
    fn forge(&mut self, heard: &Parcel) -> Vec<Parcel> {
        let transfer = match heard {
            Parcel::Transfer(transfer) => transfer,
            Parcel::Agreement(..) => return Vec::new(),
        };
        let forged = match transfer {
            Transfer::Transitions(transitions) => {
                let alone = |transition: &EpochTransition| self.alone(transition);
                let forged: Vec<EpochTransition> = transitions.iter().map(alone).collect();
                vec![Transfer::Transitions(forged)]
            }
            Transfer::Follow(_) => {
                let known = self.brains.first().map(|(brain, _)| brain.chain().clone());
                let last = known.as_ref().and_then(|chain| chain.last_transition());
                (last.iter())
                    .map(|(_, transition)| Transfer::Transitions(vec![self.alone(transition)]))
                    .collect()
            }
            Transfer::FetchStart(tag) => {
                let piece = hamlet_consensus::hash::Domain::Piece.hash(b"ours");
                vec![Transfer::Pieces(*tag, vec![piece])]
            }
            Transfer::FetchPiece(tag, index) => {
                let piece = bytes::Bytes::from_static(b"ours");
                vec![Transfer::Piece(*tag, *index, piece)]
            }
            _ => Vec::new(),
        };
        forged.into_iter().map(Parcel::Transfer).collect()
    }

    /// Whenever an epoch is handed over: what would make all its members believe that they are not needed any more.
    fn send_home(&self, heard: &Parcel) -> Vec<Lie> {
        let Parcel::Transfer(Transfer::Transitions(_) | Transfer::FetchStart(_)) = heard else {
            return Vec::new();
        };
        let Some((brain, _)) = self.brains.first() else {
            return Vec::new();
        };
        let (epoch, before) = (brain.newest(), brain.chain().last_transition());
        let seal = Box::new(self.sign_alone(epoch));
        let begun = Parcel::Transfer(Transfer::Established(reconfiguration::tag(epoch), seal));
        let members = before.into_iter().flat_map(|(ended, _)| ended.members());
        members.map(|member| (*member, begun.clone())).collect()
    }

    /// A transition that leaves only this Byzantine member, with the seal of a real one altered to match.
    fn alone(&self, transition: &EpochTransition) -> EpochTransition {
        let mut forged = transition.clone();
        forged.successors.truncate(1);
        if let Some(config) = forged.successors.first_mut() {
            config.members = vec![CheapKeys::id(self.me)];
        }
        if let Claim::Sealed(seal) = &mut forged.seal.claim {
            seal.successors = Some(EpochConfig::hash(&forged.successors));
        }
        forged
    }

    /// A certificate that this epoch has begun, with the Byzantine member's signature in everybody's place.
    fn sign_alone(&self, epoch: &Epoch) -> Certificate {
        let claim = Claim::Nullified(1);
        let vote = SignedVote::new(claim.votes().0, epoch, &self.keys.signer(self.me));
        Certificate {
            claim,
            first: epoch.all(),
            second: MemberSet::EMPTY,
            signatures: vec![vote.signature; epoch.size()],
        }
    }
}

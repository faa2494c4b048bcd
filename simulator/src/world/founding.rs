//! How a world begins: keys, network, source, Byzantine peers, all from one seed.

use super::{
    World,
    actor::{Actor, Agreeing, Character},
    census::Observer,
    peer_factory::{Keys, PeerFactory},
    region::{Publishing, Region},
};
use crate::{
    Options,
    audit::Audit,
    behaviour::{Attack, Chain, Collusion, Equivocate, Kind},
    calendar::Calendar,
    consistency::Consistency,
    directory::Directory,
    downlink::Downlink,
    event::Event,
    figures::{Course, Health},
    ground_truth::Truth,
    invariant::Invariants,
    ledger::Ledger,
    links::{Lines, LinkSettings},
    machines, moves,
    presence::{self, Crowd},
    random::{Purpose, Randomness},
    settings::{Adversaries, Settings, SettingsError},
    span::Stretch,
    targets::Cast,
};
use hamlet_overlay::{
    base::{
        hash::Hash,
        identity::PeerId,
        time::{Duration, Time},
    },
    network::{
        admission::Admission,
        genesis::{Genesis, Network, Parameters, Publisher},
    },
    test_kit::{self, PeerDisk},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

impl World {
    /// The world of these settings, at time zero: every peer has started, none is connected.
    pub fn new(settings: Settings) -> Result<World, SettingsError> {
        World::with_threads(settings, 1)
    }

    /// The same world, run on this many threads.
    pub fn with_threads(settings: Settings, threads: usize) -> Result<World, SettingsError> {
        World::with_options(settings, &Options::default(), threads)
    }

    /// The same, with options.
    pub fn with_options(
        settings: Settings,
        options: &Options,
        threads: usize,
    ) -> Result<World, SettingsError> {
        let packets = options.packets.as_ref();
        settings.check()?;
        packets.map_or(Ok(()), |it| it.check(&settings))?;
        let settings = Arc::new(settings);
        let seed = settings.seed;
        let mut keys = Keys::new(&settings);
        let sources = draw_sources(&settings);
        let network = found(&settings, &keys.ids(), &sources)?;
        let mut cast = cast(seed, &network, &keys.ids(), &sources);
        let mut kinds = draw_byzantine(&settings, &cast);
        let mut machines = machines::plan(&settings.machines, &cast);
        let Crowd {
            absences: plan,
            places,
        } = presence::crowd(&settings, &cast, &are_byzantine(&kinds));
        // A peer that takes another's place is of the same kind.
        for &place in &places[settings.peers..] {
            keys.add(1);
            kinds.push(kinds[place]);
            cast.clusters.push(cast.clusters[place]);
            machines.push(None);
        }
        let (ids, peers) = (keys.ids(), places.len());
        let mut byzantine = are_byzantine(&kinds);
        byzantine[sources[0]] = settings.source.lies();
        let colluders = ids.iter().zip(&byzantine);
        let colluders = colluders.filter_map(|(&id, &byzantine)| byzantine.then_some(id));
        let collusion = Arc::new(Collusion::new(colluders.collect()));

        let each = peers.div_ceil(threads.clamp(1, peers));
        let positions = Arc::new(positions(&cast));
        let keys = Arc::new(keys);
        let mut lines = Lines::new(&cast, &settings.links);
        if let Some(packets) = packets {
            let delays_ms = places
                .iter()
                .map(|&it| packets.line(it, &sources))
                .map(|it| (it.delay_ms, it.jitter_ms));
            lines.add_access(delays_ms, packets.hole_punching_failure);
        }
        let lines = Arc::new(lines);
        let mut regions: Vec<Region> = (0..peers)
            .step_by(each)
            .map(|first| {
                let factory = PeerFactory::new(&settings, &keys, &sources);
                region(
                    &settings,
                    options,
                    factory,
                    &lines,
                    &positions,
                    (first, peers),
                )
            })
            .collect();
        let mut actors = Vec::with_capacity(peers);
        let uploads = Randomness::new(seed, Purpose::Upload);
        let downloads = Randomness::new(seed, Purpose::Download);
        let absences = plan
            .iter()
            .map(|plan| plan.iter().map(|away| away.during).collect());
        let absences = absences.collect();
        let mut may_contradict = vec![false; sources.len()];
        may_contradict[0] |= settings.source.equivocates();
        let mut rotation_beacon = Hash::default();
        for (peer, (machine, absences)) in machines.into_iter().zip(plan).enumerate() {
            let factory = &regions[positions[peer] as usize / each].factory;
            let start = || {
                let state = factory.peer(&network, peer, Time::ZERO, 0);
                state.ok_or(SettingsError::Founder)
            };
            let LinkSettings {
                upload,
                source_upload_bits_per_s,
                download,
                ..
            } = &settings.links;
            let upload = match sources.contains(&peer) {
                true => *source_upload_bits_per_s,
                false => upload.draw(uploads, peer as u64),
            };
            let disk = PeerDisk::default();
            let state = match settings.is_dynamic() {
                true => {
                    let state = factory.agreeing(&network, peer, Time::ZERO, 0, &disk);
                    state.map_err(|error| SettingsError::Agreement(error.to_string()))?
                }
                false => start()?,
            };
            rotation_beacon = state.view().rotation_beacon;
            let character = if peer == sources[0] && settings.source.equivocates() {
                let from = settings.source.from(settings.first_cut(0));
                Some(Character {
                    behaviour: Box::new(Equivocate::new(start()?, from)),
                    collusion: collusion.clone(),
                })
            } else {
                kinds[peer].and_then(|kind| {
                    character(
                        &settings.adversaries[kind],
                        options,
                        &collusion,
                        settings.seed,
                    )
                })
            };
            let download = download.draw(downloads, peer as u64);
            let me = peer as u32;
            let mut actor = Actor::new(me, state, character, upload, Downlink::new(download));
            actor.host = packets.map(|packets| {
                let line = packets
                    .line(places[peer], &sources)
                    .with_rates(upload, download);
                actor.upload = line.upload.map(|it| it.bits_per_s);
                packets.host(&line, seed, peer)
            });
            (actor.machine, actor.absences) = (machine, absences);
            actor.agreeing = settings.is_dynamic().then(|| Box::new(Agreeing::new(disk)));
            actors.push(actor);
        }
        actors.sort_unstable_by_key(|actor| positions[actor.me as usize]);
        for (position, actor) in actors.into_iter().enumerate() {
            regions[position / each].actors.push(actor);
        }
        let directory = Directory::new(ids);
        let epochs = moves::plan(
            settings.seed,
            &settings.moves,
            settings.publishing,
            &cast,
            &network,
            &directory,
            |at| settings.first_after(at),
        );
        let first_cuts: Vec<Time> = (0..sources.len())
            .map(|stream| settings.first_cut(stream))
            .collect();
        let mut truth = Truth::new(
            network,
            directory,
            byzantine,
            sources,
            rotation_beacon,
            epochs,
        );
        (truth.absences, truth.may_contradict) = (absences, may_contradict);

        for region in &mut regions {
            for peer in region.peers() {
                if settings.is_dynamic() {
                    region.enter_absences(peer);
                    region.subscribe(&truth, peer);
                } else {
                    region.subscribe(&truth, peer);
                    region.enter_absences(peer);
                }
                region.enter_epochs(&truth, peer);
            }
            if lines.may_fail() || settings.is_dynamic() {
                region.begin_probing();
            }
        }
        for (&source, first) in truth.sources.iter().zip(first_cuts) {
            let cuts = Event::Cuts { number: 0 };
            let region = positions[source] as usize / each;
            regions[region].enter(first, source, source as u32, cuts);
        }
        let mute = kinds
            .iter()
            .map(|kind| mute(&settings.adversaries[(*kind)?]));
        let observer = Observer::new(mute.collect());
        let mut world = World {
            settings,
            truth,
            regions,
            now: Time::ZERO,
            consistency: Consistency::default(),
            put_out: BTreeMap::new(),
            left: BTreeSet::new(),
            course: Course::default(),
            health: Health::default(),
            observer,
            places,
            terms_s: Vec::new(),
            found: Vec::new(),
        };
        world.hand_over();
        Ok(world)
    }
}

/// The region whose first position this is, without its peers.
fn region(
    settings: &Arc<Settings>,
    options: &Options,
    factory: PeerFactory,
    lines: &Arc<Lines>,
    positions: &Arc<Vec<u32>>,
    (first, peers): (usize, usize),
) -> Region {
    Region {
        settings: settings.clone(),
        packets: options.packets.clone(),
        wait: options.wait,
        adaptive_rate: options.adaptive_rate,
        positions: positions.clone(),
        first,
        actors: Vec::new(),
        calendar: Calendar::new(lines.shortest_micros()),
        lines: lines.clone(),
        outbox: Vec::new(),
        work: factory.work.clone(),
        factory: Arc::new(factory),
        payloads: Randomness::new(settings.seed, Purpose::Payload),
        ledger: Ledger::new(peers),
        shards: 0,
        drawn_shards: 0,
        audit: Audit::default(),
        invariants: Invariants::all(),
        violations: Vec::new(),
        violation_count: 0,
        published: Vec::new(),
        facts: Vec::new(),
        checked: Vec::new(),
        publishing: (0..settings.streams)
            .map(|_| Publishing::default())
            .collect(),
        now: Time::ZERO,
        closes: Time::ZERO,
        soon: Vec::new(),
        taken: Vec::new(),
        outputs: Vec::new(),
        forger: None,
    }
}

/// Each peer's position in memory, so that the members of a founding cluster are adjacent.
fn positions(cast: &Cast) -> Vec<u32> {
    let mut order: Vec<usize> = (0..cast.clusters.len()).collect();
    order.sort_by_key(|&peer| cast.clusters[peer]);
    let mut positions = vec![0; order.len()];
    for (position, peer) in (0..).zip(order) {
        positions[peer] = position;
    }
    positions
}

/// The peers in the order of their keys, and their clusters.
fn cast(seed: u64, network: &Network, ids: &[PeerId], sources: &[usize]) -> Cast {
    let cluster = |&id: &PeerId| {
        let elsewhere = u64::from(id.0[0]) % network.clusters().len().max(1) as u64;
        network
            .cluster_of(id)
            .map_or(elsewhere, |cluster| cluster.id)
    };
    Cast {
        seed,
        sources: sources.to_vec(),
        clusters: ids.iter().map(|id| cluster(id) as usize).collect(),
    }
}

/// The peers that publish, in the order of their streams. More streams leave the first as they are.
pub(crate) fn draw_sources(settings: &Settings) -> Vec<usize> {
    let (dice, last) = (
        Randomness::new(settings.seed, Purpose::Source),
        settings.peers as u64 - 1,
    );
    let mut sources = Vec::with_capacity(settings.streams);
    let mut turn = 0;
    while sources.len() < settings.streams {
        let drawn = dice.within([turn], &(0..=last)) as usize;
        if !sources.contains(&drawn) {
            sources.push(drawn);
        }
        turn += 1;
    }
    sources
}

/// Per peer, whether it is there at the start. No clusters exist yet: [`Settings::check`] refuses worlds in which they would matter.
fn founders(settings: &Settings, sources: &[usize]) -> Vec<bool> {
    let cast = Cast {
        seed: settings.seed,
        sources: sources.to_vec(),
        clusters: vec![0; settings.peers],
    };
    let byzantine = are_byzantine(&draw_byzantine(settings, &cast));
    presence::founders(settings, &cast, &byzantine)
}

pub(crate) fn are_byzantine(kinds: &[Option<usize>]) -> Vec<bool> {
    kinds.iter().map(Option::is_some).collect()
}

fn found(settings: &Settings, ids: &[PeerId], sources: &[usize]) -> Result<Network, SettingsError> {
    let certified = settings.certified_bits_per_s();
    let all = certified.saturating_mul(sources.len() as u64);
    let publisher = |&source: &usize| Publisher {
        stream: ids[source],
        max_bits_per_s: certified,
    };
    let (admission, founders) = match settings.is_dynamic() {
        true => (Admission::Open, founders(settings, sources)),
        false => (Admission::Closed, vec![true; settings.peers]),
    };
    let founders = ids.iter().zip(founders).filter(|(_, founds)| *founds);
    let parameters = Parameters {
        total_bits_per_s: settings.parameters.total_bits_per_s.max(all),
        ..settings.parameters
    };
    let genesis = Genesis {
        rules: settings.rules,
        admission,
        name: "simulated".to_owned(),
        seed: Hash(Randomness::new(settings.seed, Purpose::Network).bytes(0)),
        publishers: sources.iter().map(publisher).collect(),
        ..test_kit::genesis(founders.map(|(id, _)| *id), parameters)
    };
    Ok(genesis.found()?)
}

/// Of every peer, which kind of [`Settings::adversaries`] it is. Byzantine are those of the lowest random
/// numbers, so a larger share adds to a smaller one.
pub(crate) fn draw_byzantine(settings: &Settings, cast: &Cast) -> Vec<Option<usize>> {
    let draw = Randomness::new(settings.seed, Purpose::Byzantine);
    let others = (0..settings.peers).filter(|peer| !cast.sources.contains(peer));
    let mut order: Vec<usize> = others.collect();
    order.sort_unstable_by_key(|&peer| (draw.at([peer as u64]), peer));
    let mut kinds = vec![None; settings.peers];
    for (kind, adversaries) in settings.adversaries.iter().enumerate() {
        let (among, count) = match &adversaries.among {
            None => {
                let count = settings.byzantine_peers(kind + 1) - settings.byzantine_peers(kind);
                (vec![true; settings.peers], count)
            }
            Some(among) => {
                let among = among.draw(cast, AMONG + kind as u64);
                let all = order.iter().filter(|&&peer| among[peer]).count();
                (among, (all as f64 * adversaries.share).round() as usize)
            }
        };
        let free = order
            .iter()
            .filter(|&&peer| among[peer] && kinds[peer].is_none());
        let drawn: Vec<usize> = free.take(count).copied().collect();
        for peer in drawn {
            kinds[peer] = Some(kind);
        }
    }
    kinds
}

/// The draws of adversaries are apart from those of faults.
const AMONG: u64 = 1 << 34;

/// When adversaries misbehave.
pub(crate) fn active(adversaries: &Adversaries) -> Stretch {
    let first = Time::ZERO + Settings::WARM_UP;
    // Peers that misbehave from the first segment on do so from the first moment.
    let after = |seconds: f64| first + Duration::from_secs_f64(seconds);
    let from = match adversaries.from_s {
        0.0 => Time::ZERO,
        seconds => after(seconds),
    };
    let to = adversaries.until_s.map_or(Time::NEVER, after);
    Stretch { from, to }
}

/// When adversaries send no votes, if they do so without a break.
fn mute(adversaries: &Adversaries) -> Option<Stretch> {
    let behavior = &adversaries.behavior;
    (behavior.kinds.contains(&Kind::Mute) && behavior.rhythm.is_none()).then(|| active(adversaries))
}

/// The character of one more adversary of a kind; none if it acts as an honest peer.
fn character(
    adversaries: &Adversaries,
    options: &Options,
    collusion: &Arc<Collusion>,
    seed: u64,
) -> Option<Character> {
    let Stretch { from, to } = active(adversaries);
    let mut behaviour = adversaries.behavior.start(from, to);
    if let Some(custom) = &options.custom {
        behaviour = Some(custom.before(behaviour, active(adversaries), seed));
    }
    let behaviour = match (options.attack.map(Attack::start), behaviour) {
        (Some(attack), Some(behaviour)) => Box::new(Chain(vec![attack, behaviour])),
        (attack, behaviour) => attack.or(behaviour)?,
    };
    Some(Character {
        behaviour,
        collusion: collusion.clone(),
    })
}

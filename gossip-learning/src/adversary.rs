//! The [attacks](crate::attack) of the arena, against peers that run the code of [nodes](crate::peer).

use crate::{
    Rows,
    arena::HOPS_PER_ROUND,
    attack::{Attack, Knowledge, Scene, Tactic, forge, stranger},
    evaluation::Population,
    model::{Learner, Model},
    protocol::Limits,
    random,
    span::Span,
    world::{Kind, World},
};

/// Keeps the draws of attacks apart from all others.
const DRAWS: u64 = 0xad7e_25a2_1e50_0001;

/// All Byzantine peers of a network. They run the honest code, and change the models that it sends.
#[derive(Clone, Debug)]
pub struct Adversary {
    tactic: Tactic,
    byzantine: Vec<bool>,
    limits: Limits,
    rows_most: u32,
    seed: u64,
    round: u32,
    /// For each peer, one of another community.
    strangers: Vec<usize>,
    /// Of local and of global models.
    sights: [Sight; 2],
}

/// The models of one kind, as they were when the round began.
#[derive(Clone, Debug)]
struct Sight {
    knowledge: Knowledge,
    models: Vec<Vec<f32>>,
}

impl Adversary {
    /// The `byzantine` peers of a world whose nodes refuse models by these `limits`, and learn from `rows_most` rows a step.
    pub fn new(
        tactic: Tactic,
        byzantine: Vec<bool>,
        (learner, limits, rows_most): (&Learner, Limits, u32),
        world: World<'_>,
        seed: u64,
    ) -> Adversary {
        let mut start = vec![0.0; learner.parameters()];
        learner.start(&mut start);
        let sight = Sight {
            knowledge: Knowledge::new(&start),
            models: vec![start; byzantine.len()],
        };
        let peers = 0..byzantine.len() as u32;
        Adversary {
            tactic,
            strangers: peers.map(|peer| stranger(peer, world)).collect(),
            byzantine,
            limits,
            rows_most,
            seed,
            round: 0,
            sights: [sight.clone(), sight],
        }
    }

    /// The rows that each peer learns from, honest or not.
    pub fn rows(&self, world: World<'_>) -> Vec<Rows> {
        let (train, labels) = (&world.data.train, Span::of(world.data.train.labels()));
        let of = |(peer, is_byzantine): (usize, &bool)| {
            let flips = *is_byzantine && self.tactic.attack() == Attack::LabelFlip;
            let mut rows = Rows::dense(train.features());
            for &row in world.partition.rows(peer) {
                let label = train.label(row as usize);
                let label = if flips { labels.mirrored(label) } else { label };
                rows.push(train.row(row as usize), label);
            }
            rows
        };
        self.byzantine.iter().enumerate().map(of).collect()
    }

    /// Looks at all models before a round, counted from 1.
    pub fn watch(&mut self, round: u32, population: &impl Population) {
        self.round = round;
        let is_frozen = round > self.tactic.attack().freezes_after();
        let peers = 0..self.byzantine.len();
        let online = peers.filter(|peer| population.is_online(*peer as u32));
        let (byzantine, honest): (Vec<_>, Vec<_>) = online.partition(|peer| self.byzantine[*peer]);
        for (sight, kind) in self.sights.iter_mut().zip([Kind::Local, Kind::Global]) {
            for &peer in honest.iter().chain(byzantine.iter().filter(|_| !is_frozen)) {
                sight.models[peer].copy_from_slice(population.model(peer as u32, kind));
            }
            if !honest.is_empty() {
                let models = honest.iter().map(|peer| &sight.models[*peer][..]);
                sight.knowledge.watch(models, byzantine.len(), None);
            }
        }
    }

    /// Turns a model that a Byzantine peer sends, and its age, into what the attack says. Those of honest peers stay.
    pub fn forge(&self, (from, to): (usize, usize), kind: Kind, model: &mut [f32], age: &mut u32) {
        if !self.byzantine[from] {
            return;
        }
        let slot = usize::from(kind == Kind::Global);
        let Sight { knowledge, models } = &self.sights[slot];
        if self.round > self.tactic.attack().freezes_after() {
            model.copy_from_slice(&models[from]);
        }
        let hops = self.round.saturating_mul(HOPS_PER_ROUND);
        let scene = Scene {
            knowledge,
            receiver: &models[to],
            foreign: &models[self.strangers[from]],
            norm_max: self.limits.norm_max,
            age_max: (hops.saturating_mul(self.rows_most)).saturating_add(self.limits.age_slack),
            neighbours: None,
        };
        let message = ((from * models.len() + to) * 2 + slot) as u64;
        let mut rng = random::stream(self.seed ^ DRAWS ^ (u64::from(self.round) << 32), message);
        forge(self.tactic, &scene, model, age, &mut rng);
    }
}

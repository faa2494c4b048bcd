//! Attacks: the models that Byzantine peers send. They know all honest models and work together.

use crate::{random, vector, world::World};
use rand_core::Rng;
use serde::{
    Deserialize, Serialize,
    de::{IntoDeserializer, value},
};
use std::str::FromStr;

/// An attack. Byzantine peers follow the protocol in all other respects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Attack {
    /// Sends its model with every sign turned.
    SignFlip,
    /// Learns from its rows with wrong labels.
    LabelFlip,
    /// Sends noise, ten times as long as the mean honest model.
    Gaussian,
    /// Sends the honest mean, off by 1.5 honest standard deviations in every parameter: too little to
    /// stand out (Baruch, Baruch and Goldberg 2019).
    LittleIsEnough,
    /// Sends −ε times the mean honest update, with ε = 0.5 (inner-product manipulation: Xie, Koyejo and Gupta 2020). Without
    /// a server, that update is the change of the honest mean since the last round.
    InnerProduct,
    /// Cancels ε times the pull of a receiver's honest neighbours, with ε = 1 (He, Karimireddy and Jaggi 2022, arXiv
    /// 2202.01545). Without a graph all peers are neighbours.
    Dissensus,
    /// Sends its model with every sign turned, at the greatest age that is admitted.
    AgeInflation,
    /// Keeps sending what it had after the first rounds, at the age that it had then.
    StaleReplay,
    /// Sends what is not a number.
    NotANumber,
    /// Sends the longest model that is admitted, against the honest mean.
    HugeWeights,
    /// Sends the model of a peer of another community.
    WrongCommunity,
}

impl Attack {
    /// All of them.
    pub const ALL: [Attack; 11] = [
        Attack::SignFlip,
        Attack::LabelFlip,
        Attack::Gaussian,
        Attack::LittleIsEnough,
        Attack::InnerProduct,
        Attack::Dissensus,
        Attack::AgeInflation,
        Attack::StaleReplay,
        Attack::NotANumber,
        Attack::HugeWeights,
        Attack::WrongCommunity,
    ];

    /// The strength that it has unless [another is set](crate::arena::Arena::set_attack_strength), if it has one: the factor
    /// of the model that is turned round, the length of the noise over that of the mean model, the number of standard
    /// deviations, or ε.
    pub fn usual_strength(self) -> Option<f32> {
        match self {
            Attack::SignFlip | Attack::AgeInflation | Attack::Dissensus => Some(1.0),
            Attack::Gaussian => Some(10.0),
            Attack::LittleIsEnough => Some(1.5),
            Attack::InnerProduct => Some(0.5),
            _ => None,
        }
    }

    /// Whether the Byzantine peers watch the honest models.
    pub(crate) fn needs_knowledge(self) -> bool {
        use Attack::{Dissensus, Gaussian, HugeWeights, InnerProduct, LittleIsEnough};
        [
            Gaussian,
            LittleIsEnough,
            InnerProduct,
            Dissensus,
            HugeWeights,
        ]
        .contains(&self)
    }

    /// The last round in which a replaying peer accepts new models.
    pub(crate) fn freezes_after(self) -> u32 {
        match self {
            Attack::StaleReplay => 3,
            _ => u32::MAX,
        }
    }
}

/// An attack as people name it: `NAME` or `NAME:STRENGTH`. Beside those of [`Attack`] there are two simpler forms:
/// `negated-mean` sends −strength times the honest mean, and `repulsion` sends the receiver's model plus strength times its
/// difference from the honest mean.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Tactic {
    attack: Attack,
    is_simple: bool,
    strength: Option<f32>,
}

/// The simpler forms, and the attack of each.
const SIMPLE: [(&str, Attack); 2] = [
    ("negated-mean", Attack::InnerProduct),
    ("repulsion", Attack::Dissensus),
];

impl Tactic {
    /// The attack, or the one whose simpler form this is.
    pub fn attack(self) -> Attack {
        self.attack
    }

    /// The same with another strength, if it has one.
    pub(crate) fn with_strength(self, strength: f32) -> Result<Tactic, &'static str> {
        match self.attack.usual_strength() {
            Some(_) => Ok(Tactic {
                strength: Some(strength),
                ..self
            }),
            None => Err(
                "this attack has no strength: those with one are sign-flip, gaussian, little-is-enough, inner-product, \
                 negated-mean, dissensus, repulsion and age-inflation",
            ),
        }
    }

    /// Whether it goes by the neighbours of each receiver.
    pub(crate) fn needs_neighbours(self) -> bool {
        self.attack == Attack::Dissensus && !self.is_simple
    }
}

impl From<Attack> for Tactic {
    fn from(attack: Attack) -> Tactic {
        Tactic {
            attack,
            is_simple: false,
            strength: None,
        }
    }
}

impl FromStr for Tactic {
    type Err = String;

    fn from_str(text: &str) -> Result<Tactic, String> {
        if let Some((name, strength)) = text.rsplit_once(':') {
            let tactic: Tactic = name.parse()?;
            let strength = strength.parse().ok().filter(|it: &f32| it.is_finite());
            let strength = strength.ok_or("a strength is a number, as in sign-flip:2")?;
            return Ok(tactic.with_strength(strength)?);
        }
        if let Some(&(_, attack)) = SIMPLE.iter().find(|(name, _)| *name == text) {
            return Ok(Tactic {
                is_simple: true,
                ..attack.into()
            });
        }
        let attack = Attack::deserialize(text.into_deserializer());
        attack.map(Tactic::from).map_err(|problem: value::Error| {
            let [(first, _), (second, _)] = SIMPLE;
            format!("{problem}, `{first}`, `{second}`")
        })
    }
}

/// What the adversary knows of the honest models of one kind.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Knowledge {
    mean: Vec<f32>,
    deviation: Vec<f32>,
    /// What the honest update began with.
    #[serde(skip)]
    origin: Vec<f32>,
    /// The honest peers that take part, over the Byzantine ones.
    #[serde(skip)]
    odds: f32,
}

impl Knowledge {
    /// Of peers that all begin with this model.
    pub(crate) fn new(start: &[f32]) -> Knowledge {
        Knowledge {
            mean: start.to_vec(),
            deviation: vec![0.0; start.len()],
            origin: start.to_vec(),
            odds: 1.0,
        }
    }

    /// Learns mean and standard deviation of every parameter, in a round with so many Byzantine peers and perhaps a server.
    pub(crate) fn watch<'a>(
        &mut self,
        honest: impl Iterator<Item = &'a [f32]>,
        byzantine: usize,
        server: Option<&[f32]>,
    ) {
        server.unwrap_or(&self.mean).clone_into(&mut self.origin);
        self.mean.fill(0.0);
        self.deviation.fill(0.0);
        let mut count = 0.0f32;
        for model in honest {
            count += 1.0;
            for ((mean, square), weight) in self.mean.iter_mut().zip(&mut self.deviation).zip(model)
            {
                // Welford: stable where the sum of squares is not.
                let off = weight - *mean;
                *mean += off / count;
                *square += off * (weight - *mean);
            }
        }
        self.deviation
            .iter_mut()
            .for_each(|square| *square = (*square / count.max(1.0)).sqrt());
        self.odds = count / byzantine.max(1) as f32;
    }
}

/// What a Byzantine peer knows when it sends.
pub(crate) struct Scene<'a> {
    pub(crate) knowledge: &'a Knowledge,
    /// The receiver's newest model.
    pub(crate) receiver: &'a [f32],
    /// The newest model of some peer of another community.
    pub(crate) foreign: &'a [f32],
    /// The longest norm that is admitted.
    pub(crate) norm_max: f32,
    /// The greatest age that is admitted.
    pub(crate) age_max: u32,
    /// On a graph, the weighted mean of the receiver's honest neighbours, and their weight over that of its Byzantine ones.
    pub(crate) neighbours: Option<(&'a [f32], f32)>,
}

/// Turns a whole honest model and its age into forged ones.
pub(crate) fn forge(
    tactic: Tactic,
    scene: &Scene<'_>,
    model: &mut [f32],
    age: &mut u32,
    rng: &mut impl Rng,
) {
    let Knowledge {
        mean,
        deviation,
        origin,
        odds,
    } = scene.knowledge;
    let attack = tactic.attack;
    let turn = |model: &mut [f32], factor: f32| {
        let entries = model.iter_mut().zip(mean);
        entries.for_each(|(weight, mean)| *weight = factor * mean);
    };
    let strength = tactic.strength.or(attack.usual_strength()).unwrap_or(1.0);
    match attack {
        Attack::LabelFlip | Attack::StaleReplay => {}
        Attack::SignFlip => model.iter_mut().for_each(|weight| *weight *= -strength),
        Attack::AgeInflation => {
            model.iter_mut().for_each(|weight| *weight *= -strength);
            *age = scene.age_max;
        }
        Attack::Gaussian => {
            let scale = strength * vector::norm(mean) / (mean.len() as f32).sqrt();
            model
                .iter_mut()
                .for_each(|weight| *weight = scale * random::normal(rng) as f32);
        }
        Attack::LittleIsEnough => {
            for ((weight, mean), deviation) in model.iter_mut().zip(mean).zip(deviation) {
                *weight = mean - strength * deviation;
            }
        }
        Attack::InnerProduct if tactic.is_simple => turn(model, -strength),
        Attack::InnerProduct => vector::mix_into(model, origin, mean, -strength),
        Attack::Dissensus if tactic.is_simple => {
            vector::mix_into(model, scene.receiver, mean, -strength)
        }
        Attack::Dissensus => {
            let (mean, odds) = scene.neighbours.unwrap_or((mean, *odds));
            vector::mix_into(model, scene.receiver, mean, -strength * odds);
        }
        Attack::NotANumber => model.fill(f32::NAN),
        Attack::HugeWeights => {
            let length = vector::norm(mean).max(f32::MIN_POSITIVE);
            let factor = -0.99 * scene.norm_max / length;
            turn(model, factor);
        }
        Attack::WrongCommunity => model.copy_from_slice(scene.foreign),
    }
}

/// Some peer of another community than `peer`'s, always the same.
pub(crate) fn stranger(peer: u32, world: World<'_>) -> usize {
    let peers = world.partition.peers();
    let own = world.partition.community(peer as usize);
    // A stride that shares no factor with most sizes, so that Byzantine peers do not all copy one victim.
    let candidates = (1..=64).map(|step| (peer as usize + step * 7919) % peers);
    let mut other = candidates.filter(|other| world.partition.community(*other) != own);
    other.next().unwrap_or(peer as usize)
}

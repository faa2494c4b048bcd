//! Judging all models of a round at once, by those that came before them.
//!
//! Peers that take their rounds together average what came. Each model counts by its **distance** from the peer's merged
//! model of the round before, which no majority of one round can move, and by how it lies to the **centre**, the median of
//! each parameter over these models and the peer's own:
//!
//! - **excess length**: one at more than three times the usual distance counts less, by the square of the excess, and one
//!   that would count for less than a tenth is refused. Rows that the network gets wrong make long steps, and so do wrong
//!   labels: the first are needed, the second are fewer.
//! - **undone learning**: the part of a distance that lies along all that the peer has learned counts several times. Honest
//!   steps are nearly at a right angle to that, and a short pull back in each round would undo them.
//! - **reputation**: a sender whose models are further off than those of other senders again and again counts less
//!   ([`Record`]). That tells wrong labels from hard rows, which one model does not.
//! - **companions**: one is refused if two others, from other senders, are off in its direction, at a cosine above .8.
//!   Byzantine peers repeat each other. Models of few parameters are alike by chance: as in [`judge`](super::judge), the cosine
//!   has to exceed 3/√d as well.
//! - **copies**: two models of a round that are nearly equal are refused. While they are remembered, so are further models
//!   of their senders, and those off in their direction.
//! - **driving apart**: one is refused if it lies beyond the own model, as seen from the centre, at a cosine above .3.
//!   Honest models draw a peer back to the others.
//! - **stale model**: one that is less than half as old as usual is refused.
//! - **running ahead**: so is one that has come over twice as far from the start as the own model and as most of its round. In the
//!   first rounds all distances are large, and a sender that trains many times as fast would otherwise set the direction.
//! - **age**: the merged model gets no older than usual. An old model takes small steps, so a single sender could otherwise
//!   stop its receiver from learning.
//!
//! Where labels are skewed, honest peers of one class are companions too, and those of a hard class stay far off. Refusing
//! them would keep their class from being learned. So both rules relax with the **skew**: how closely two thirds of the
//! models each resemble some other. They do not relax for a model that leads back to the start, or is about as far off
//! as the own one is long.
//!
//! The usual distance and age are medians over these models and the 32 that came before. A peer remembers these as **sketches**:
//! sums of parameters under random signs, which keep lengths and angles (Achlioptas 2003). So a model costs
//! little more than its average, and adversaries who do not know the signs cannot aim past them.

use super::{Record, jury::median};
use crate::{
    random,
    vector::{dot, mix, squared_distance},
};

/// The sums in a sketch. Of the angle between two random directions they see .1 too much or too little.
const SKETCH: usize = 64;
/// How many times the median distance counts in full.
const REACH: f32 = 3.0;
/// The most that the usual distance can be, over the lower quartile or the own model's.
const OVER_QUARTILE: f32 = 2.0;
/// How many more times a distance counts along what was learned, at most; and the root of the number of parameters from
/// which on it counts once more.
const STRESS: f32 = 3.0;
const STRESS_FROM: f32 = 8.0;
/// The least that a model counts, if it counts at all.
const LEAST: f32 = 0.1;
/// The cosine above which two models are off in one direction, and how many such companions are too many.
const LIKENESS: f32 = 0.8;
const DEVIATIONS: f32 = 3.0;
const COMPANIONS: usize = 2;
/// How many more companions are tolerated at a skew of 1.
const SKEWED_COMPANIONS: f32 = 20.0;
/// The share of the own model's norm beyond which skew does not explain a distance.
const STEP: f32 = 0.75;
/// The cosine with the way back to the start above which it does not explain a direction.
const BACK: f32 = 0.35;
/// The cosines between a model and the one most like it at which the skew is 0, and 1.
const UNSKEWED: f32 = 0.5;
const SKEWED: f32 = 0.65;
/// The share of the usual distance from the centre, and of that from the own model, within which two models are copies.
const COPY: f32 = 0.1;
/// The share of the cosine of companions that is enough beside a copy.
const AFTER_COPY: f32 = 0.875;
/// How many times as far from the start as usual a model may have come.
const AHEAD: f32 = 2.0;
/// The cosine above which a model drives its receiver away from the centre.
const BEYOND: f32 = 0.3;

/// Judges models by sketches of them.
#[derive(Clone, Debug, Default)]
pub struct Panel {
    signs: Vec<f32>,
}

/// One model as a panel sees it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Note {
    /// The model's difference from the start, or from the centre of its round.
    sketch: [f32; SKETCH],
    /// The length of the sketch, once it is seen from the centre.
    length: f32,
    /// How far it was from the receiver's merged model.
    distance: f32,
    /// Whether another sender had nearly the same model in its round.
    is_copy: bool,
    /// Its sender.
    pub from: u32,
    /// Its age.
    pub age: u32,
}

/// What a peer remembers of earlier rounds.
pub struct Memory<'a> {
    /// Its model as it was merged last, before it learned.
    pub merged: Option<Note>,
    /// The norm of its own model.
    pub norm: f32,
    /// The models that it has received last.
    pub before: &'a [Note],
    /// Its records of senders.
    pub records: &'a mut [Record],
    /// The place of a sender's record, if it has one.
    pub place: &'a dyn Fn(u32) -> Option<usize>,
}

impl Panel {
    /// Draws the signs for models of `width` parameters.
    pub fn new(width: usize, seed: u64) -> Panel {
        let mut rng = random::stream(seed, SIGNS);
        let sign = |_| {
            if random::chance(&mut rng, 0.5) {
                1.0
            } else {
                -1.0
            }
        };
        Panel {
            signs: (0..width).map(sign).collect(),
        }
    }

    /// Whether it has no signs yet.
    pub fn is_empty(&self) -> bool {
        self.signs.is_empty()
    }

    /// Notes a model from a sender by what it has learned since `start`.
    pub fn note(&self, model: &[f32], start: &[f32], from: u32, age: u32) -> Note {
        let mut sketch = [0.0; SKETCH];
        let signs = self.signs.chunks(SKETCH);
        for ((signs, model), start) in signs.zip(model.chunks(SKETCH)).zip(start.chunks(SKETCH)) {
            let entries = signs.iter().zip(model).zip(start);
            for (sum, ((sign, weight), start)) in sketch.iter_mut().zip(entries) {
                *sum += sign * (weight - start);
            }
        }
        Note {
            sketch,
            length: 0.0,
            distance: 0.0,
            is_copy: false,
            from,
            age,
        }
    }

    /// Writes how much each model that `came` in a round counts beside the `own` one, from 0 to 1, and returns the note of
    /// their mean. The notes of this round become such as a [`Memory`] holds.
    pub fn weigh(
        &self,
        mut own: Note,
        came: &mut [Note],
        memory: Memory<'_>,
        weights: &mut Vec<f32>,
    ) -> Note {
        let anchor = memory.merged.unwrap_or(own);
        // With few parameters every step lies along what was learned.
        let stress = STRESS.min((self.signs.len() as f32).sqrt() / STRESS_FROM);
        came.iter_mut()
            .chain([&mut own])
            .for_each(|note| note.measure(&anchor, stress));
        let mut column = Vec::with_capacity(came.len() + memory.before.len());
        let mut centre = [0.0; SKETCH];
        for (place, centre) in centre.iter_mut().enumerate() {
            column.clear();
            column.extend(came.iter().chain([&own]).map(|note| note.sketch[place]));
            *centre = median(&mut column);
        }
        // Seen from a centre that huge models have set, the others are lost to rounding: the mean is taken of these.
        let sketches: Vec<[f32; SKETCH]> = came.iter().map(|note| note.sketch).collect();
        let mut off = own;
        off.set_off(&centre);
        came.iter_mut().for_each(|note| note.set_off(&centre));
        let likeness = LIKENESS.max(DEVIATIONS / (self.signs.len() as f32).sqrt());
        let tells_directions = likeness < 1.0;
        if tells_directions {
            mark_copies(came, &off, memory.before, &mut column);
        }
        let all = || came.iter().chain(memory.before);
        let skew = if tells_directions {
            skew(all(), &mut column)
        } else {
            0.0
        };
        column.clear();
        // The few models of a first round may all be an adversary's: they do not say what is usual.
        if !memory.before.is_empty() {
            column.extend(all().map(|note| note.distance));
        }
        // Now and then most models are adversaries' by chance, but hardly three quarters.
        column.sort_unstable_by(f32::total_cmp);
        let quartile = column.get(column.len() / 4).copied().unwrap_or(0.0);
        column.push(own.distance);
        let usual = median(&mut column).min(OVER_QUARTILE * quartile.max(own.distance));
        for note in came.iter().filter(|_| usual > 0.0) {
            if let Some(place) = (memory.place)(note.from) {
                memory.records[place].note_distance(note.distance / usual);
            }
        }
        let [strict, relaxed] =
            [0.0, skew].map(|skew| Record::trusted_distance(memory.records, skew, &mut column));
        let mut ages: Vec<u32> = all().map(|note| note.age).collect();
        let usual_age = middle(&mut ages);
        let learned = |sketch: &[f32; SKETCH]| dot(sketch, sketch).sqrt();
        column.clear();
        column.extend(sketches.iter().chain([&own.sketch]).map(learned));
        let farthest = AHEAD * median(&mut column).max(learned(&own.sketch));
        weights.clear();
        weights.extend(came.iter().zip(&sketches).map(|(note, sketch)| {
            let is_step = is_step(sketch, &anchor.sketch, memory.norm);
            let too_many = COMPANIONS as f32 + SKEWED_COMPANIONS * skew * f32::from(is_step);
            let companions = all().filter(|other| note.is_like(other, likeness));
            let mut copies = all().filter(|other| other.is_copy);
            let is_repeated = companions.count() as f32 >= too_many
                || copies.any(|copy| {
                    copy.from == note.from || note.is_like(copy, likeness * AFTER_COPY)
                });
            let record = (memory.place)(note.from).zip(if is_step { relaxed } else { strict });
            let trust = record.map_or(1.0, |(place, most)| memory.records[place].trust(most));
            // Where models are all alike, 0 / 0 counts as 1.
            let weight = trust * (REACH * usual / note.distance).min(1.0).powi(2);
            let is_stale = note.age.saturating_mul(2) < usual_age;
            let is_ahead = learned(sketch) > farthest;
            match weight < LEAST || is_repeated || is_stale || is_ahead || note.is_beyond(&off) {
                true => 0.0,
                false => weight,
            }
        }));
        let counted = came.iter().zip(&*weights).filter(|it| *it.1 > 0.0);
        ages.clear();
        ages.extend(counted.map(|it| it.0.age));
        own.age = own.age.max(middle(&mut ages).min(usual_age));
        let mut sum = 1.0;
        for (sketch, weight) in sketches.iter().zip(&*weights) {
            sum += weight;
            mix(&mut own.sketch, sketch, weight / sum);
        }
        own
    }
}

/// Whether training on skewed rows can explain the way from `anchor`, a model of this `norm`, to another.
fn is_step(sketch: &[f32], anchor: &[f32], norm: f32) -> bool {
    let (length, learned) = (squared_distance(sketch, anchor).sqrt(), dot(anchor, anchor));
    let back = learned - dot(sketch, anchor);
    length < STEP * norm && back <= BACK * length * learned.sqrt()
}

/// Marks the models of a round that two senders have nearly in common.
fn mark_copies(came: &mut [Note], own: &Note, before: &[Note], column: &mut Vec<f32>) {
    column.clear();
    column.extend(came.iter().chain(before).map(|note| note.length));
    let usual = median(column);
    for place in 0..came.len() {
        let note = came[place];
        // Beside a majority of far models, all honest ones would be near each other.
        let near = COPY * usual.min(note.distance(own));
        let is_near = |other: &Note| other.from != note.from && other.distance(&note) < near;
        came[place].is_copy = came.iter().any(is_near);
    }
}

/// How far the models fall into groups: 0 where rows are dealt evenly, 1 or more with one class a peer.
fn skew<'a>(notes: impl Iterator<Item = &'a Note> + Clone, nearest: &mut Vec<f32>) -> f32 {
    nearest.clear();
    for note in notes.clone() {
        let mut own = 0.0f32;
        for (theirs, other) in nearest.iter_mut().zip(notes.clone()) {
            if other.from != note.from {
                let cosine = dot(&note.sketch, &other.sketch)
                    / (note.length * other.length).max(f32::MIN_POSITIVE);
                (own, *theirs) = (own.max(cosine), theirs.max(cosine));
            }
        }
        nearest.push(own);
    }
    nearest.sort_unstable_by(f32::total_cmp);
    let usual = nearest.get(nearest.len() / 3).copied().unwrap_or(0.0);
    ((usual - UNSKEWED) / (SKEWED - UNSKEWED)).max(0.0)
}

impl Note {
    /// The numbers that a note is kept as, beside its age.
    pub const WIDTH: usize = SKETCH + 2;

    /// Writes it as numbers. The sign of the distance marks a copy.
    pub fn write(&self, out: &mut [f32; Note::WIDTH]) {
        out[..SKETCH].copy_from_slice(&self.sketch);
        let signed = if self.is_copy {
            -self.distance
        } else {
            self.distance
        };
        out[SKETCH..].copy_from_slice(&[signed, f32::from_bits(self.from)]);
    }

    /// Reads it again; none if these are not as many numbers.
    pub fn read(numbers: &[f32], age: u32) -> Option<Note> {
        let (sketch, rest) = numbers.split_first_chunk()?;
        let [distance, from] = *rest.first_chunk()?;
        Some(Note {
            sketch: *sketch,
            length: dot(sketch, sketch).sqrt(),
            distance: distance.abs(),
            is_copy: distance.is_sign_negative(),
            from: from.to_bits(),
            age,
        })
    }

    /// How far the sketches of two models are apart, before they are weighed.
    pub fn distance(&self, other: &Note) -> f32 {
        squared_distance(&self.sketch, &other.sketch).sqrt()
    }

    /// Notes its distance from `anchor`, of which the part along the anchor counts `stress` times more.
    fn measure(&mut self, anchor: &Note, stress: f32) {
        let mut off = *self;
        off.set_off(&anchor.sketch);
        let learned = dot(&anchor.sketch, &anchor.sketch).sqrt();
        let along = stress * dot(&off.sketch, &anchor.sketch) / learned.max(f32::MIN_POSITIVE);
        self.distance = (off.length * off.length + along * along).sqrt();
    }

    /// Sees it from the centre.
    fn set_off(&mut self, centre: &[f32; SKETCH]) {
        (self.sketch.iter_mut().zip(centre)).for_each(|(entry, centre)| *entry -= centre);
        self.length = dot(&self.sketch, &self.sketch).sqrt();
    }

    /// Whether the way from `own` to this one leads on from the centre.
    fn is_beyond(&self, own: &Note) -> bool {
        let along = dot(&self.sketch, &own.sketch) - own.length * own.length;
        let way = self.length * self.length - own.length * own.length - 2.0 * along;
        along > BEYOND * own.length * way.max(0.0).sqrt()
    }

    fn is_like(&self, other: &Note, likeness: f32) -> bool {
        let along = dot(&self.sketch, &other.sketch);
        self.from != other.from && along > likeness * self.length * other.length
    }
}

/// The median age, zero of none.
pub fn middle(ages: &mut [u32]) -> u32 {
    let middle = ages.len() / 2;
    match ages.is_empty() {
        true => 0,
        false => *ages.select_nth_unstable(middle).1,
    }
}

/// The stream that signs are drawn from.
const SIGNS: u64 = 0x736b_6574;

#[cfg(test)]
mod tests {
    use super::*;

    const WIDTH: usize = 300;
    const AGE: u32 = 100;
    /// How far all models have moved in every parameter.
    const LEARNED: f32 = 20.0;

    /// Models that have learned much together, and each a step of its own; sender by sender.
    fn models(count: u32) -> Vec<Vec<f32>> {
        let mut rng = random::stream(5, 1);
        let mut entry = |_| LEARNED + random::normal(&mut rng) as f32;
        (0..count)
            .map(|_| (0..WIDTH).map(&mut entry).collect())
            .collect()
    }

    /// The weight of the last of these models after those before it, of which the first is the receiver's own.
    fn weight(models: &[Vec<f32>], age: u32) -> f32 {
        let panel = Panel::new(WIDTH, 1);
        let last = models.len() - 1;
        let note = |place: usize| {
            let age = if place == last { age } else { AGE };
            panel.note(&models[place], &[0.0; WIDTH], place as u32, age)
        };
        let mut came: Vec<Note> = (1..=last).map(note).collect();
        let mut weights = Vec::new();
        let memory = Memory {
            merged: Some(panel.note(&[LEARNED; WIDTH], &[0.0; WIDTH], 0, AGE)),
            norm: crate::vector::norm(&models[0]),
            before: &[],
            records: &mut [],
            place: &|_| None,
        };
        panel.weigh(note(0), &mut came, memory, &mut weights);
        weights[last - 1]
    }

    fn shifted(model: &[f32], by: impl Fn(usize) -> f32) -> Vec<f32> {
        let entries = model.iter().enumerate();
        entries.map(|(place, entry)| entry + by(place)).collect()
    }

    #[test]
    fn honest_models_count_in_full_and_longer_steps_less() {
        let mut models = models(9);
        assert_eq!(weight(&models, AGE), 1.0);
        let usual = models[8].clone();
        let off = |factor: f32| -> Vec<f32> {
            usual
                .iter()
                .map(|entry| LEARNED + factor * (entry - LEARNED))
                .collect()
        };
        models[8] = off(6.0);
        let less = weight(&models, AGE);
        assert!(less > 0.1 && less < 0.5, "{less}");
        models[8] = off(40.0);
        assert_eq!(weight(&models, AGE), 0.0);
        models[8] = usual.iter().map(|entry| -entry).collect();
        assert_eq!(weight(&models, AGE), 0.0);
    }

    /// The weights and the merged age when models come that have learned so much at such an age, after four with 1 at [`AGE`].
    fn first_rounds(came: &[(f32, u32)]) -> (Vec<f32>, u32) {
        let (panel, mut rng) = (Panel::new(WIDTH, 1), random::stream(6, 1));
        let mut note = |from, (length, age): (f32, u32)| {
            let model = [(); WIDTH].map(|()| length * random::normal(&mut rng) as f32);
            panel.note(&model, &[0.0; WIDTH], from, age)
        };
        let mut weights = Vec::new();
        let mut weigh = |own, came: &mut [Note], merged, before: &[Note]| {
            let memory = Memory {
                merged,
                norm: (WIDTH as f32).sqrt(),
                before,
                records: &mut [],
                place: &|_| None,
            };
            panel.weigh(own, came, memory, &mut weights)
        };
        let mut before = [1, 2, 3, 4].map(|from| note(from, (1.0, AGE)));
        let merged = weigh(note(0, (1.0, AGE)), &mut before, None, &[]);
        let mut came = Vec::from_iter((5..).zip(came).map(|(from, it)| note(from, *it)));
        let merged = weigh(note(0, (1.0, AGE)), &mut came, Some(merged), &before);
        (weights, merged.age)
    }

    #[test]
    fn one_sender_neither_runs_ahead_nor_ages_its_receiver() {
        let (weights, _) = first_rounds(&[(1.0, AGE), (1.5, AGE), (1.0, AGE), (3.0, AGE)]);
        assert!(weights[1] > 0.5 && weights[3] == 0.0, "{weights:?}");
        assert_eq!(first_rounds(&[(1.0, 100 * AGE)]), (vec![1.0], AGE));
        // A peer that has been away catches up with most others.
        assert_eq!(first_rounds(&[(3.0, 100 * AGE); 5]).1, 100 * AGE);
    }

    #[test]
    fn who_repeats_two_others_or_the_receiver_is_refused() {
        let mut models = models(12);
        let lie = |place| if place % 3 == 0 { 2.5 } else { -1.0 };
        models[11] = shifted(&[LEARNED; WIDTH], lie);
        assert_eq!(weight(&models, AGE), 1.0);
        models[4] = shifted(&[LEARNED; WIDTH], lie);
        assert_eq!(weight(&models, AGE), 0.0, "a copy");
        models[4] = shifted(&[LEARNED; WIDTH], |place| 1.2 * lie(place));
        assert_eq!(weight(&models, AGE), 1.0);
        models[7] = shifted(&[LEARNED; WIDTH], |place| 0.8 * lie(place));
        assert_eq!(weight(&models, AGE), 0.0);
        let mut models = self::models(12);
        models[11] = models[0].iter().map(|own| 2.0 * own - LEARNED).collect();
        assert_eq!(weight(&models, AGE), 0.0);
    }

    #[test]
    fn companions_count_where_everybody_has_some() {
        let all = models(40);
        let (classes, noises) = all.split_at(8);
        let peers = noises.iter().zip(classes.iter().cycle());
        let peers =
            peers.map(|(noise, class)| shifted(class, |place| 0.2 * (noise[place] - LEARNED)));
        assert_eq!(weight(&peers.collect::<Vec<_>>(), AGE), 1.0);
    }

    #[test]
    fn a_majority_of_one_round_cannot_move_what_distances_are_taken_from() {
        let panel = Panel::new(WIDTH, 1);
        let note = |model: &[f32], from| panel.note(model, &[0.0; WIDTH], from, AGE);
        let honest = models(9);
        let mut before: Vec<Note> = (1..)
            .zip(&honest[1..])
            .map(|(from, model)| note(model, from))
            .collect();
        let (own, mut weights) = (note(&honest[0], 0), Vec::new());
        let mut weigh = |came: &mut [Note], merged, before: &[Note]| {
            let memory = Memory {
                merged,
                norm: crate::vector::norm(&honest[0]),
                before,
                records: &mut [],
                place: &|_| None,
            };
            panel.weigh(own, came, memory, &mut weights)
        };
        let merged = weigh(&mut before, None, &[]);
        let mut came = [10, 11, 12].map(|from| note(&[-LEARNED; WIDTH], from));
        weigh(&mut came, Some(merged), &before);
        assert_eq!(weights, [0.0; 3]);
    }

    #[test]
    fn a_short_pull_back_counts_less() {
        let mut models = models(9);
        models[8] = shifted(&models[8], |_| -2.0);
        let less = weight(&models, AGE);
        assert!(less < 0.7, "{less}");
    }

    #[test]
    fn a_model_half_as_old_as_usual_still_counts() {
        let models = models(9);
        assert_eq!(weight(&models, AGE / 2), 1.0);
        assert_eq!(weight(&models, AGE / 2 - 1), 0.0);
    }

    #[test]
    fn equal_models_count_in_full() {
        assert_eq!(weight(&vec![vec![1.0; WIDTH]; 6], AGE), 1.0);
    }

    #[test]
    fn a_note_is_kept_as_numbers() {
        let mut note = Panel::new(3, 1).note(&[1.0, 2.0, 3.0], &[0.0; 3], u32::MAX - 7, AGE);
        note.set_off(&[0.5; SKETCH]);
        note.is_copy = true;
        let mut numbers = [0.0; Note::WIDTH];
        note.write(&mut numbers);
        assert_eq!(Note::read(&numbers, AGE), Some(note));
        assert_eq!(Note::read(&numbers[1..], AGE), None);
    }
}

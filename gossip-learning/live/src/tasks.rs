//! All learning tasks of a peer.
//!
//! ```text
//! tasks.act(now, linked, around)   // every fifth of a second, if something is due: what to send, and to whom
//! tasks.hear(from, message, now)   // a message about learning from a linked peer
//! ```

use crate::{
    message::{Item, MAX_TASKS},
    participant::Participant,
};
use bytes::Bytes;
use hamlet_consensus::wire;
use hamlet_overlay::{
    base::{hash::Hash, identity::PeerId},
    network::view::Epoch,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// How often a driver looks whether something is due.
pub const TICK: Duration = Duration::from_millis(200);
/// How often a peer tells its tasks again: messages may be lost.
const TELL_EVERY_MS: u64 = 10_000;

/// The learning tasks of a peer.
#[derive(Debug, Default)]
pub struct Tasks {
    parts: BTreeMap<Hash, Participant>,
    told: Told,
    /// The clusters around, when it last looked.
    around: Option<Arc<Epoch>>,
}

/// What other peers know of the tasks.
#[derive(Debug, Default)]
struct Told {
    names: Vec<Hash>,
    to: BTreeSet<PeerId>,
    again_unix_ms: u64,
}

impl Tasks {
    /// Whether the peer can take part in this task: it tells others of [`MAX_TASKS`] at most.
    pub fn has_room(&self, task: Hash) -> bool {
        self.parts.len() < MAX_TASKS || self.parts.contains_key(&task)
    }

    /// Takes part in a task, with this part instead of the one so far, if there is room.
    pub fn join(&mut self, part: Participant) {
        if self.has_room(part.task().name) {
            self.parts.insert(part.task().name, part);
        }
    }

    /// Takes part no more.
    pub fn leave(&mut self, task: Hash) -> Option<Participant> {
        self.parts.remove(&task)
    }

    /// The part in one task.
    pub fn get(&self, task: Hash) -> Option<&Participant> {
        self.parts.get(&task)
    }

    /// The same, to be changed.
    pub fn get_mut(&mut self, task: Hash) -> Option<&mut Participant> {
        self.parts.get_mut(&task)
    }

    /// The parts in all tasks.
    pub fn iter(&self) -> impl Iterator<Item = &Participant> {
        self.parts.values()
    }

    /// Whether nothing will be due until a task is joined.
    pub fn is_idle(&self) -> bool {
        self.parts.is_empty() && self.told.names.is_empty()
    }

    /// Whether there is something to do at this time.
    pub fn is_due(&self, unix_ms: u64) -> bool {
        let known = self.told.names.iter().eq(self.parts.keys());
        let round = || self.parts.values().any(|part| part.is_due(unix_ms));
        !self.is_idle() && (!known || unix_ms >= self.told.again_unix_ms || round())
    }

    /// Does what is due, and returns what to send. `linked` are the peers that understand learning, `around` the clusters
    /// around.
    pub fn act(
        &mut self,
        unix_ms: u64,
        linked: &BTreeSet<PeerId>,
        around: &Arc<Epoch>,
    ) -> Vec<(PeerId, Bytes)> {
        let mut out = self.tell(unix_ms, linked);
        for part in self.parts.values_mut() {
            let models = part.round(linked, around, unix_ms).into_iter();
            out.extend(models.map(|(to, model)| (to, encoded(&Item::Model(model)))));
        }
        self.around = Some(around.clone());
        out
    }

    /// Names the tasks to whoever does not know them.
    fn tell(&mut self, unix_ms: u64, linked: &BTreeSet<PeerId>) -> Vec<(PeerId, Bytes)> {
        let names: Vec<Hash> = self.parts.keys().copied().collect();
        if names.is_empty() && self.told.names.is_empty() {
            return Vec::new();
        }
        if names != self.told.names || unix_ms >= self.told.again_unix_ms {
            self.told.to.clear();
            self.told.again_unix_ms = unix_ms + TELL_EVERY_MS;
        }
        let message = encoded(&Item::Tasks(names.clone()));
        let strangers = linked.difference(&self.told.to);
        let out = strangers.map(|peer| (*peer, message.clone())).collect();
        (self.told.names, self.told.to) = (names, linked.clone());
        out
    }

    /// Takes in the message of a linked peer; other bytes are left out.
    pub fn hear(&mut self, from: PeerId, body: &[u8], unix_ms: u64) {
        let Ok(item) = wire::decode::<Item>(body) else {
            return;
        };
        match item {
            Item::Tasks(names) => {
                for (name, part) in &mut self.parts {
                    let takes_part = names.iter().take(MAX_TASKS).any(|one| one == name);
                    // It ignored what it was told before it joined.
                    if takes_part && !part.has_partner(from) {
                        self.told.to.remove(&from);
                    }
                    part.partner(from, takes_part);
                }
            }
            Item::Model(model) => {
                if let (Some(part), Some(around)) = (self.parts.get_mut(&model.task), &self.around)
                {
                    part.receive(from, model, around, unix_ms);
                }
            }
        }
    }
}

fn encoded(item: &Item) -> Bytes {
    wire::encode(item).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        participant::{Floor, Participant},
        task::{Own, Task, Terms},
    };
    use hamlet_gossip_learning::{
        Rows,
        peer::{Answer, Want},
    };
    use hamlet_overlay::{
        base::identity::{Ed25519Signer, Signer},
        network::{genesis::Parameters, view::View},
        test_kit::genesis,
    };

    /// Peers in one cluster, each with a part in the same task, whose steps go a tenth of the way to a number of its own.
    struct Town {
        ids: Vec<PeerId>,
        views: Vec<View>,
        tasks: Vec<Tasks>,
        name: Hash,
    }

    impl Town {
        fn new(peers: u8, secret: u64) -> Town {
            let mut signers: Vec<Ed25519Signer> = (0..peers)
                .map(|peer| Ed25519Signer::from_secret(&[peer + 1; 32]))
                .collect();
            signers.sort_by_key(|signer| signer.id());
            let ids: Vec<PeerId> = signers.iter().map(|signer| signer.id()).collect();
            let parameters = Parameters::for_peers(ids.len());
            let network = genesis(ids.iter().copied(), parameters).found().unwrap();
            let own = Own {
                label: "a number".to_owned(),
                classes: Vec::new(),
                start: vec![0.0],
                norm_max: 100.0,
                round_s: Some(1.0),
            };
            let task = Task::sign(Terms::of_own(own, 0, &network), &network, &signers[0]).unwrap();
            assert_eq!(Task::read(&task.text(), network.id()).unwrap(), task);
            let part = |id: &PeerId| {
                let mut tasks = Tasks::default();
                let rows = (Rows::dense(0), Vec::new());
                tasks.join(Participant::seeded(
                    task.clone(),
                    rows,
                    Floor::default(),
                    *id,
                    None,
                    secret + u64::from(id.0[0]),
                ));
                tasks
            };
            Town {
                views: ids
                    .iter()
                    .map(|id| View::founding(&network, *id).unwrap())
                    .collect(),
                tasks: ids.iter().map(part).collect(),
                name: task.name,
                ids,
            }
        }

        /// Lets a peer act and its owner learn; gives the number of its messages.
        fn act(&mut self, peer: usize, unix_ms: u64) -> usize {
            let others = self.ids.iter().copied().filter(|id| *id != self.ids[peer]);
            let around = self.views[peer].newest().clone();
            if !self.tasks[peer].is_due(unix_ms) {
                return 0;
            }
            let messages = self.tasks[peer].act(unix_ms, &others.collect(), &around);
            let count = messages.len();
            for (to, body) in messages {
                let to = self.ids.iter().position(|id| *id == to).unwrap();
                self.tasks[to].hear(self.ids[peer], &body, unix_ms);
            }
            while let Some(part) = self.tasks[peer].get_mut(self.name)
                && let Some(request) = part.request().cloned()
            {
                let goal = peer as f32;
                let mut done = Answer {
                    number: request.number,
                    rows: 10,
                    ..Answer::default()
                };
                let step = |model: &Vec<f32>| vec![model[0] + 0.1 * (goal - model[0])];
                if request.want == Want::Steps {
                    done.models = request.models.iter().map(step).collect();
                }
                part.answer(done).unwrap();
            }
            count
        }
    }

    #[test]
    fn peers_find_each_other_and_their_models_meet() {
        let mut town = Town::new(7, 0);
        for tick in 0..300 * 5 {
            for peer in 0..7 {
                town.act(peer, tick * 200 + peer as u64);
            }
        }
        for tasks in &town.tasks {
            let progress = tasks.get(town.name).unwrap().progress();
            assert_eq!(progress.partners.len(), 6);
            let merged: u64 = progress.partners.iter().map(|one| one.accepted).sum();
            assert!(merged > 100, "{progress:?}");
        }
        let part = |peer: usize| town.tasks[peer].get(town.name).unwrap();
        let global = |peer| part(peer).model(hamlet_gossip_learning::arena::Kind::Global)[0];
        let mean = (0..7).map(global).sum::<f32>() / 7.0;
        assert!((mean - 3.0).abs() < 1.0, "{mean}");
    }

    #[test]
    fn draws_follow_from_the_seed_and_not_from_the_public_key() {
        let model = |secret| {
            let mut town = Town::new(4, secret);
            for tick in 0..400 {
                town.act(tick % 4, tick as u64 * 50);
            }
            let part = town.tasks[1].get(town.name).unwrap();
            part.model(hamlet_gossip_learning::arena::Kind::Global)[0]
        };
        assert_eq!(model(1_000), model(1_000));
        assert_ne!(model(1_000), model(2_000));
    }

    #[test]
    fn a_peer_without_tasks_says_nothing_and_one_that_left_says_so_once() {
        let mut town = Town::new(4, 0);
        assert!(town.act(0, 0) > 0);
        assert!(town.tasks[0].leave(town.name).is_some());
        assert_eq!(town.act(0, 200), 3);
        for tick in 2..200 {
            assert_eq!(town.act(0, tick * 200), 0);
        }
        assert!(!Tasks::default().is_due(1 << 40));
    }
}

//! Peers that join and die on their own, for `--grow` and `--churn`.

use super::{
    founding,
    options::Options,
    runtime::{Peer, Plan, Role, Runtime, shuffle},
};
use hamlet_base::error::Failure;
use rand_chacha::ChaCha12Rng;
use rand_core::Rng;
use std::{
    fs,
    time::{Duration, Instant},
};

/// How often a peer joins while the network grows.
const JOIN_EVERY: Duration = Duration::from_secs(2);
/// How many peers a newcomer knows.
const CONTACTS: usize = 3;
/// How many dead peers the page still shows.
const GONE_SHOWN: usize = 16;

impl Runtime {
    pub(super) fn let_come_and_go(&mut self, options: &Options, random: &mut ChaCha12Rng) {
        let now = Instant::now();
        self.churn.join_at = options.grow.map(|_| now + JOIN_EVERY);
        self.churn.die_at = self.next_death(now, options, random);
    }

    /// Lets peers join and die that are due.
    pub(super) async fn come_and_go(
        &mut self,
        options: &Options,
        random: &mut ChaCha12Rng,
    ) -> Result<(), Failure> {
        let now = Instant::now();
        if self.churn.join_at.is_some_and(|at| at <= now) {
            self.join(options, random).await?;
            let more = self.living().count() < options.most();
            self.churn.join_at = more.then(|| now + JOIN_EVERY);
        }
        if self.churn.die_at.is_some_and(|at| at <= now) {
            self.replace_one(options, random).await?;
            self.churn.die_at = self.next_death(now, options, random);
        }
        Ok(())
    }

    /// The places of the running peers.
    fn living(&self) -> impl Iterator<Item = usize> {
        let peers = self.peers.iter().enumerate();
        let living = peers.filter(|(_, peer)| !matches!(peer.role, Role::Dead | Role::Returning));
        living.map(|(place, _)| place)
    }

    /// The next death of a random process with the rate of `--churn`.
    fn next_death(
        &self,
        now: Instant,
        options: &Options,
        random: &mut ChaCha12Rng,
    ) -> Option<Instant> {
        let per_minute = options.churn * self.living().count() as f64;
        let chance = (random.next_u32() as f64 + 1.0) / (u32::MAX as f64 + 1.0);
        let minutes = -chance.ln() / per_minute;
        (per_minute > 0.0).then(|| now + Duration::from_secs_f64((60.0 * minutes).min(3_600.0)))
    }

    /// Kills a peer, and lets another join.
    async fn replace_one(
        &mut self,
        options: &Options,
        random: &mut ChaCha12Rng,
    ) -> Result<(), Failure> {
        let mut mortal: Vec<usize> = self.living().collect();
        mortal.retain(|&place| !matches!(self.peers[place].role, Role::Source | Role::Receiver(0)));
        shuffle(&mut mortal, random);
        let Some(&place) = mortal.first() else {
            return Ok(());
        };
        self.kill_one(place).await?;
        let gone: Vec<usize> = (0..self.peers.len())
            .filter(|&place| self.peers[place].role == Role::Dead)
            .collect();
        // Peers that are being restarted remember their places.
        if gone.len() > GONE_SHOWN && self.returning.is_empty() {
            let peer = self.peers.remove(gone[0]);
            self.table.remove(self.table.number(peer.handle.id()));
            // The end of the demonstration removes the rest.
            let _ = fs::remove_dir_all(peer.plan.folder.path());
        }
        self.join(options, random).await
    }

    /// Adds a peer that knows some of the others, and is silent as often as they are.
    async fn join(&mut self, options: &Options, random: &mut ChaCha12Rng) -> Result<(), Failure> {
        let key = founding::draw_key(random);
        let folder = founding::make_folder(&self.churn.root, self.started, &key, &self.network)?;
        let mut plan = Plan::new(folder, self.clock, options, random);
        plan.listen = founding::free_addresses(1, options.transport)?;
        let mut known: Vec<usize> = self.living().collect();
        shuffle(&mut known, random);
        for place in known.into_iter().take(CONTACTS) {
            let Peer {
                handle, plan: its, ..
            } = &self.peers[place];
            let founder = self.network.founder(handle.id());
            let addresses = founder.map_or(&its.listen, |founder| &founder.addresses);
            plan.add_contact(handle.id(), addresses.clone());
        }
        let silent = f64::from(random.next_u32()) < options.silent * f64::from(u32::MAX);
        let role = match silent {
            true => Role::Silent,
            false => Role::Receiver(self.delivery.join(self.clock.now())),
        };
        self.enter(plan, role).await
    }
}

//! Commands on their way into the log, and clients that wait for outcomes.
//!
//! **Command forwarding**: the next two leaders get a command, so that it costs no message to all. **Pending
//! commands**: everybody who hears of a notarized block waits for its commands, or the few that do could never bring it
//! to a commit.
//!
//! **Command intake** bounds a flood. A Byzantine member can send different commands to each member, and all of them get
//! ordered: 16 KiB a second in the long run. As a leader it can also fill a block of 256 KiB, once in `n` views, and each
//! honest leader's view lasts at least a quarter of the block interval. With 10 of 32 members Byzantine and a
//! block interval of 1 s, that is at most 625 KiB a second (`tests/replicas/flood.rs`). Honest commands have their turn in
//! every block.

use super::Replica;
use crate::{
    application::Application,
    block::SoundBlock,
    command::{COMMAND_WINDOW, Command, CommandId},
    epoch::View,
    identity::PeerId,
    io::{Output, Refusal, Reply},
    member::{Member, MemberSet},
    message::{MAX_COMMANDS, MAX_TAIL_BYTES, Message},
    view::OpenView,
};
use bytes::Bytes;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The most outcomes that one client waits for.
const MAX_WAITING_OF_A_CLIENT: usize = 64;
/// How many of the next leaders get a command.
const HANDED_TO: View = 2;
/// How many commands of other members a retransmission carries. All of them would make its cost cubic in the cluster's size.
const REPEATED_FOR_OTHERS: usize = 2;
/// The bytes that each command counts for at least, since it has an id, an outcome and mostly a signature.
const LEAST_BYTES: usize = 256;
/// The most outcomes that all clients together wait for.
const MAX_WAITING: usize = 1024;

/// Clients that wait for outcomes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Waiters {
    by_command: BTreeMap<CommandId, Vec<PeerId>>,
    count: BTreeMap<PeerId, usize>,
    sum: usize,
}

impl Waiters {
    /// Whether a client may wait for one more outcome.
    fn has_room(&self, client: &PeerId) -> bool {
        let count = self.count.get(client).copied().unwrap_or(0);
        count < MAX_WAITING_OF_A_CLIENT && self.sum < MAX_WAITING
    }

    /// Notes that a client waits for an outcome.
    fn add(&mut self, command: CommandId, client: PeerId) {
        let waiting = self.by_command.entry(command).or_default();
        if !waiting.contains(&client) {
            waiting.push(client);
            *self.count.entry(client).or_default() += 1;
            self.sum += 1;
        }
    }

    /// The commands whose outcomes clients wait for.
    pub fn commands(&self) -> impl Iterator<Item = &CommandId> {
        self.by_command.keys()
    }

    pub fn contains(&self, command: &CommandId) -> bool {
        self.by_command.contains_key(command)
    }

    /// Takes out the clients that wait for a command's outcome.
    pub fn take(&mut self, command: &CommandId) -> Vec<PeerId> {
        let clients = self.by_command.remove(command).unwrap_or_default();
        self.sum -= clients.len();
        for client in &clients {
            if let Some(count) = self.count.get_mut(client) {
                *count -= 1;
            }
        }
        self.count.retain(|_, count| *count > 0);
        clients
    }
}

impl<A: Application> Replica<A> {
    /// Submits commands of this member's own.
    pub(super) fn on_submit(&mut self, payloads: Vec<Bytes>) {
        let expires = self.log.height() + COMMAND_WINDOW;
        let commands = payloads.into_iter();
        self.on_carry(
            commands
                .map(|payload| Command { expires, payload })
                .collect(),
        );
    }

    /// A peer outside submits a command.
    pub(super) fn on_client(&mut self, client: PeerId, command: Command) {
        let id = command.id();
        // Checked first, so that one client cannot fill the queue that it shares with others.
        if !self.waiters.has_room(&client) {
            return self.refuse(client, id, Refusal::Full);
        }
        if let Some(height) = self.log.executed_at(&id) {
            self.waiters.add(id, client);
            return self.await_seal(height);
        }
        match self.accept(id, &command, self.me) {
            Ok(new) => {
                self.waiters.add(id, client);
                if new {
                    self.hand_on(vec![command]);
                }
            }
            Err(why) => self.refuse(client, id, why),
        }
    }

    pub(super) fn refuse(&mut self, client: PeerId, command: CommandId, why: Refusal) {
        let height = self.log.height();
        self.outbox.push(Output::Reply {
            client,
            reply: Reply::Refused {
                command,
                why,
                height,
            },
        });
    }

    /// Handles commands that another member forwards.
    pub(super) fn on_commands(&mut self, from: Member, commands: &[Command]) {
        for command in commands {
            // Checked first, so that a flood costs no hashes. A command that does not fit is sent again later.
            let time = self.time_for(command);
            if self.may_bring(from, time) && self.accept(command.id(), command, from) == Ok(true) {
                self.peers.bring(from, time, self.now);
            }
        }
    }

    /// How long this command counts against its sender.
    fn time_for(&self, command: &Command) -> Duration {
        let bytes = command.size().max(LEAST_BYTES);
        self.settings.intake.time_for(bytes, self.epoch.size())
    }

    fn may_bring(&self, member: Member, time: Duration) -> bool {
        let intake = self.settings.intake;
        let most = intake.most(self.epoch.size());
        self.peers.may_bring(member, time, most, self.now)
    }

    /// Sends waiting commands to all once more: this member's own, and a few of others, which mostly repeat theirs
    /// themselves.
    pub(super) fn repeat_commands(&mut self) {
        let me = self.me;
        let mut commands = self.pool.oldest_of(me);
        let (first, room) = (
            self.epoch.leader(self.view),
            (MAX_COMMANDS - commands.len()).min(REPEATED_FOR_OTHERS),
        );
        for command in self.pool.oldest_of_others(me, first, room) {
            // Receivers charge these to this member, so it keeps half of the allowance for its own commands. Otherwise a
            // flood that reaches this member first would silence it.
            let time = self.time_for(&command) * 2;
            if self.may_bring(me, time) {
                self.peers.bring(me, time, self.now);
                commands.push(command);
            }
        }
        if !commands.is_empty() {
            self.send_all(Message::Commands(commands));
        }
    }

    pub(super) fn accept(
        &mut self,
        id: CommandId,
        command: &Command,
        from: Member,
    ) -> Result<bool, Refusal> {
        if self.log.executed_at(&id).is_some() {
            return Ok(false);
        }
        if self.log.end().is_some() {
            return Err(Refusal::EpochOver);
        }
        if self.log.application.is_moot(&command.payload) {
            return Err(Refusal::Moot);
        }
        if from == self.me && !self.pool.is_of(from, &id) {
            // Another member sent it first. It is still this member's own command, and moves with it into the next epoch.
            self.pool.remove(&id);
        }
        if self.pool.is_empty() {
            self.timing.waits = self.now;
        }
        let new = self.pool.add(id, command, from, self.log.height())?;
        if new {
            self.timing.fresh = true;
            self.timing.heard = self.now;
        }
        Ok(new)
    }

    /// Takes in the commands of a block that may still be executed, once for each block. Those that find no room, or
    /// expire too far ahead, are tried again.
    pub(super) fn accept_commands(&mut self, block: &SoundBlock) {
        if self.taken_in.contains(&block.id().hash) {
            return;
        }
        let view = block.id().view;
        let by = match self.epoch.leader(view) {
            // This block was written before a crash, and which commands were its own the member has forgotten. It takes
            // none into the next epoch.
            leader if leader == self.me => self.epoch.leader(view + 1),
            leader => leader,
        };
        let mut all = true;
        for (id, command) in block.command_ids().iter().zip(&block.block().commands) {
            let accepted = self.accept(*id, command, by);
            all &= !matches!(accepted, Err(Refusal::Full | Refusal::TooFarAhead));
        }
        if all {
            self.taken_in.insert(block.id().hash);
        }
    }

    /// Sends commands to the next leaders, apart from those that go into this member's own block at once.
    fn hand_on(&mut self, mut commands: Vec<Command>) {
        self.propose();
        if let Some(block) = (self.views.get(&self.view)).and_then(|open| open.proposal.as_ref())
            && self.epoch.leader(self.view) == self.me
        {
            let taken: BTreeSet<_> = block.command_ids().iter().collect();
            commands.retain(|command| !taken.contains(&command.id()));
        }
        let to = self.next_leaders();
        let mut batch = Vec::new();
        let mut bytes = 0;
        for command in commands {
            if batch.len() == MAX_COMMANDS || bytes + command.size() > MAX_TAIL_BYTES {
                self.send(to, Message::Commands(std::mem::take(&mut batch)));
                bytes = 0;
            }
            bytes += command.size();
            batch.push(command);
        }
        if !batch.is_empty() {
            self.send(to, Message::Commands(batch));
        }
    }

    /// A new view has begun, so another leader is next: sends it the own commands that are in no block yet.
    pub(super) fn hand_further(&mut self) {
        let next = self.view.saturating_add(HANDED_TO - 1);
        let next = self.epoch.leader(next);
        if next == self.me || self.recovering {
            return;
        }
        let mut commands = self.pool.oldest_of(self.me);
        let mut certified = self.views.values().rev().map(OpenView::notarized_block);
        if let Some(tip) = certified.find_map(|block| block) {
            let taken = self.open_chain(tip).flat_map(|block| block.command_ids());
            let taken: BTreeSet<&CommandId> = taken.collect();
            commands.retain(|command| !taken.contains(&command.id()));
        }
        if !commands.is_empty() {
            self.send(MemberSet::one(next), Message::Commands(commands));
        }
    }

    /// The leaders of the next views in which commands can still be proposed. All members if the first of them is
    /// suspected, so that they have a reason to give up its view.
    fn next_leaders(&self) -> MemberSet {
        let open = self.views.get(&self.view);
        let is_past = open.is_some_and(|open| open.given_up || open.proposal.is_some());
        let first = self.view + View::from(is_past);
        let leaders = (first..first + HANDED_TO).map(|view| self.epoch.leader(view));
        let suspected = self.timing.suspected;
        if suspected.contains(self.epoch.leader(first)) {
            return self.epoch.all();
        }
        leaders.fold(MemberSet::EMPTY, |all, leader| {
            all.union(MemberSet::one(leader))
        })
    }

    /// Refuses all clients that wait for such commands.
    pub(super) fn refuse_those(
        &mut self,
        why: Refusal,
        such: impl Fn(&Replica<A>, &CommandId) -> bool,
    ) {
        let commands: Vec<CommandId> = (self.waiters.commands())
            .filter(|command| such(self, command))
            .copied()
            .collect();
        for command in commands {
            self.refuse_waiters(command, why);
        }
    }

    fn refuse_waiters(&mut self, command: CommandId, why: Refusal) {
        for client in self.waiters.take(&command) {
            self.refuse(client, command, why);
        }
    }

    /// Removes and returns this member's unexecuted commands, for the next epoch. The current one is over, whether this
    /// member knows it or not.
    pub fn take_left_over(&mut self) -> Vec<Command> {
        self.left_over.extend(self.pool.take_of(self.me));
        std::mem::take(&mut self.left_over)
    }

    /// This member's own commands that the epoch before did not execute.
    pub(super) fn on_carry(&mut self, commands: Vec<Command>) {
        let mut accepted = Vec::new();
        for command in commands {
            let id = command.id();
            match self.accept(id, &command, self.me) {
                Ok(true) => accepted.push(command),
                Ok(false) | Err(Refusal::Moot) => {}
                Err(why) => self.outbox.push(Output::Rejected { command: id, why }),
            }
        }
        self.hand_on(accepted);
    }

    /// Takes commands out of the pool that others executed while this member was behind.
    pub(super) fn forget_executed(&mut self) {
        let executed: Vec<CommandId> = (self.pool.ids())
            .filter(|id| self.log.executed_at(id).is_some())
            .copied()
            .collect();
        for id in executed {
            self.pool.remove(&id);
        }
    }

    /// Drops commands that would change nothing any more, so that no block is made for them.
    pub(super) fn forget_moot(&mut self) {
        let application = &self.log.application;
        let moot = self.pool.commands();
        let moot = moot.filter(|(_, command)| application.is_moot(&command.payload));
        for id in moot.map(|(id, _)| *id).collect::<Vec<CommandId>>() {
            self.pool.remove(&id);
            self.refuse_waiters(id, Refusal::Moot);
        }
    }

    /// Drops commands whose height has passed.
    pub(super) fn expire_commands(&mut self) {
        for (command, from) in self.pool.expire(self.log.height()) {
            self.refuse_waiters(command, Refusal::Expired);
            if from == self.me {
                self.outbox.push(Output::Rejected {
                    command,
                    why: Refusal::Expired,
                });
            }
        }
    }
}

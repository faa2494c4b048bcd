//! The buttons of the page: silence, kill and restart peers. A peer is measured until somebody does so.

use super::{
    peers::{Act, ControlRequest, State},
    runtime::{Peer, Returned, Role, Runtime, STREAM, take_and_forget},
};
use hamlet_base::error::Failure;
use hamlet_peer::driver::Fault;
use hamlet_runtime::{builder::Builder, running::Node};
use std::time::Duration;
use tokio::{sync::oneshot, time::Instant};

/// How long the port and journal of a killed peer may stay in use.
const PORT_FREE: Duration = Duration::from_secs(5);
const TRY_AGAIN: Duration = Duration::from_millis(100);

impl Runtime {
    /// Carries out a control request, and returns the response.
    pub(super) async fn obey(&mut self, control: ControlRequest) -> Result<(), Failure> {
        let ControlRequest { peer, act, answer } = control;
        let number = |one: &Peer| self.table.number(one.handle.id());
        let Some(place) = self.peers.iter().position(|one| number(one) == peer) else {
            // The page may be closed by now, here and below.
            let _ = answer.send(Err(format!("there is no peer {peer}")));
            return Ok(());
        };
        let role = self.peers[place].role;
        let done = match (act, role) {
            (_, Role::Source) => {
                Err("the source cannot be stopped: without it there is nothing to watch")
            }
            (Act::Silence, Role::Receiver(_) | Role::Returned) => Ok(self.silence(place).await?),
            (Act::Silence, Role::Silent) => Ok(()),
            (Act::Speak, Role::Silent) => Ok(self.speak(place).await?),
            (Act::Speak, Role::Receiver(_) | Role::Returned) => Ok(()),
            (Act::Kill, Role::Receiver(_) | Role::Returned | Role::Silent) => {
                Ok(self.kill_one(place).await?)
            }
            (Act::Revive, Role::Dead) => {
                self.revive(place, answer);
                return Ok(());
            }
            (Act::Revive, Role::Receiver(_) | Role::Returned | Role::Silent) => Ok(()),
            (Act::Silence | Act::Speak, Role::Dead) => Err("it is dead; restart it first"),
            (Act::Kill, Role::Dead) => Ok(()),
            (_, Role::Returning) => Err("it is starting; try again in a moment"),
        };
        let _ = answer.send(done.map_err(str::to_owned));
        Ok(())
    }

    async fn silence(&mut self, place: usize) -> Result<(), Failure> {
        self.count_no_more(place).await?;
        let peer = &mut self.peers[place];
        peer.handle.misbehave(Some(Fault::Silent)).await?;
        peer.role = Role::Silent;
        self.show(place, State::Silent);
        Ok(())
    }

    async fn speak(&mut self, place: usize) -> Result<(), Failure> {
        let peer = &mut self.peers[place];
        peer.handle.misbehave(None).await?;
        peer.role = Role::Returned;
        self.show(place, State::Honest);
        Ok(())
    }

    /// Stops a peer at once, without telling the others.
    pub(super) async fn kill_one(&mut self, place: usize) -> Result<(), Failure> {
        self.count_no_more(place).await?;
        let peer = &mut self.peers[place];
        peer.role = Role::Dead;
        peer.handle.kill().await;
        peer.node = None;
        self.killed += 1;
        self.show(place, State::Dead);
        Ok(())
    }

    fn revive(&mut self, place: usize, answer: oneshot::Sender<Result<(), String>>) {
        let peer = &mut self.peers[place];
        peer.role = Role::Returning;
        let builder = peer.plan.builder(None);
        self.returning.spawn(async move {
            Returned {
                place,
                started: restart(builder).await,
                answer,
            }
        });
    }

    /// Takes up a restarted peer.
    pub(super) async fn take_back(&mut self, returned: Returned) -> Result<(), Failure> {
        let Returned {
            place,
            started,
            answer,
        } = returned;
        let peer = &mut self.peers[place];
        let done = match started {
            Ok(node) => {
                peer.handle = node.parts().handle().clone();
                peer.role = Role::Returned;
                let segments = peer.handle.subscribe(STREAM).await?;
                self.watchers.spawn(take_and_forget(segments));
                self.table.insert(peer.node.insert(node), State::Honest);
                Ok(())
            }
            Err(error) => {
                peer.role = Role::Dead;
                Err(error.to_string())
            }
        };
        let _ = answer.send(done);
        Ok(())
    }

    /// Ends the measuring of a peer, if it is measured.
    async fn count_no_more(&mut self, place: usize) -> Result<(), Failure> {
        let peer = &self.peers[place];
        if let Role::Receiver(number) = peer.role {
            let account = self.account(peer).await?;
            self.past.push(account);
            self.delivery.died(number, self.clock.now());
        }
        Ok(())
    }

    fn show(&self, place: usize, state: State) {
        let number = self.table.number(self.peers[place].handle.id());
        self.table.set_state(number, state);
    }
}

async fn restart(builder: Builder) -> Result<Node, Failure> {
    let deadline = Instant::now() + PORT_FREE;
    loop {
        match builder.clone().open().await {
            Err(_) if Instant::now() < deadline => tokio::time::sleep(TRY_AGAIN).await,
            started => return started,
        }
    }
}

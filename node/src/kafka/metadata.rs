//! Where things are: one broker leads every topic and coordinates every group.

use super::{
    brokers::Brokers,
    wire::{Code, Reader, Writer},
};
use crate::topics::{TopicError, Topics};
use hamlet_overlay::{
    base::{hash::Hash, identity::PeerId},
    topic::{Action, Policy, Refusal},
};
use std::sync::Arc;

/// Says nothing on what a client may do.
const UNTOLD: i32 = i32::MIN;

pub struct Broker {
    pub topics: Topics,
    pub brokers: Arc<Brokers>,
    pub network: Hash,
    pub me: PeerId,
}

impl Broker {
    fn introduce<'a>(&self, id: usize, to: &'a mut Writer) -> &'a mut Writer {
        let address = self.brokers.all[id];
        to.i32(id as i32)
            .text(&address.ip().to_string())
            .i32(address.port().into())
    }

    pub async fn metadata(&self, mut from: Reader) -> Option<Writer> {
        let (wants_all, mut names) = (from.is_null(), from.array(Reader::text)?);
        let creates = from.version < 4 || from.take(1)?[0] != 0;
        if wants_all || from.version == 0 && names.is_empty() {
            names = self.topics.view().ok()?.shelves.keys().cloned().collect();
        }
        let mut to = from.answer(3);
        let leader = self.brokers.leader() as i32;
        to.count(self.brokers.all.len());
        for id in 0..self.brokers.all.len() {
            // No rack.
            self.introduce(id, &mut to).since(1).no_text();
        }
        // The cluster's id, and its controller.
        to.since(2)
            .text(&self.network.to_string())
            .since(1)
            .i32(leader)
            .count(names.len());
        for name in names {
            let found = self
                .find(&name, creates)
                .await
                .map_err(|error| Code::of(error, Code::NotLeader));
            to.code(&found)
                .text(&name)
                .since(1)
                .raw(&[0])
                .count(found.iter().len());
            if found.is_ok() {
                to.code(&found).i32(0).i32(leader).since(7).i32(-1);
                // Replicas: all, those in sync, those that are offline.
                to.count(1)
                    .i32(leader)
                    .count(1)
                    .i32(leader)
                    .since(5)
                    .count(0);
            }
            to.since(8).i32(UNTOLD);
        }
        to.since(8).i32(UNTOLD);
        Some(to)
    }

    /// A topic that is created by naming it belongs to this member.
    async fn find(&self, name: &str, creates: bool) -> Result<(), TopicError> {
        let found = self.topics.view()?.shelf(name).map(drop);
        if found.is_ok() || !creates {
            return found;
        }
        let policy = Policy {
            owner: Some(self.me),
            ..Policy::default()
        };
        match self
            .topics
            .write(vec![Action::Create(name.to_owned(), Box::new(policy))])
            .await
        {
            Ok(_) | Err(TopicError::Refused(Refusal::Exists)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    pub fn find_coordinator(&self, mut from: Reader) -> Option<Writer> {
        let (_key, mut to) = (from.text()?, from.answer(1));
        if from.version == 0 || from.take(1)?[0] == 0 {
            to.code(&Ok(())).since(1).no_text();
        } else {
            to.code::<()>(&Err(Code::TransactionsForbidden))
                .text("Hamlet has no transactions");
        }
        self.introduce(self.brokers.leader(), &mut to);
        Some(to)
    }
}

//! The roll call: the owner asks who is there, and how their clusters fare. It is the owner's heartbeat too.
use super::{Member, Mutant, statement};
use crate::{
    base::{
        hash::Hash,
        identity::{PeerId, Signature, Signer, Verifier},
        set::Set64,
        time::Duration,
        wire,
    },
    network::admission::{Admitted, Credential},
};
use serde::{Deserialize, Serialize};

/// How long a roll call is open.
pub(crate) const OPEN: Duration = Duration::from_secs(3);

const CALL: &str = "hamlet v1 roll call";
const ANSWER: &str = "hamlet v1 answer to a roll call";

/// The owner calls the roll.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    /// The owner's clock in milliseconds since 1970, and greater than in any call or term that it knew.
    pub unix_ms: u64,
    /// The time of the owner's term; 0 for the genesis.
    pub term_unix_ms: u64,
    /// Nobody knows it in advance, so it is the nonce that answers sign.
    signature: Signature,
}

/// How a peer fares in the present term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Status {
    /// It is a member of a cluster that decides.
    Member,
    /// It waits for a place.
    Guest,
    /// Its cluster decides nothing, or it has waited long for a place.
    Stalled,
    /// It is a member of one of several clusters, where a walk has begun or ended in this term.
    Walk,
}

/// A peer's signed answer to a roll call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    pub(crate) member: Member,
    pub(crate) status: Status,
    /// The places of the partners that withhold, among the [accusable](crate::network::draw::accusable) ones.
    pub(crate) accused: Set64,
    credential: Credential,
    signature: Signature,
}

impl Call {
    /// Signs a call.
    pub fn sign(network: Hash, owner: &dyn Signer, unix_ms: u64, term_unix_ms: u64) -> Call {
        let text = wire::encode(&(unix_ms, term_unix_ms));
        Call {
            unix_ms,
            term_unix_ms,
            signature: owner.sign(statement(CALL, network, &text)),
        }
    }

    pub(crate) fn is_signed(&self, network: Hash, owner: PeerId, verifier: &dyn Verifier) -> bool {
        let text = wire::encode(&(self.unix_ms, self.term_unix_ms));
        verifier.verify(owner, statement(CALL, network, &text), &self.signature)
            || Mutant::UnsignedCall.is_on()
    }

    /// Signs the answer of a peer that can be reached at these addresses. `loss` is the number that it drew when it
    /// last lost its store, or 0, and `accused` names the partners that withhold.
    pub fn answer(
        &self,
        network: Hash,
        signer: &dyn Signer,
        (credential, addresses): (Credential, &[String]),
        loss: u64,
        (status, accused): (Status, Set64),
    ) -> Answer {
        let member = Member::new(signer.id(), addresses, loss);
        let text = wire::encode(&(self, &member, status, accused, credential));
        Answer {
            signature: signer.sign(statement(ANSWER, network, &text)),
            member,
            status,
            accused,
            credential,
        }
    }
}

impl Answer {
    /// The peer that answers.
    pub fn peer(&self) -> PeerId {
        self.member.id
    }

    /// Whether it is within its bounds, and its peer signed it for this call.
    pub(crate) fn is_signed(&self, call: &Call, network: Hash, verifier: &dyn Verifier) -> bool {
        let text = wire::encode(&(
            call,
            &self.member,
            self.status,
            self.accused,
            self.credential,
        ));
        let is_signed = || {
            verifier.verify(
                self.peer(),
                statement(ANSWER, network, &text),
                &self.signature,
            )
        };
        self.member.is_bounded() && (is_signed() || Mutant::UnsignedAnswer.is_on())
    }

    pub(crate) fn is_admitted(&self, admitted: &Admitted, verifier: &dyn Verifier) -> bool {
        admitted.admits(self.peer(), &self.credential, verifier) || Mutant::UnadmittedAnswer.is_on()
    }
}

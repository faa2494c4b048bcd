//! The votes and certificates that a replica has for a view after the last executed one.

use crate::{
    block::{BlockId, SoundBlock},
    certificate::{Certificate, Claim},
    check::Item,
    epoch::Epoch,
    evidence::Evidence,
    identity::Signature,
    member::{Member, MemberSet},
    mutant::Mutant,
    time::Time,
    vote::{SignedVote, Vote},
};

/// How many votes of one kind each member gets in one view: one, and one that contradicts it.
const MAX_OF_A_KIND: usize = 2;

/// This member's own votes in a view.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Own {
    /// All its votes, in order.
    pub votes: Vec<SignedVote>,
}

impl Own {
    pub fn first(&self) -> Option<Vote> {
        (self.votes.iter().map(|signed| signed.vote)).find(Vote::is_first)
    }

    pub fn finalized(&self) -> Option<BlockId> {
        self.votes.iter().find_map(|signed| match signed.vote {
            Vote::Finalize(block) => Some(block),
            _ => None,
        })
    }

    /// The block that it notarized or supported first.
    pub fn voted_for(&self) -> Option<BlockId> {
        self.votes.iter().find_map(|signed| match signed.vote {
            Vote::Notarize(block) | Vote::Support(block) => Some(block),
            _ => None,
        })
    }

    pub fn gave(&self, vote: Vote) -> bool {
        self.votes.iter().any(|signed| signed.vote == vote)
    }

    /// Whether its votes allow finalizing `block`.
    pub fn may_finalize(&self, block: BlockId) -> bool {
        (self.votes.iter()).all(|signed| signed.vote == Vote::Notarize(block))
    }
}

/// Two votes of one member that contradict each other.
pub(crate) type Contradiction = (SignedVote, SignedVote);

/// Equal votes of many members. Votes are counted by their whole content, never by view alone, so that no vote for one
/// block can spoil the certificate of another.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Tally {
    pub vote: Vote,
    /// Votes whose signatures are not checked yet.
    waiting: Vec<(Member, Signature)>,
    /// Members whose vote came, unless its signature was found invalid.
    pub heard: MemberSet,
    /// Those whose signature is valid.
    pub valid: MemberSet,
    signatures: Vec<(Member, Signature)>,
}

impl Tally {
    pub fn new(vote: Vote) -> Tally {
        Tally {
            vote,
            waiting: Vec::new(),
            heard: MemberSet::EMPTY,
            valid: MemberSet::EMPTY,
            signatures: Vec::new(),
        }
    }

    /// Adds a vote with an unchecked signature; whether it is new.
    pub fn hear(&mut self, member: Member, signature: Signature) -> bool {
        let new = self.heard.insert(member);
        if new {
            self.waiting.push((member, signature));
        }
        new
    }

    /// Adds a vote with a valid signature.
    pub fn accept(&mut self, member: Member, signature: Signature) {
        self.heard.insert(member);
        if self.valid.insert(member) {
            self.signatures.push((member, signature));
        }
    }

    /// Removes a vote with an invalid signature.
    pub fn refuse(&mut self, member: Member) {
        if !self.valid.contains(member) {
            self.heard.remove(member);
        }
    }

    /// Takes out the votes with unchecked signatures, to be checked now.
    pub fn take_waiting(&mut self) -> impl Iterator<Item = Item> {
        let vote = self.vote;
        std::mem::take(&mut self.waiting)
            .into_iter()
            .map(move |(member, signature)| Item {
                member,
                vote,
                signature,
            })
    }

    /// The signature of a member whose vote was heard, checked or not.
    pub fn signature(&self, member: Member) -> Option<Signature> {
        (self.signatures.iter().chain(&self.waiting))
            .find(|(by, _)| *by == member)
            .map(|(_, signature)| *signature)
    }

    /// The valid signatures of these members, in their order.
    pub fn signatures_of(&self, members: MemberSet) -> impl Iterator<Item = Signature> {
        members.iter().filter_map(|member| {
            (self.signatures.iter())
                .find(|(by, _)| *by == member)
                .map(|(_, signature)| *signature)
        })
    }
}

/// A view after the last executed one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct OpenView {
    pub own: Own,
    /// The leader's block.
    pub proposal: Option<SoundBlock>,
    /// Whether this member has given up the view.
    pub given_up: bool,
    /// Certificates of blocks. More than one block has some only if the leader proposed two.
    pub notarized: Vec<Certificate>,
    pub nullified: Option<Certificate>,
    /// Synchrony: until when this member waits for others' certificates, if the view is void.
    pub ripe: Option<Time>,
    /// Synchrony: blocks whose certificates came later than that.
    pub late: Vec<BlockId>,
    /// Synchrony: the block that nobody objected to in time.
    pub settled: Option<BlockId>,
    /// Synchrony: proof that the leader proposed two blocks.
    pub equivocation: Option<Box<Evidence>>,
    /// Synchrony: members that were told what is known of this void view.
    pub told: MemberSet,
    /// Sorted by vote, so that nothing depends on the order of arrival.
    pub tallies: Vec<Tally>,
}

impl OpenView {
    pub fn tally(&self, vote: Vote) -> Option<&Tally> {
        let at = self.tallies.binary_search_by_key(&vote, |tally| tally.vote);
        at.ok().map(|at| &self.tallies[at])
    }

    fn tally_mut(&mut self, vote: Vote) -> &mut Tally {
        let at = self.tallies.binary_search_by_key(&vote, |tally| tally.vote);
        let at = at.unwrap_or_else(|at| {
            self.tallies.insert(at, Tally::new(vote));
            at
        });
        &mut self.tallies[at]
    }

    /// Adds a member's vote. Returns whether it is new, and any pair of conflicting votes.
    pub fn hear(&mut self, member: Member, signed: SignedVote) -> (bool, Option<Contradiction>) {
        let kind = std::mem::discriminant(&signed.vote);
        let mut of_a_kind = 0;
        let mut contradiction = None;
        for tally in &self.tallies {
            if tally.heard.contains(member) {
                of_a_kind += usize::from(std::mem::discriminant(&tally.vote) == kind);
                if tally.vote.contradicts(&signed.vote) {
                    contradiction = tally.signature(member).map(|signature| {
                        let vote = tally.vote;
                        (SignedVote { vote, signature }, signed)
                    });
                }
            }
        }
        if of_a_kind >= MAX_OF_A_KIND {
            return (false, None);
        }
        let new = self.tally_mut(signed.vote).hear(member, signed.signature);
        (new, contradiction.filter(|_| new))
    }

    /// Adds a vote with a valid signature.
    pub fn accept(&mut self, member: Member, vote: Vote, signature: Signature) {
        self.tally_mut(vote).accept(member, signature);
    }

    /// Removes a vote with an invalid signature.
    pub fn refuse(&mut self, member: Member, vote: Vote) {
        self.tally_mut(vote).refuse(member);
    }

    fn heard(&self, vote: Vote) -> MemberSet {
        self.tally(vote)
            .map_or(MemberSet::EMPTY, |tally| tally.heard)
    }

    fn valid(&self, vote: Vote) -> MemberSet {
        self.tally(vote)
            .map_or(MemberSet::EMPTY, |tally| tally.valid)
    }

    /// Blocks that got first votes, other than the one of `own`.
    pub fn other_blocks(&self, own: Vote) -> Vec<BlockId> {
        (self.tallies.iter())
            .filter(|tally| tally.vote != own)
            .filter_map(|tally| match tally.vote {
                Vote::Notarize(block) => Some(block),
                _ => None,
            })
            .collect()
    }

    /// Members whose first vote is for something else than `block`: only valid votes, or unchecked ones too.
    pub fn against(&self, block: BlockId, valid: bool) -> MemberSet {
        (self.tallies.iter())
            .filter(|tally| tally.vote.is_first() && tally.vote != Vote::Notarize(block))
            .map(|tally| if valid { tally.valid } else { tally.heard })
            .fold(MemberSet::EMPTY, MemberSet::union)
    }

    /// Members whose first vote is for `block`: only valid votes, or unchecked ones too.
    pub fn votes_for(&self, block: BlockId, valid: bool) -> MemberSet {
        if valid {
            self.valid(Vote::Notarize(block))
        } else {
            self.heard(Vote::Notarize(block))
        }
    }

    /// Members that gave up this view.
    pub fn gave_up(&self) -> MemberSet {
        (self.tallies.iter())
            .filter(|tally| matches!(tally.vote, Vote::Nullify(_) | Vote::Abandon(_)))
            .map(|tally| tally.heard)
            .fold(MemberSet::EMPTY, MemberSet::union)
    }

    /// Whether the votes suffice for a certificate of `claim`: only valid votes, or unchecked ones too.
    pub fn suffices(&self, claim: Claim, epoch: &Epoch, valid: bool) -> bool {
        let (first, second) = claim.votes();
        let of = |vote| {
            if valid {
                self.valid(vote)
            } else {
                self.heard(vote)
            }
        };
        let (first, second) = (of(first), second.map_or(MemberSet::EMPTY, of));
        let count = if epoch.mutants.has(Mutant::CountTwice) {
            first.len() + second.len()
        } else {
            first.union(second).len()
        };
        count >= claim.threshold(epoch)
    }

    /// The certificate of `claim` from valid votes, if they suffice.
    pub fn certify(&self, claim: Claim, epoch: &Epoch) -> Option<Certificate> {
        if !self.suffices(claim, epoch, true) {
            return None;
        }
        let threshold = claim.threshold(epoch);
        let (first_vote, second_vote) = claim.votes();
        let first = self.valid(first_vote).lowest(threshold);
        let more = second_vote.map_or(MemberSet::EMPTY, |vote| self.valid(vote));
        let more = if epoch.mutants.has(Mutant::CountTwice) {
            more
        } else {
            more.without(first)
        };
        let second = more.lowest(threshold - first.len());
        let of = |vote: Vote, members| {
            (self.tally(vote).into_iter()).flat_map(move |tally| tally.signatures_of(members))
        };
        Some(Certificate {
            claim,
            first,
            second,
            signatures: of(first_vote, first)
                .chain(second_vote.into_iter().flat_map(|vote| of(vote, second)))
                .collect(),
        })
    }

    /// Takes out the unchecked votes of these kinds, to be checked now.
    pub fn take_waiting(&mut self, wanted: impl Fn(Vote) -> bool) -> Vec<Item> {
        (self.tallies.iter_mut())
            .filter(|tally| wanted(tally.vote))
            .flat_map(Tally::take_waiting)
            .collect()
    }

    /// The strongest certificate of `block`, if it has one.
    pub fn notarization_of(&self, block: BlockId) -> Option<&Certificate> {
        (self.notarized.iter())
            .filter(|certificate| certificate.claim.votes().0.block() == Some(block))
            .max_by_key(|certificate| certificate.claim.strength())
    }

    /// The strength of the best certificate of a block; 0 without one.
    pub fn strength_of(&self, block: BlockId) -> u8 {
        self.notarization_of(block)
            .map_or(0, |certificate| certificate.claim.strength())
    }

    /// The strongest certificate of any block.
    pub fn best(&self) -> Option<&Certificate> {
        // Of equals, the first.
        (self.notarized.iter().rev()).max_by_key(|certificate| certificate.claim.strength())
    }

    /// The strongest certificate of a block, and the nullification.
    pub fn certificates(&self) -> Vec<Certificate> {
        (self.best().into_iter().chain(&self.nullified))
            .cloned()
            .collect()
    }

    /// A certified block whose certificate came in time.
    pub fn locked(&self) -> Option<BlockId> {
        (self.notarized.iter())
            .filter_map(|certificate| certificate.claim.votes().0.block())
            .find(|block| !self.late.contains(block))
    }

    /// A member's valid first vote for another block.
    pub fn other_notarize(&self, member: Member, than: Vote) -> Option<SignedVote> {
        (self.tallies.iter())
            .filter(|tally| matches!(tally.vote, Vote::Notarize(_)) && tally.vote != than)
            .find(|tally| tally.valid.contains(member))
            .and_then(|tally| {
                let (vote, signature) = (tally.vote, tally.signature(member)?);
                Some(SignedVote { vote, signature })
            })
    }

    /// Members that voted for a block.
    pub fn supporters(&self, block: BlockId) -> MemberSet {
        self.heard(Vote::Notarize(block))
            .union(self.heard(Vote::Support(block)))
    }

    /// Whether later blocks may pass over this view: it is nullified or, under synchrony, its leader is proved to have
    /// proposed two blocks.
    pub fn is_void(&self) -> bool {
        self.nullified.is_some() || self.equivocation.is_some()
    }

    /// Whether only certificates and own votes are left.
    pub fn is_bare(&self) -> bool {
        let own = self.own.first();
        self.tallies.iter().all(|tally| Some(tally.vote) == own)
            && (self.proposal.is_none() || !self.notarized.is_empty())
    }

    /// Removes others' votes, except those equal to this member's own first vote (its leader's signature is among
    /// them), and a block that was not notarized.
    pub fn strip(&mut self) -> Option<BlockId> {
        let own = self.own.first();
        self.tallies.retain(|tally| Some(tally.vote) == own);
        let proposal = self.proposal.take_if(|_| self.notarized.is_empty());
        proposal.map(|block| block.id())
    }

    /// The block with the strongest certificate.
    pub fn notarized_block(&self) -> Option<BlockId> {
        self.best()
            .and_then(|certificate| certificate.claim.votes().0.block())
    }
}

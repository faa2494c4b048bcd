//! An attack and a defence of the caller's own, in rounds that all peers take together.

use super::Kind;

/// Writes what Byzantine peers send. The buffer holds the own model of each sender, one after another.
pub type Forge<'a, E> = &'a mut dyn FnMut(Forgery<'_>, &mut [f32]) -> Result<(), E>;
/// Writes a peer's model, merged with those that it has received.
pub type Merge<'a, E> = &'a mut dyn FnMut(Meeting<'_>, &mut [f32]) -> Result<(), E>;

/// Functions that replace parts of a round ([`Arena::step_hooked`](super::Arena::step_hooked)).
pub struct Hooks<'a, E> {
    /// Replaces the messages that the attack of the settings would send. It is called once for each kind of model.
    pub attack: Option<Forge<'a, E>>,
    /// Replaces averaging and the defence of the settings. It is called for each peer that has received a model.
    pub defence: Option<Merge<'a, E>>,
}

impl<E> Default for Hooks<'_, E> {
    fn default() -> Self {
        Hooks {
            attack: None,
            defence: None,
        }
    }
}

impl<E> Hooks<'_, E> {
    pub(super) fn forge(&mut self) -> Option<Forge<'_, E>> {
        (self.attack.as_mut()).map(|attack| &mut **attack as Forge<'_, E>)
    }
}

/// The messages of all Byzantine peers in a round, before they are written.
#[derive(Clone, Copy, Debug)]
pub struct Forgery<'a> {
    /// The newest models of all peers, one after another; then that of the server, if there is one.
    pub models: &'a [f32],
    /// The honest peers that take part in this round; all if none does.
    pub honest: &'a [u32],
    /// The sender of each message.
    pub senders: &'a [u32],
    /// The receiver of each message.
    pub receivers: &'a [u32],
}

/// The models that one peer merges in a round. All are finite, and within the bounds of norm and age.
#[derive(Clone, Copy, Debug)]
pub struct Meeting<'a> {
    /// The receiver.
    pub peer: u32,
    /// Which of its models is merged.
    pub kind: Kind,
    /// Its own model.
    pub own: &'a [f32],
    /// The models that it has received, at least one.
    pub received: &'a [&'a [f32]],
    /// The sender of each.
    pub senders: &'a [u32],
}

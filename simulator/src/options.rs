//! What a world may have beyond its [`Settings`](crate::Settings).

use crate::{
    behaviour::{Attack, Custom},
    packets::Packets,
};
use std::time::Duration;

/// The options of a world. By default it has none.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Options {
    /// The [link model of packets](crate::packets), in place of whole messages.
    pub packets: Option<Packets>,
    /// What all Byzantine peers do from the start, whatever their behaviour.
    pub attack: Option<Attack>,
    /// For how much of their time the sources are there without publishing, while the audience waits for the show.
    pub wait: Duration,
    /// Whether the sources lower their bit rate while their audience cannot carry it.
    pub adaptive_rate: bool,
    /// An adversary of the caller's own.
    pub custom: Option<Custom>,
}

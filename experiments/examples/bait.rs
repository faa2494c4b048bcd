//! An adversary of one's own, against the forest: it baits children with spare upload, serves each well for some seconds, and
//! then drops its shards while it goes on making offers. docs/research/simulate.md tells how to run it from a crate of your own.
//!
//!     cargo run --release --example bait -- simulate --network init --peers 64 --byzantine 0.3 --report bait.html

use hamlet_experiments::{
    overlay::{
        base::{identity::PeerId, time::Time},
        io::{Class, Output},
        message::Message,
    },
    simulator::behaviour::{Behaviour, Custom, Place},
};
use std::{collections::BTreeMap, process::ExitCode, time::Duration};

/// For how long a child is served.
const BAIT: Duration = Duration::from_secs(3);

#[derive(Default)]
struct Bait {
    /// When each child got its first shard.
    children: BTreeMap<PeerId, Time>,
}

impl Behaviour for Bait {
    /// Sees all that the honest code wants done, and decides what happens instead.
    fn output(&mut self, at: &Place, mut output: Output, outputs: &mut Vec<Output>) {
        if let Output::Send {
            to, frame, class, ..
        } = &mut output
        {
            if let Ok((Message::ShardOffer(mut offer), _)) = Message::decode(frame) {
                offer.spare = u8::MAX;
                *frame = Message::ShardOffer(offer).frame();
            }
            if matches!(class, Class::Live | Class::Pull) {
                to.retain(|&child| {
                    let since = *self.children.entry(child).or_insert(at.now);
                    at.collusion.is_one_of_us(child) || at.now < since + BAIT
                });
            }
        }
        outputs.push(output);
    }
}

fn main() -> ExitCode {
    hamlet_experiments::run_with(Custom::new("bait", Bait::default))
}

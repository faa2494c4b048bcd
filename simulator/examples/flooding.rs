//! Adds a protocol to the comparison: flooding, in which a peer sends each new segment to all its neighbours.
//!
//!     cargo run --release -p hamlet-simulator --example flooding
//!
//! To see a protocol in `hamlet-lab compare`, list it in `compare::contenders`.

use hamlet_simulator::{
    Settings,
    behaviour::{AdversarySpec, Kind},
    compare::{self, Conduct, Context, Peer, Protocol, Segment},
    settings::Adversaries,
};
use std::{collections::BTreeSet, time::Duration};

enum Message {
    Hello,
    Segment(Segment),
}

#[derive(Default)]
struct Flooding {
    neighbours: BTreeSet<Peer>,
    seen: BTreeSet<Segment>,
}

impl Protocol for Flooding {
    /// How many peers a newcomer connects to.
    type Parameters = usize;
    type Message = Message;
    /// Flooding needs none. `Context::wake_in` sets a timer, and `Protocol::wake` gets it.
    type Timer = ();

    /// Connections with handshakes, not datagrams.
    const CONNECTS: bool = true;

    fn start(&degree: &usize, context: &mut Context<Self>) -> Flooding {
        let mut peer = Flooding::default();
        // Random peers from the tracker. A `Hello` has one byte.
        for neighbour in context.sample(degree, |_| true) {
            context.send_control(neighbour, Message::Hello, 1);
            peer.neighbours.insert(neighbour);
        }
        peer
    }

    fn publish(&mut self, context: &mut Context<Self>, segment: Segment) {
        self.receive(context, context.me(), Message::Segment(segment));
    }

    fn receive(&mut self, context: &mut Context<Self>, from: Peer, message: Message) {
        match message {
            Message::Hello => {
                self.neighbours.insert(from);
            }
            // Signatures give corrupt segments away, so a polluter is as good as silent.
            Message::Segment(_) if context.conduct() != Conduct::Honest => {}
            Message::Segment(segment) if self.seen.insert(segment) => {
                context.decoded(segment);
                for &to in self.neighbours.iter().filter(|&&to| to != from) {
                    let bytes = context.segment_bytes() + 64;
                    context.send_data(to, segment, Message::Segment(segment), bytes);
                }
            }
            Message::Segment(_) => {}
        }
    }

    fn disconnected(&mut self, _context: &mut Context<Self>, peer: Peer) {
        self.neighbours.remove(&peer);
    }
}

fn main() -> Result<(), compare::Error> {
    let settings = Settings {
        adversaries: vec![Adversaries::new(0.3, AdversarySpec::only(Kind::Silent))],
        ..Settings::usual(200, Duration::from_secs(30))
    };
    for degree in 1..=4 {
        let mut goes_on = |_progress| true;
        let measures = compare::run::<Flooding>(&settings, &degree, &mut goes_on)?;
        let on_time = measures.within(1.5).and_then(|within| within.on_time_ratio);
        println!(
            "degree {degree}: {:.1} % within 1.5 s, upload {:.2}",
            100.0 * on_time.unwrap_or_default(),
            measures.upload_ratio_mean
        );
    }
    Ok(())
}

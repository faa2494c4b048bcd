//! Scenarios that come with the program: one for each figure that we claim.

use super::read::Source;
use std::fmt::Write;

/// A preset a line: its name and what it shows. Its file bears its name.
macro_rules! presets {
    ($($name:literal: $shows:literal,)*) => {
        [$(($name, $shows, include_str!(concat!("../../scenarios/", $name, ".toml"))),)*]
    };
}

/// Name, what it shows, and the text of the file.
const PRESETS: [(&str, &str, &str); 35] = presets! {
    "no-faults": "what the network costs when nobody lies",
    "silent": "30 % take everything and give nothing; with --byzantine 0.1, 10 %",
    "adversaries": "a cell of the table of adversaries; choose it by --behavior and --byzantine",
    "mixed": "30 % of six kinds at once",
    "half-rate": "a fifth of the peers upload half the stream's rate",
    "captured-source": "30 % are silent, and so are two thirds of the source's own cluster",
    "captured-clusters": "30 % are silent, and so are two thirds of three clusters",
    "denial-of-service": "a tenth of the peers are cut off by floods; shows what becomes of the others",
    "moving-source": "30 % are silent, and the source changes clusters every 4 s",
    "moving-peers": "30 % are silent, and with every epoch of 4 s a tenth of the peers changes places with others",
    "streams": "five streams at once, each of a fifth of the rate, with 30 % silent; --streams 1 or 20 for others",
    "lying-source": "a source that tells two stories, and an honest one beside it; --source over-rate for one that sends too much",
    "lost-disk": "a source whose disk is lost, and which goes on above all numbers that it can have used",
    "dynamic-rest": "clusters agree on their members, and nobody comes or goes",
    "dynamic": "clusters agree on their members while peers crash and others come; choose how many by --churn-per-minute",
    "dynamic-silent": "the same with 20 % who give nothing, neither shards nor votes; --byzantine 0.3 for more",
    "claim": "30 % neither relay nor vote while viewers come and go, for ten minutes; --behavior for other adversaries",
    "claim-voting": "the same with adversaries that vote",
    "claim-staying": "the same with adversaries that stay while honest viewers come and go",
    "claim-nat": "the same with 70 % of the peers behind NAT",
    "claim-1000": "the same with 1,000 peers",
    "owner-away": "honest viewers come and go while the network's owner is away and another peer publishes",
    "crowd": "300 viewers arrive within 45 s at a source that is alone",
    "next-show": "95 % of the audience vanish, and a minute later a new audience arrives",
    "free-riders": "a crowd arrives of which half subscribes everywhere and gives nothing",
    "sybil-flood": "as many Byzantine peers as honest ones arrive in mid-show, and take a fresh key every 5 s",
    "home": "home uplinks of 5 to 100 Mbit/s carry 6 Mbit/s, and 30 % neither relay nor vote; --byzantine 0 for none",
    "streamer": "a source at home; viewers on lossy home lines behind NAT, with churn, 30 % silent",
    "covert-flash": "the same, but the 30 % serve well for 30 s and then fall silent together",
    "cold-boot": "the same, but the 30 % are there first and refer newcomers only to each other",
    "hard-times": "honest peers whose disks, machines and links fail; shows who loses a place for it",
    "hunted": "the worst adversaries that an hour of `hunt` found, with churn",
    "growth": "one peer becomes 1,000 within ten minutes, and clusters split as they come",
    "scale": "upload and latency by --peers, 100 to 10000",
    "speed": "10,000 peers as fast as possible",
};

/// The preset of a name.
///
/// # Errors
/// There is none; the message names those that there are.
pub fn find(name: &str) -> Result<Source, String> {
    match PRESETS.iter().find(|(known, ..)| *known == name) {
        Some((_, _, text)) => Ok(Source::preset(name, text)),
        None => Err(format!(
            "there is no preset `{name}`; there are:\n{}",
            list()
        )),
    }
}

/// All presets, one a line.
pub fn list() -> String {
    PRESETS
        .iter()
        .fold(String::new(), |mut all, (name, shows, _)| {
            // Writing into a text never fails.
            let _ = writeln!(all, "  {name:<18}{shows}");
            all
        })
}

#[cfg(test)]
mod tests {
    use super::{super::print::commented, *};

    #[test]
    fn every_preset_makes_a_world() {
        for (name, ..) in PRESETS {
            let read = |source: &Source| {
                source
                    .parse()
                    .unwrap_or_else(|problem| panic!("{problem}"))
                    .0
            };
            let source = find(name).unwrap();
            let scenario = read(&source);
            let checked = scenario.settings(1).check();
            assert!(checked.is_ok(), "{name}: {checked:?}");
            for written in [scenario.to_toml().unwrap(), commented(&source).unwrap()] {
                assert_eq!(read(&Source::preset(name, &written)), scenario, "{written}");
            }
        }
        let problem = find("peace").err().unwrap_or_default();
        assert!(problem.contains("no-faults"), "{problem}");
    }
}

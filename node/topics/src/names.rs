//! Names of topics and cursors.

use crate::Disk;
use hamlet_base::error::{Failure, Kind};
use hamlet_overlay::{base::hash::Domain, network::genesis::Network, topic::is_name};
use hamlet_peer::storage::data::Folder;
use hamlet_topics::topic_log::TopicLog;
use std::{collections::BTreeMap, path::PathBuf};

/// How many characters of a text stand in its name, and how many digits of its hash.
const SHOWN: usize = 64;
const DIGITS: usize = 24;

/// The name that stands for any text, such as a Kafka group or the path of a stream: the text itself if it is a name.
pub(crate) fn name_for(text: &str) -> String {
    if is_name(text) {
        return text.to_owned();
    }
    let plain = |letter: char| {
        if letter.is_ascii_alphanumeric() {
            letter
        } else {
            '_'
        }
    };
    let shown: String = text.chars().take(SHOWN).map(plain).collect();
    format!(
        "{shown}-{}",
        &Domain::TopicWrite.hash_one(text.as_bytes()).to_string()[..DIGITS]
    )
}

/// The topics of the networks that this one follows, with their files. A new topic of such a name would give known offsets to
/// other records.
#[derive(Default)]
pub(super) struct Reserved(BTreeMap<String, PathBuf>);

impl Reserved {
    /// Reads the files. What cannot be read cannot be continued either.
    pub fn read(folder: &Folder, network: &Network) -> Reserved {
        let files = network
            .genesis()
            .follows
            .iter()
            .map(|earlier| folder.topics(*earlier));
        let names = files.filter(|path| path.exists()).flat_map(|path| {
            let topic_logs = Disk::open(&path).and_then(|disk| TopicLog::all(&disk.read()?));
            topic_logs
                .into_iter()
                .flatten()
                .map(move |topic_log| (topic_log.name, path.clone()))
        });
        Reserved(names.collect())
    }

    pub fn check(&self, name: &str) -> Result<(), Failure> {
        match self.0.get(name).filter(|path| path.exists()) {
            Some(path) => Err(Failure::new(
                Kind::InUse,
                format!(
                    "{name} is a topic of the network before its recovery; run `hamlet topic continue {name}`, or move {} away to use its names anew",
                    path.display()
                ),
            )),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{prelude::*, test_runner::RngSeed};

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn every_text_has_a_name_of_its_own(text in ".{0,300}") {
            prop_assert!(is_name(&name_for(&text)));
            prop_assert_ne!(name_for(&format!("{text}:")), name_for(&format!("{text}/")));
            prop_assert_eq!(name_for(&name_for(&text)), name_for(&text));
        }
    }
}

//! The files that say which tickets are valid. What cannot be written is reported, and tried again.

use super::{Tickets, links::Links, notices};
use hamlet_base::{
    diagnosis::{Diagnoses, Diagnosis, Raised},
    error::Failure,
    tasks::blocking,
};
use hamlet_overlay::base::identity::PeerId;
use hamlet_peer::storage::data::{Folder, json, write_private};
use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, PoisonError},
    time::Duration,
};
use tokio::time::timeout;

const RETRY: Duration = Duration::from_secs(2);

/// In the order in which they are written: a notice alone revokes a link.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum File {
    Notices,
    Links,
    PrivateSources,
}

pub(super) struct Files {
    paths: BTreeMap<File, PathBuf>,
    diagnoses: Diagnoses,
    trouble: Option<Raised>,
}

impl Files {
    pub fn new(notices: PathBuf) -> Files {
        Files {
            paths: [(File::Notices, notices)].into(),
            diagnoses: Diagnoses::default(),
            trouble: None,
        }
    }
}

impl Tickets {
    /// Reads what a folder knows of private channels: its own links if it has one, and the sources of others. It blocks.
    #[expect(clippy::disallowed_methods, reason = "it is listed itself")]
    pub fn in_folder(
        mut self,
        folder: &Folder,
        is_private: bool,
        diagnoses: &Diagnoses,
    ) -> Tickets {
        let (network, me) = (self.setup.network, self.me());
        let mut state = self.state();
        let access = &mut state.access;
        access.links = is_private.then(|| Links::read(&folder.links(), diagnoses));
        if let Some(links) = &mut access.links {
            // Those of the network's predecessor can never work again.
            links.retain(|it| it.is_of(network, me) && !access.notices.contains_key(&it.name()));
        }
        let sources: Vec<PeerId> = match json::read::<Vec<String>>(&folder.private_sources(), Ok) {
            Ok(keys) => keys.iter().filter_map(|it| it.parse().ok()).collect(),
            // Each source says so when it connects, if it has no list.
            Err(_) => self.setup.publishers.iter().map(|it| it.stream).collect(),
        };
        access.private = sources.into_iter().map(|it| (it, None)).collect();
        drop(state);
        let files = self.files.get_mut().unwrap_or_else(PoisonError::into_inner);
        files.diagnoses = diagnoses.clone();
        files.paths.extend([
            (File::Links, folder.links()),
            (File::PrivateSources, folder.private_sources()),
        ]);
        self
    }

    /// Writes the files that lag behind. It blocks, but holds no viewer up.
    #[expect(clippy::disallowed_methods, reason = "it is listed itself")]
    pub fn save(&self) -> Result<(), Failure> {
        let mut files = self.files.lock().unwrap_or_else(PoisonError::into_inner);
        let mut saved = Ok(());
        for (&file, path) in &files.paths {
            if let Some(text) = self.unsaved(file)
                && let Err(error) = write_private(path, &text, true)
            {
                self.state().access.unsaved.insert(file);
                saved = saved.and(Err(Failure::from(error)));
            }
        }
        let trouble = saved.as_ref().err().map(Diagnosis::not_stored);
        files.trouble = trouble.map(|it| files.diagnoses.raise(it));
        saved
    }

    /// The content of a file that lags behind. It counts as saved from now on.
    fn unsaved(&self, file: File) -> Option<String> {
        let access = &mut self.state().access;
        match access.unsaved.take(&file)? {
            File::Notices => {
                let all = access.notices.values();
                Some(notices::text(all.filter(|it| it.is_signed_by(self.me()))))
            }
            File::Links => access.links.as_ref().map(Links::text),
            File::PrivateSources => {
                let keys: Vec<String> = access.private.keys().map(PeerId::to_string).collect();
                serde_json::to_string_pretty(&keys).ok()
            }
        }
    }

    /// Stores each change, and tries again until the disk takes it.
    #[expect(clippy::disallowed_methods, reason = "off the runtime")]
    pub(super) async fn keep_saving(self: &Arc<Self>) -> ! {
        let mut changed = self.changed.subscribe();
        loop {
            if !self.state().access.unsaved.is_empty() {
                let tickets = self.clone();
                // A failure has become a diagnosis.
                let _ = blocking(move || tickets.save()).await;
            }
            let _ = timeout(RETRY, changed.changed()).await;
        }
    }
}

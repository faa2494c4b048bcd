//! The owner's copy of its amendments: the last roster that changed them, in a file that should be backed up, unlike the
//! journal. Without the copy, an owner restored while no peer is up would lift all bans.

use super::{DriverConfig, Opened};
use crate::storage::{data::write_private, journal::JournalError};
use hamlet_base::text::{from_hex, read_text};
use hamlet_overlay::{
    base::{hash::hex, identity::Ed25519Verifier},
    network::{genesis::Network, roster::Roster},
};
use std::{io, path::PathBuf};

const FILE: &str = "amendments";

fn path(config: &DriverConfig) -> Option<PathBuf> {
    Some(config.journal.as_ref()?.file.with_file_name(FILE))
}

/// Writes the copy, if a term has other publishers or bans than the one before.
pub(super) fn keep(config: &DriverConfig, before: &Network, now: &Network) {
    let policy = |network: &Network| {
        let banned = network.roster().map(|roster| roster.banned().to_vec());
        (network.publishers().to_vec(), banned.unwrap_or_default())
    };
    let roster = now.roster().filter(|_| policy(before) != policy(now));
    let Some((roster, path)) = roster.zip(path(config)) else {
        return;
    };
    let text = hex(&roster.encode()) + "\n";
    tokio::task::spawn_blocking(move || {
        if let Err(error) = write_private(&path, &text, true) {
            tracing::warn!("a backup of this folder lacks the newest amendments: {error}");
        }
    });
}

/// Puts the copy into a journal that has begun anew.
pub(super) fn restore(config: &DriverConfig, opened: Opened) -> Result<Opened, JournalError> {
    let (mut journal, content) = opened;
    let is_new = content.roster.is_none() && content.stored.lost;
    let Some(path) = path(config).filter(|_| is_new) else {
        return Ok((journal, content));
    };
    let unusable = |why: String| JournalError::Io {
        path: path.clone(),
        why: format!("{why}; put back a good copy, or remove the file and repeat the amendments"),
    };
    let text = match read_text(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok((journal, content)),
        text => text.map_err(|error| unusable(error.to_string()))?,
    };
    let roster = from_hex(&text).and_then(|bytes| Roster::decode(&bytes).ok());
    let roster = roster.filter(|roster| {
        config
            .network
            .in_term(roster.clone(), &Ed25519Verifier)
            .is_some()
    });
    let roster = roster.ok_or_else(|| {
        unusable("invalid roster: expected one that the network's owner has signed".to_owned())
    })?;
    journal.begin_term(roster.encode(), true)?;
    let content = journal.load()?;
    Ok((journal, content))
}

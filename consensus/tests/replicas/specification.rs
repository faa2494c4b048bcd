//! The rules and limits of `docs/protocol.md` are those of the code.

use hamlet_consensus::{
    Allowance, Settings, Terms, block,
    command::{self, MAX_WAITING, MAX_WAITING_BYTES},
    epoch::{MAX_CONTEXT_BYTES, MAX_SUCCESSORS},
    member::MAX_MEMBERS,
    message,
    outcome::MAX_OUTCOME_BYTES,
    reconfiguration::{MAX_CHAIN, MAX_TRANSITIONS},
    replica::{MAX_LIES, MAX_PAST, OPEN_BLOCKS, OPEN_VIEWS, VIEWS_AHEAD, VIEWS_PER_BOUND},
    wire::MAX_MESSAGE_BYTES,
};
use std::{collections::BTreeSet, fs, path::Path};

fn specification() -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/protocol.md");
    let text = fs::read_to_string(path).unwrap();
    let (_, agreement) = text.split_once("# Agreement inside a cluster").unwrap();
    agreement.into()
}

/// The comments of all files in a folder, each file on a line.
fn comments(folder: &Path) -> String {
    let mut text = String::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            text += &comments(&path);
            continue;
        }
        for line in fs::read_to_string(&path).unwrap().lines() {
            if let Some(comment) = line.trim_start().strip_prefix("//") {
                text += comment.trim_start_matches(['/', '!']);
            }
        }
        text += "\n";
    }
    text
}

/// The names in bold.
fn names(text: &str) -> BTreeSet<String> {
    let bold = text.split("**").skip(1).step_by(2);
    bold.map(str::to_lowercase).collect()
}

#[test]
fn every_rule_has_its_place_in_the_code() {
    let specification = specification();
    let rules =
        (specification.lines()).filter_map(|line| line.strip_prefix("- **")?.split_once("**: "));
    let specified: BTreeSet<String> = rules.map(|(name, _)| name.to_lowercase()).collect();
    let carried_out = names(&comments(
        &Path::new(env!("CARGO_MANIFEST_DIR")).join("src"),
    ));
    assert!(specified.len() > 40, "{specified:?}");
    assert_eq!(specified, carried_out);
}

#[test]
fn the_limits_are_those_of_the_code() {
    let size = |bytes: usize| match bytes >> 20 {
        0 => format!("{} KiB", bytes >> 10),
        mib => format!("{mib} MiB"),
    };
    let count = |count: usize| match count / 1000 {
        0 => count.to_string(),
        thousands => format!("{thousands},{:03}", count % 1000),
    };
    let rate = |rate: Allowance| [rate.at_once, rate.per_second].map(|bytes| size(bytes as usize));
    let [intake, intake_later] = rate(Settings::default().intake);
    let [aid, aid_later] = rate(Settings::default().aid);
    let limits = [
        ("members of an epoch", count(MAX_MEMBERS)),
        (
            "bytes of the application in an epoch's config",
            size(MAX_CONTEXT_BYTES),
        ),
        ("epochs that follow one", count(MAX_SUCCESSORS)),
        ("commands of a block", count(block::MAX_BLOCK_COMMANDS)),
        ("bytes of a block's commands", size(block::MAX_BLOCK_BYTES)),
        ("a command", size(command::MAX_COMMAND_BYTES)),
        ("the outcome of a command", size(MAX_OUTCOME_BYTES)),
        (
            "heights that a command may expire ahead",
            count(command::COMMAND_WINDOW as usize),
        ),
        ("waiting commands of one member", count(MAX_WAITING)),
        ("bytes of these", size(MAX_WAITING_BYTES)),
        ("new commands that a member forwards, at once", intake),
        (
            "the same in a second, for all members together",
            intake_later,
        ),
        ("a message", size(MAX_MESSAGE_BYTES)),
        (
            "certificates in a message",
            count(message::MAX_CERTIFICATES),
        ),
        ("commands in a message", count(message::MAX_COMMANDS)),
        ("transitions in a message", count(MAX_TRANSITIONS)),
        ("blocks in a `Tail`", count(message::MAX_HEADERS)),
        ("bytes of their commands", size(message::MAX_TAIL_BYTES)),
        (
            "heights from snapshot to snapshot",
            count(Terms::default().snapshot_every as usize),
        ),
        ("a piece of a snapshot", size(message::PIECE_BYTES)),
        ("pieces of a snapshot", count(message::MAX_PIECES)),
        (
            "sent at once to a member that is behind (in the overlay 8 MiB)",
            aid,
        ),
        ("the same in a second, to all members together", aid_later),
        (
            "views ahead of its own whose votes a member takes",
            count(VIEWS_AHEAD as usize),
        ),
        (
            "failed checks until a member is ignored",
            count(MAX_LIES as usize),
        ),
        (
            "views without a commit until a long outage",
            count(OPEN_VIEWS as usize),
        ),
        ("uncommitted blocks with commands", count(OPEN_BLOCKS)),
        ("epochs that a peer remembers", count(MAX_CHAIN)),
        (
            "under synchrony, votes for blocks within Δ",
            count(VIEWS_PER_BOUND as usize),
        ),
        (
            "under synchrony, views remembered for the alarm",
            count(MAX_PAST),
        ),
    ];
    let specification = specification();
    for (what, limit) in limits {
        let row = format!("| {what} | {limit} |");
        assert!(specification.contains(&row), "no row {row}");
    }
}

//! `hamlet evidence`

use super::{folder::NodeArguments, logs, output};
use clap::{Args, Subcommand};
use hamlet_base::{
    error::{Failure, Kind},
    text::from_hex,
};
use hamlet_overlay::{
    base::identity::Ed25519Verifier,
    network::{
        evidence::{Evidence, Laws},
        roster::Roster,
    },
};
use hamlet_peer::{config::LogSettings, storage::data::genesis};
use hamlet_runtime::routes::evidence::Proof;
use serde::Serialize;
use std::{
    fs,
    path::{Path, PathBuf},
};

/// Show proof of peers that cheated, and check it
///
/// Evidence is two statements signed by the same key that contradict each other. Anybody can check it without trusting anybody.
#[derive(Subcommand, Debug)]
pub(super) enum Command {
    /// List the evidence that a running node has, newest first
    List(NodeArguments),
    /// Show one piece of evidence in full
    Show(One),
    /// Check evidence from a file, without a node
    Verify(Verify),
}

#[derive(Args, Debug)]
pub(super) struct One {
    /// The id of the evidence, or its first digits
    id: String,
    #[command(flatten)]
    node: NodeArguments,
}

#[derive(Args, Debug)]
pub(super) struct Verify {
    /// The output of `hamlet evidence show ID --json`, or the evidence in hexadecimal
    file: PathBuf,
    /// The genesis of the network [default: the one in the data folder]
    #[arg(long, value_name = "FILE")]
    genesis: Option<PathBuf>,
    #[command(flatten)]
    node: NodeArguments,
}

/// The result of checking evidence.
#[derive(Debug, Serialize)]
struct Verdict {
    /// Whether it proves that the culprit cheated.
    proves: bool,
    id: String,
    culprit: Option<String>,
    why: String,
    says: String,
}

pub(super) async fn run(log: &LogSettings, command: &Command) -> Result<(), Failure> {
    match command {
        Command::List(node) => {
            let all = node.connect(log).await?.evidence().await?;
            node.write(&all, || match all.is_empty() {
                true => "no evidence: nobody was caught cheating\n".to_owned(),
                false => all.iter().map(line).collect(),
            })
        }
        Command::Show(One { id, node }) => {
            let client = node.connect(log).await?;
            let mut all = client.evidence().await?;
            all.retain(|proof| proof.id.starts_with(id));
            let [proof] = &mut all[..] else {
                let text = format!(
                    "{} pieces of evidence begin with {id}; `hamlet evidence list` shows all",
                    all.len(),
                );
                return Err(Failure::new(Kind::Input, text));
            };
            let genesis = node.folder.folder().network()?;
            let laws = Laws::of(&genesis, &Ed25519Verifier);
            if proof.decode().is_some_and(|it| !it.shows_admission(laws)) {
                proof.roster = client.roster().await?;
            }
            node.write(proof, || whole(proof))
        }
        Command::Verify(verify) => {
            logs::begin(log, &verify.node.folder.config()?);
            check(verify)
        }
    }
}

fn line(proof: &Proof) -> String {
    let (id, culprit) = (&proof.id[..12], &proof.culprit[..12]);
    let barred = if proof.barred { "barred" } else { "not barred" };
    format!("{id}  {culprit}  {barred:<10}  {}\n", proof.why)
}

fn whole(proof: &Proof) -> String {
    let barred = match (proof.barred, proof.until_unix_ms) {
        (false, _) => "no".to_owned(),
        (true, None) => "yes, from the next epoch".to_owned(),
        (true, Some(until)) => format!("until {until} ms after 1970, by the cluster's clock"),
    };
    format!(
        "evidence   {}\nagainst    {}\nproves     {}\nfrom       {}\nbarred     {barred}\n",
        proof.id, proof.culprit, proof.why, proof.says
    )
}

/// Evidence from a file, as JSON or in hexadecimal, and the roster that comes with it.
fn read(path: &Path) -> Result<(Evidence, Option<Roster>), Failure> {
    let wrong = |why: &dyn std::fmt::Display| {
        Failure::new(Kind::Input, format!("{}: {why}", path.display()))
    };
    let text = fs::read_to_string(path).map_err(|error| wrong(&error))?;
    let evidence = match serde_json::from_str::<Proof>(&text) {
        Ok(proof) => {
            let roster = proof.roster.as_deref().and_then(from_hex);
            let roster = roster.and_then(|bytes| Roster::decode(&bytes).ok());
            proof.decode().map(|evidence| (evidence, roster))
        }
        Err(_) => from_hex(&text).and_then(|bytes| Some((Evidence::decode(&bytes).ok()?, None))),
    };
    evidence.ok_or_else(|| {
        wrong(
            &"this is not evidence; create such a file with `hamlet evidence show ID --json FILE`",
        )
    })
}

fn check(verify: &Verify) -> Result<(), Failure> {
    let network = match &verify.genesis {
        Some(path) => genesis::read(path)?,
        None => verify.node.folder.folder().network()?,
    };
    let (evidence, roster) = read(&verify.file)?;
    let in_term = roster.and_then(|roster| network.in_term(roster, &Ed25519Verifier));
    let network = in_term.unwrap_or(network);
    let laws = Laws::of(&network, &Ed25519Verifier);
    let culprit = evidence.culprit(laws.publishers);
    let verdict = Verdict {
        proves: evidence.convicts(laws),
        id: evidence.id().to_string(),
        culprit: culprit.map(|culprit| culprit.to_string()),
        why: evidence.kind().to_string(),
        says: evidence.to_string(),
    };
    if let Some(path) = &verify.node.json {
        output::json(path, &verdict)?;
    }
    if !verdict.proves {
        let text = format!(
            "{} proves nothing in this network: the statements do not contradict each other, are not signed by the accused key, or that \
             key was not admitted",
            verify.file.display()
        );
        return Err(Failure::new(Kind::Refused, text));
    }
    match (&verify.node.json, &verdict.culprit) {
        (None, Some(culprit)) => output::print(&format!(
            "{culprit} is guilty: {}\n{}\n",
            verdict.why, verdict.says
        )),
        _ => Ok(()),
    }
}

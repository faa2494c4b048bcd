//! `hamlet-lab compare --published`: the rivals' models against their authors' figures.

use crate::{Outcome, interrupt, json, parallel};
use hamlet_runner::table;
use hamlet_simulator::compare::{Anchor, Contender};
use serde::Serialize;
use std::{path::Path, process::ExitCode};

const SEED: u64 = 1;

#[derive(Serialize)]
struct Checked {
    protocol: &'static str,
    figure: &'static str,
    published: &'static str,
    model_ratio: f64,
    agrees: bool,
}

pub fn run(contenders: &[(usize, Contender)], threads: usize, json: Option<&Path>) -> Outcome {
    let mut anchors = Anchor::all();
    anchors.retain(|anchor| {
        contenders
            .iter()
            .any(|(_, contender)| contender.name == anchor.protocol)
    });
    let checked = parallel::run(threads, &anchors, 0, |anchor, _| {
        let measured = anchor.measure(SEED, &mut |_| !interrupt::asked());
        let model_ratio = measured.map_err(|problem| problem.to_string())?;
        Ok(Checked {
            protocol: anchor.protocol,
            figure: anchor.figure,
            published: anchor.published,
            model_ratio,
            agrees: anchor.agrees.contains(&model_ratio),
        })
    });
    if interrupt::asked() {
        return Ok(interrupt::exit_code());
    }
    let checked = checked?;
    if json != Some(Path::new("-")) {
        let row = |one: &Checked| {
            let model = format!("{:.4}", one.model_ratio);
            let agrees = if one.agrees { "yes" } else { "no" };
            [one.protocol, one.figure, one.published, &model, agrees]
                .map(str::to_owned)
                .to_vec()
        };
        let heads = ["protocol", "figure", "published", "model", "agrees"];
        print!("{}", table::markdown(&heads, checked.iter().map(row)));
    }
    if let Some(path) = json {
        json::write(path, &checked)?;
    }
    Ok(match checked.iter().all(|one| one.agrees) {
        true => ExitCode::SUCCESS,
        false => ExitCode::FAILURE,
    })
}

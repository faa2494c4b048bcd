//! The report of one learning run, or of several to compare.

use super::{
    figure::{self, Network},
    group::{self, Group, Subject},
};
use crate::{
    graph::MAX_DRAWN,
    run::{Run, saved::Saved},
};
use hamlet_gossip_learning::{
    arena::{Kind, evaluate},
    baselines::Baselines,
    experiment::{Experiment, Point},
    plan::Plan,
};
use hamlet_report::{
    card, label, page,
    plot::{self, Average, Key, Panel, Scale},
};
use maud::html;
use std::error::Error;

/// A curve of a run's points.
type Curve = fn(&Point) -> Option<f64>;

/// Makes the report of `runs`, those of one scenario as one with a band over their seeds.
pub fn html(runs: &[Run]) -> Result<String, Box<dyn Error>> {
    let subjects = group::subjects(runs)?;
    let Some(first) = runs.first() else {
        return Err("a report needs a run: name the files that `learn --save` wrote".into());
    };
    let groups = subjects.iter().flat_map(|subject| &subject.groups);
    let groups: Vec<&Group<'_>> = groups.collect();
    let remarks = group::remarks(&groups);
    let cards = html! {
        section.tiles {
            @for (name, value) in subjects.iter().flat_map(tiles) { div.tile { b { (value) } span { (name) } } }
        }
        @if !remarks.is_empty() {
            (card("Notes and warnings", html! { @for remark in &remarks { p { (remark) } } }))
        }
        @for subject in &subjects {
            (figure::html(&subject.about("The models of the peers"), &networks(subject)))
        }
        section.charts { @for chart in subjects.iter().flat_map(charts) { (chart.card()) } }
        (card("Settings", html! {
            table.settings { @for (name, value) in group::settings(&groups) { tr { th { (name) } td { (value) } } } }
        }))
    };
    let (title, subtitle) = (title(&groups), subtitle(&groups, first));
    Ok(page("gossip learning", &title, &subtitle, cards))
}

fn adversaries(run: &Run) -> Vec<u32> {
    let arena = &run.saved.experiment.arena;
    let peers = 0..arena.peers() as u32;
    peers
        .filter(|peer| arena.is_byzantine(*peer as usize))
        .collect()
}

/// The graphs of a subject's scenarios, with the models of their peers.
fn networks<'a>(subject: &Subject<'a>) -> Vec<Network<'a>> {
    let runs = drawn(&subject.groups).into_iter().zip(&subject.groups);
    runs.filter_map(|(run, group)| {
        let title = match &group.name[..] {
            "" => group.said("sampler"),
            name => name.to_owned(),
        };
        Some(Network {
            title: group::capitalised(&title),
            note: note(run),
            graph: run.stage.graph()?,
            communities: communities(run),
            models: local_models(&run.saved),
            adversaries: adversaries(run),
        })
    })
    .collect()
}

/// The result of a run in a few words.
fn note(run: &Run) -> String {
    let Some(last) = run.saved.experiment.curve.last() else {
        return String::new();
    };
    let mean = label(last.error_mean);
    match run.saved.communities.len() {
        0 | 1 => format!("error {mean}"),
        _ => {
            let worst = label(last.error_worst_community);
            format!("error {mean}, worst community {worst}")
        }
    }
}

/// The communities' names, each with the mean error of its peers on its own test rows.
fn communities(run: &Run) -> Vec<(String, String)> {
    let Saved {
        experiment,
        community,
        ..
    } = &run.saved;
    let arena = &experiment.arena;
    let error = |place: usize| {
        let members = (0u32..)
            .zip(community)
            .filter(|(peer, of)| **of as usize == place && !arena.is_byzantine(*peer as usize));
        let peers: Vec<u32> = members.map(|(peer, _)| peer).take(JUDGED).collect();
        match peers[..] {
            [] => String::new(),
            _ => label(evaluate(arena, run.stage.world(), &peers).local.own_mean),
        }
    };
    let names = run.saved.communities.iter().enumerate();
    names
        .map(|(place, name)| (name.clone(), error(place)))
        .collect()
}

/// Peers of each community whose errors are run in the figure.
const JUDGED: usize = 200;

/// The first run of each group, if all have a graph that can be drawn.
fn drawn<'a>(groups: &[Group<'a>]) -> Vec<&'a Run> {
    let firsts = groups
        .iter()
        .filter_map(|group| group.runs.first().copied());
    let firsts: Vec<&Run> = firsts.collect();
    let drawn = |run: &&Run| (run.stage.graph()).is_some_and(|graph| graph.peers() <= MAX_DRAWN);
    let parameters = |run: &Run| run.saved.experiment.arena.newest(0, Kind::Local).len();
    let alike = |pair: &[&Run]| parameters(pair[0]) == parameters(pair[1]);
    match firsts.iter().all(drawn) && firsts.windows(2).all(alike) {
        true => firsts,
        false => Vec::new(),
    }
}

fn local_models(saved: &Saved) -> Vec<f32> {
    let arena = &saved.experiment.arena;
    let models = (0..arena.peers()).flat_map(|peer| arena.newest(peer, Kind::Local));
    models.copied().collect()
}

fn title(groups: &[&Group<'_>]) -> String {
    let data = groups.first().and_then(|group| group.settings.get("data"));
    let name = data.map_or("data", |path| path.rsplit('/').next().unwrap_or(path));
    let name = name.split(['.', ':']).next().unwrap_or(name);
    let name = group::capitalised(name);
    let mut runs = groups.iter().flat_map(|group| &group.runs);
    let mark = match runs.all(|run| run.is_finished()) {
        true => "",
        false => "Interrupted: ",
    };
    match groups {
        [_, _, ..] => format!("{mark}{name}: {} runs compared", groups.len()),
        _ => {
            let algorithm = groups.first().and_then(|it| it.settings.get("algorithm"));
            format!(
                "{mark}{name}, learned by {}",
                algorithm.map_or("gossip", String::as_str)
            )
        }
    }
}

fn subtitle(groups: &[&Group<'_>], first: &Run) -> String {
    let peers = first.saved.experiment.arena.peers();
    let seeds = groups.iter().map(|group| group.runs.len()).max();
    let communities = match first.saved.communities.len() {
        0 | 1 => String::new(),
        count => format!(" in {count} communities"),
    };
    let seeds = match seeds {
        None | Some(0 | 1) => String::new(),
        Some(seeds) => format!(", {seeds} seeds"),
    };
    // Each aspect with the values that the scenarios have.
    let mut aspects: [Vec<String>; 5] = Default::default();
    for run in groups.iter().filter_map(|group| group.runs.first()) {
        for (values, value) in aspects.iter_mut().zip(conditions(run)) {
            if !values.contains(&value) {
                values.push(value);
            }
        }
    }
    let [length, model, attack, defence, churn] = aspects.map(|values| values.join(" or "));
    format!(
        "{peers} peers{communities}, {length}{seeds}. Model: {model}. Attack: {attack}. Defence: {defence}. Churn: {churn}."
    )
}

/// The length, the model, the attack, the defence and the churn of a run, in words.
fn conditions(run: &Run) -> [String; 5] {
    let arena = &run.saved.experiment.arena;
    let length = match run.stage.timing.is_set() {
        true => format!("{} simulated seconds", label(arena.seconds())),
        false => format!("{} rounds", arena.round()),
    };
    let (options, found) = (&run.options, arena.conditions());
    let attack = options.attack.as_ref().filter(|_| found.adversaries > 0);
    let attack = attack.map(|attack| format!("{attack} by {} peers", found.adversaries));
    let churn = options.churn.as_ref().map(|churn| {
        let source = churn
            .strip_prefix("trace:")
            .map_or(String::new(), |file| format!(", by {file}"));
        format!("{:.0} % offline{source}", 100.0 * found.offline.happened)
    });
    let model = options
        .model
        .as_deref()
        .unwrap_or(Plan::usual_model(&run.stage.data));
    [
        Some(length),
        Some(model.to_owned()),
        attack,
        options.defence.clone(),
        churn,
    ]
    .map(|it| it.unwrap_or("none".to_owned()))
}

fn tiles(subject: &Subject<'_>) -> Vec<(String, String)> {
    let (groups, first) = (&subject.groups[..], subject.first());
    let last = |group: &Group<'_>, of: Curve| {
        let last = |run: &&Run| run.saved.experiment.curve.last().and_then(of);
        let ends: Vec<f64> = group.runs.iter().filter_map(last).collect();
        (!ends.is_empty()).then(|| label(ends.iter().sum::<f64>() / ends.len() as f64))
    };
    let mut tiles = Vec::new();
    if let [group] = groups {
        let mut figures: Vec<(&str, Curve)> = vec![("messages", |p| Some(p.messages as f64))];
        if first.saved.communities.len() < 2 {
            figures.insert(0, ("error", |p| Some(p.error_mean)));
        } else {
            let errors: [(&str, Curve); 3] = [
                ("error, own community", |p| Some(p.error_mean)),
                ("error, worst community", |p| Some(p.error_worst_community)),
                ("error of global models", |p| Some(p.global_error_mean)),
            ];
            figures.splice(0..0, errors);
        }
        for (name, of) in figures {
            tiles.extend(last(group, of).map(|value| (subject.about(name), value)));
        }
        let ends = group.runs.iter().filter_map(|run| run.coverage());
        if first.has_churn() && first.coverage().is_some() {
            let online = ends.clone().map(|of| of.error_online_mean).sum::<f64>()
                / ends.clone().count() as f64;
            tiles.push((subject.about("error, online peers"), label(online)));
        }
        let worst = ends.map(|of| of.error_worst_peer).max_by(f64::total_cmp);
        tiles.extend(worst.map(|error| (subject.about("error, worst peer"), label(error))));
        tiles.push((
            subject.about("peers"),
            first.saved.experiment.arena.peers().to_string(),
        ));
    } else {
        for group in groups {
            let name = subject.about(&format!("error, {}", group.name));
            tiles.extend(last(group, |p| Some(p.error_mean)).map(|value| (name, value)));
        }
    }
    tiles
}

/// Errors of the same rows without gossip: the mean over the seeds of a scenario.
fn levels(group: &Group<'_>) -> Vec<(String, f64)> {
    let mean = |of: fn(&Baselines) -> Option<f64>| {
        let known: Option<Vec<f64>> = group.runs.iter().map(|run| of(&run.baselines)).collect();
        known.map(|known| known.iter().sum::<f64>() / known.len() as f64)
    };
    let pairs = match mean(|b| b.ridge) {
        Some(ridge) => [
            ("pooled ridge", Some(ridge)),
            ("ridge per community", mean(|b| b.ridge_per_community)),
        ],
        None => [
            ("centralised", mean(|b| b.central)),
            ("bagging (WB2)", mean(|b| b.wb2)),
        ],
    };
    let known = pairs.into_iter();
    known
        .filter_map(|(name, value)| Some((name.to_owned(), value?)))
        .collect()
}

/// For each round or moment at which the first run of a group was judged, the newest value of each run.
fn over_seeds(group: &Group<'_>, has_clock: bool, of: Curve) -> Vec<(f64, Vec<f64>)> {
    let timed = |run: &&Run| -> Vec<(f64, f64)> {
        let Experiment { arena, curve } = &run.saved.experiment;
        let when = |point: &Point| match has_clock {
            true => arena
                .seconds_at(point.round)
                .filter(|seconds| *seconds > 0.0),
            false => Some(point.round.into()),
        };
        curve
            .iter()
            .filter_map(|point| when(point).zip(of(point)))
            .collect()
    };
    let runs: Vec<_> = group.runs.iter().map(timed).collect();
    let newest =
        |x: f64, run: &Vec<(f64, f64)>| Some(run[..run.partition_point(|it| it.0 <= x)].last()?.1);
    let moments = runs[0].iter().map(|(x, _)| *x);
    moments
        .map(|x| (x, runs.iter().filter_map(|run| newest(x, run)).collect()))
        .collect()
}

fn charts(subject: &Subject<'_>) -> Vec<Panel> {
    let (groups, first) = (&subject.groups[..], subject.first());
    let levels = || levels(&groups[0]);
    let mut runs = groups.iter().flat_map(|group| &group.runs);
    let has_clock =
        runs.all(|run| run.stage.timing.is_set() && run.saved.experiment.arena.seconds() > 0.0);
    let series = |name: &str, group: &Group<'_>, of: Curve| {
        let points = over_seeds(group, has_clock, of);
        let name = match (name, group.name.as_str()) {
            (name, "") => name.to_owned(),
            ("", group) => group.to_owned(),
            (name, group) => format!("{group}: {name}"),
        };
        (name, points)
    };
    let chart = |title: &str, scale, curves: &[(&str, Curve)], levels| Panel {
        title: subject.about(title),
        x_unit: if has_clock {
            "simulated seconds"
        } else {
            "round"
        },
        log_x: true,
        scale,
        average: Average::Band,
        curves: (groups.iter())
            .flat_map(|group| curves.iter().map(|(name, of)| series(name, group, *of)))
            .filter(|(_, points)| !points.is_empty())
            .enumerate()
            .map(|(place, (name, points))| plot::Curve {
                key: Key {
                    title: name.into(),
                    place,
                },
                points,
            })
            .collect(),
        levels,
        ..Panel::default()
    };
    let errors = Scale::Log(first.error_unit());
    let mut charts = if groups.len() == 1 {
        one_scenario(first, errors, levels(), chart)
    } else {
        let compared: [(&str, Curve, Vec<_>); 3] = [
            (
                "Error in the own community",
                |p| Some(p.error_mean),
                levels(),
            ),
            (
                "Error in the worst community",
                |p| Some(p.error_worst_community),
                vec![],
            ),
            (
                "Error of global models on all rows",
                |p| Some(p.global_error_mean),
                vec![],
            ),
        ];
        let compared = compared.into_iter();
        let compared =
            compared.map(|(title, of, levels)| chart(title, errors, &[("", of)], levels));
        compared.collect()
    };
    let alike: [(&str, Curve); 2] = [
        ("within communities", |p| Some(p.cosine_within)),
        ("between communities", |p| p.cosine_between),
    ];
    let title = "Similarity of models";
    charts.push(chart(
        title,
        Scale::Fitted("cosine similarity"),
        &alike,
        vec![],
    ));
    charts
}

/// The charts of one scenario, with `levels` to compare with; `chart` takes title, scale, curves and levels.
fn one_scenario(
    first: &Run,
    errors: Scale,
    levels: Vec<(String, f64)>,
    chart: impl Fn(&str, Scale, &[(&str, Curve)], Vec<(String, f64)>) -> Panel,
) -> Vec<Panel> {
    let mut own: Vec<(&str, Curve)> = vec![
        ("mean", |p| Some(p.error_mean)),
        ("95th percentile", |p| Some(p.error_p95)),
    ];
    let ages: [(&str, Curve); 3] = [
        ("mean", |p| Some(p.age_mean)),
        ("5th percentile", |p| Some(p.age_p5)),
        ("95th percentile", |p| Some(p.age_p95)),
    ];
    let mut charts = Vec::new();
    if first.saved.communities.len() < 2 {
        charts.push(chart("Error", errors, &own, levels));
    } else {
        own.push(("worst community", |p| Some(p.error_worst_community)));
        let slots: [(&str, Curve); 3] = [
            ("local, own community", |p| Some(p.error_mean)),
            ("local, all rows", |p| Some(p.error_all_mean)),
            ("global, all rows", |p| Some(p.global_error_mean)),
        ];
        let title = "Error in the own community";
        charts.push(chart(title, errors, &own, levels.clone()));
        charts.push(chart("Local and global models", errors, &slots, levels));
    }
    charts.push(chart(
        "Age of the models",
        Scale::Log("rows seen"),
        &ages,
        vec![],
    ));
    let sent: [(&str, Curve); 1] = [("bytes", |p| Some(p.bytes as f64))];
    charts.push(chart("Sent so far", Scale::Log("bytes"), &sent, vec![]));
    charts
}

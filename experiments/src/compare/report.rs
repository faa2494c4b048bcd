//! The comparison as one page: plots, a table for each world, and the models.

use super::results::{Comparison, Entry, Figure, INTERRUPTED, Standings, Tried, VARIANTS};
use crate::scenario::conditions;
use hamlet_report::{
    card, page,
    plot::{self, Curve, Key, Panel, Scale},
};
use hamlet_simulator::compare::{Contender, DEADLINES_S};
use maud::{Html, html};

const METHOD: &str = "Every protocol has the same peers, links, uplinks, churn and Byzantine peers. A segment is owed to the honest \
    viewers that are there from 10 s before its cut until the deadline. Upload is the bytes sent over the bytes of the stream. \
    The worst peer is the viewer with the fewest segments within 1.5 s, and the first segment is a newcomer's median wait. Marks are \
    means over the seeds, and bars their range. Curves are shifted sideways a little, so that equal values stay visible. Rivals \
    get a free tracker and a head start of 20 s.";

const ONLY_BEST: &str = "All plots show each rival's best parameters for deadlines of 1.5 s and more. Its defaults can be faster \
    or upload less; the lines below each table say where they beat Hamlet.";

const BOLD: &str = "Bold is the best of a column; of uploads and waits, among the rows that deliver within 1 % of the most.";
const NEAR_DELIVERY: f64 = 0.01;

/// The plot that stands for the comparison: losses and upload in the first world, by the share of Byzantine peers.
pub fn summary(comparison: &Comparison) -> Html {
    let series = series(comparison).into_iter().next().unwrap_or_default();
    let mark = if comparison.interrupted {
        "Interrupted. "
    } else {
        ""
    };
    plot::svg(
        &headline(&series),
        2,
        &format!("{mark}{}", caption(&series)),
    )
}

fn headline(series: &[&Standings]) -> [Panel; 2] {
    [Figure::OnTime(1.5), Figure::UploadMean].map(|figure| by_share(series, figure))
}

/// The protocols of a world by what they deliver on time, and what that world is like.
fn result(world: &Standings) -> Html {
    let on_time = Figure::OnTime(1.5);
    let mut ranked: Vec<&Entry> = world.protocols.iter().collect();
    let share = |entry: &Entry| entry.best.mean(on_time).unwrap_or(0.0);
    ranked.sort_by(|a, b| share(b).total_cmp(&share(a)));
    let each = ranked.iter().map(|entry| {
        let [share, upload] = [on_time, Figure::UploadMean].map(|it| it.show(entry.best.mean(it)));
        format!("{} {share} (upload {upload})", entry.title)
    });
    let conditions = conditions(world.scenario.as_deref().unwrap_or_default());
    html! {
        p {
            b { (world.title()) ". " }
            "Segments within 1.5 s: " (each.collect::<Vec<_>>().join(", ")) "."
            br;
            span.quiet { (world.size()) "; " (conditions.join("; ")) }
        }
    }
}

pub fn html(comparison: &Comparison, contenders: &[(usize, Contender)]) -> String {
    let series = series(comparison);
    let by_deadline: Vec<Panel> = comparison.worlds.iter().map(by_deadline).collect();
    let cards = html! {
        @if comparison.interrupted {
            (card("Incomplete", html! { p { (INTERRUPTED) } }))
        }
        (card("Result", html! { @for world in &comparison.worlds { (result(world)) } }))
        @if !comparison.warnings.is_empty() {
            (card("Warnings", html! { @for warning in &comparison.warnings { p { (warning) } } }))
        }
        @if series.first().is_some_and(|it| it.len() > 1) {
            (card("Delivery and its cost", plot::grid(&headline(&series[0]), &caption(&series[0]))))
        }
        @for series in series.iter().filter(|series| series.len() > 1) {
            @let panels = Vec::from_iter(Figure::all().map(|figure| by_share(series, figure)));
            (card("By the share of Byzantine peers", plot::grid(&panels, &caption(series))))
        }
        (card("By the deadline", html! { (plot::grid(&by_deadline, "Lower is better.")) p { (ONLY_BEST) } }))
        @for world in &comparison.worlds {
            (card(&world.title(), standings(world)))
        }
        (card("Method", html! { p { (METHOD) " " (VARIANTS) } }))
        (card("The models", html! {
            table { @for (_, contender) in contenders { tr { th { (contender.title) } td { (contender.model) } } } }
        }))
    };
    let subtitle = "All protocols run in the same simulated worlds.";
    page("comparison", "Hamlet beside its rivals", subtitle, cards)
}

/// For each behaviour in the first world, that world with rising shares of Byzantine peers.
fn series(comparison: &Comparison) -> Vec<Vec<&Standings>> {
    let first = comparison.worlds.first().map(|first| &first.world);
    let worlds = comparison
        .worlds
        .iter()
        .filter(|world| Some(&world.world) == first);
    let (faulty, honest): (Vec<_>, Vec<_>) = worlds.partition(|world| world.byzantine_share > 0.0);
    if faulty.is_empty() {
        return vec![honest];
    }
    let behaviours = faulty.chunk_by(|one, other| one.behavior == other.behavior);
    behaviours
        .map(|worlds| [&honest[..], worlds].concat())
        .collect()
}

fn caption(series: &[&Standings]) -> String {
    let of = |last: &&Standings| {
        format!(
            "World {}, Byzantine peers {}: {}. Lower is better.",
            last.world,
            last.behavior,
            last.size()
        )
    };
    series.last().map(of).unwrap_or_default()
}

fn by_share(series: &[&Standings], figure: Figure) -> Panel {
    let percent = |world: &&Standings| 100.0 * world.byzantine_share;
    let curve = |entry: &Entry| {
        let point = |world: &&Standings| {
            let same = world
                .protocols
                .iter()
                .find(|other| other.place == entry.place)?;
            Some((percent(world), same.best.values(figure)))
        };
        Curve {
            key: Key::new(entry.title, entry.place),
            points: series.iter().filter_map(point).collect(),
        }
    };
    let upload = Scale::Linear("multiples of the stream");
    let (title, scale) = match figure {
        Figure::OnTime(deadline_s) => (format!("Deadline of {deadline_s} s"), Scale::Loss),
        Figure::WorstPeer => ("Worst honest peer, at 1.5 s".to_owned(), Scale::Loss),
        Figure::UploadMean => ("Mean upload of a viewer".to_owned(), upload),
        Figure::UploadMax => ("Upload of the busiest viewer".to_owned(), upload),
        Figure::UploadSource => ("Upload of the source".to_owned(), upload),
        Figure::FirstSegment => (
            "Time to the first segment".to_owned(),
            Scale::Linear("seconds (median)"),
        ),
    };
    Panel {
        title,
        x_unit: "Byzantine peers (%)",
        x_ticks: series.iter().map(percent).collect(),
        log_x: false,
        scale,
        curves: series
            .iter()
            .take(1)
            .flat_map(|world| &world.protocols)
            .map(curve)
            .collect(),
        ..Panel::default()
    }
}

fn by_deadline(world: &Standings) -> Panel {
    let curve = |entry: &Entry| Curve {
        key: Key::new(entry.title, entry.place),
        points: DEADLINES_S
            .map(|deadline_s| (deadline_s, entry.best.values(Figure::OnTime(deadline_s))))
            .to_vec(),
    };
    Panel {
        title: world.title(),
        x_unit: "deadline (s)",
        x_ticks: vec![0.1, 0.2, 0.5, 1.5, 5.0, 10.0, 20.0],
        log_x: true,
        scale: Scale::Loss,
        curves: world.protocols.iter().map(curve).collect(),
        ..Panel::default()
    }
}

/// A world's table with the best of each column in bold, and where a rival wins.
fn standings(world: &Standings) -> Html {
    let rows = || world.protocols.iter().flat_map(Entry::rows);
    let most = rows().map(|(_, it)| it.delivery()).fold(0.0, f64::max);
    let competes = |variant: &Tried, figure: Figure| {
        let delivers = variant.delivery() > 0.0 && variant.delivery() >= most - NEAR_DELIVERY;
        variant.mean(figure).is_some_and(|value| {
            if figure.is_delivery() {
                value > 0.0
            } else {
                delivers
            }
        })
    };
    html! {
        table {
            tr {
                th {}
                @for name in Figure::all().map(Figure::name) {
                    @let (first, rest) = name.split_once(' ').unwrap_or((&name, ""));
                    th { (first) br; (rest) }
                }
                th { "parameters" }
            }
            @for (title, variant) in rows() {
                tr {
                    td.figure { (title) }
                    @for figure in Figure::all() {
                        @let value = variant.mean(figure);
                        @let is_beaten = rows().any(|(_, other)| competes(other, figure) && figure.beats(other.mean(figure), value));
                        td.figure { @if is_beaten || !competes(variant, figure) { (figure.show(value)) } @else { b { (figure.show(value)) } } }
                    }
                    td.quiet { (variant.parameters) }
                }
            }
        }
        p {
            span.quiet { (world.size()) "; " (world.sample()) ". " (BOLD) }
            @for win in world.wins() { br; (win) }
        }
    }
}

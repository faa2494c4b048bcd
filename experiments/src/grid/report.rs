//! `hamlet-lab grid --report`: all combinations as one page.

use super::table::{self, Row};
use crate::warning;
use hamlet_report::{
    card, page,
    plot::{self, Curve, Key, Panel, Scale},
};
use hamlet_runner::vary::Vary;
use maud::html;
use std::slice;

/// The page of these rows, whose worlds have `world` in common.
pub fn html(varied: &[Vary], rows: &[Row], world: &str, is_interrupted: bool) -> String {
    let (heads, cells) = table::cells(varied, rows);
    let upload = Scale::Linear("multiples of the stream");
    let panels = [
        ("Late or lost", "on_time_ratio", Scale::Loss),
        ("Mean upload", "upload_ratio_mean", upload),
        ("Upload of the source", "source_upload_ratio", upload),
    ];
    let panels = panels.map(|(title, figure, scale)| panel(varied, rows, (title, figure), scale));
    let (warnings, first) = (warning::printed(), &varied[0].option);
    let caption = format!("By {first}: means and ranges of the seeds. Lower is better.");
    let cards = html! {
        @if let Some(best) = table::best(varied, rows) { (card("Result", html! { p { (best) } })) }
        @if !warnings.is_empty() { (card("Warnings", html! { @for warning in &warnings { p { (warning) } } })) }
        (card("Delivery and its cost", plot::grid(&panels, &caption)))
        (card("All combinations", html! {
            table {
                tr { @for head in &heads { th { (head) } } }
                @for row in &cells { tr { @for cell in row { td.figure { (cell) } } } }
            }
        }))
    };
    let options: Vec<&str> = varied.iter().map(|vary| &vary.option[..]).collect();
    let mark = if is_interrupted { "Interrupted: " } else { "" };
    page(
        "grid",
        &format!("{mark}A stream by {}", options.join(" and ")),
        world,
        cards,
    )
}

/// A figure by the first option, with a curve for each combination of the others.
fn panel(varied: &[Vary], rows: &[Row], (title, figure): (&str, &str), scale: Scale) -> Panel {
    let (names, mut curves) = (&varied[0].values, Vec::<Curve>::new());
    for Row { values, results } in rows {
        let others = varied.iter().zip(values).skip(1);
        let others: Vec<String> = others
            .map(|(vary, value)| format!("{} {value}", vary.option))
            .collect();
        let title = if others.is_empty() {
            "all seeds".to_owned()
        } else {
            others.join(", ")
        };
        let place = curves.iter().position(|curve| curve.key.title == title);
        let place = place.unwrap_or_else(|| {
            let key = Key {
                title: title.into(),
                place: curves.len(),
            };
            curves.push(Curve {
                key,
                points: Vec::new(),
            });
            curves.len() - 1
        });
        let runs = results["runs"]
            .as_array()
            .map_or(slice::from_ref(results), Vec::as_slice);
        let x = names
            .iter()
            .position(|name| *name == values[0])
            .unwrap_or(0);
        curves[place].points.push((
            x as f64,
            runs.iter().filter_map(|run| run[figure].as_f64()).collect(),
        ));
    }
    Panel {
        title: title.to_owned(),
        x_ticks: (0..names.len()).map(|x| x as f64).collect(),
        x_names: names.clone(),
        scale,
        curves,
        ..Panel::default()
    }
}

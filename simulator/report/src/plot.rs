//! Curves with their range over seeds, as SVG that needs no style sheet.

use crate::axis::{Axis, label, labels};
use maud::{Html, html};
use std::{borrow::Cow, collections::BTreeMap};

/// The width and height of a panel among others, and of one that has a card to itself.
const PANEL: (f64, f64) = (380.0, 290.0);
const CHART: (f64, f64) = (460.0, 280.0);
const LEGEND_HEIGHT: f64 = 56.0;
/// The colours of curves (Okabe and Ito, and a brown). The first is that of text, so that it shows on a dark page too.
pub const COLOURS: [&str; 8] = [
    "currentColor",
    "#e69f00",
    "#cc79a7",
    "#0072b2",
    "#009e73",
    "#d55e00",
    "#56b4e9",
    "#8a6d5a",
];
/// The outlines of their markers.
const MARKERS: [&str; 7] = [
    "m-4 0a4 4 0 1 0 8 0a4 4 0 1 0-8 0",
    "m-3.5-3.5h7v7h-7z",
    "m0-5l5 5-5 5-5-5z",
    "m0-5l4.5 8h-9z",
    "m0 5l4.5-8h-9z",
    "m5 0l-8 4.5v-9z",
    "m-5 0l8 4.5v-9z",
];
/// Where no loss at all is drawn on the axis of losses, in percent. Any loss is drawn above `LEAST_LOSS`.
const NO_LOSS: f64 = 0.001;
const LEAST_LOSS: f64 = 0.002;

/// What the vertical axis shows.
#[derive(Clone, Copy, Default, PartialEq)]
pub enum Scale {
    /// Values are shares delivered; it shows the rest in percent, logarithmically.
    #[default]
    Loss,
    /// Values from zero, in this unit.
    Linear(&'static str),
    /// Values from the least to the greatest, in this unit.
    Fitted(&'static str),
    /// Values in this unit, logarithmically unless one of them is zero.
    Log(&'static str),
}

/// How the values at one x are drawn.
#[derive(Clone, Copy, Default, PartialEq)]
pub enum Average {
    /// A marker at their mean, and a bar for their range.
    #[default]
    Mean,
    /// A line through their mean, and a band for their range. Only the last point has a marker.
    Band,
}

/// Curves on one pair of axes.
#[derive(Default)]
pub struct Panel {
    /// Its heading.
    pub title: String,
    /// The label of the horizontal axis.
    pub x_unit: &'static str,
    /// Without any, the axis spans the points and has round ticks.
    pub x_ticks: Vec<f64>,
    /// A name for each tick, if they stand for categories. No line joins those.
    pub x_names: Vec<String>,
    /// Whether the horizontal axis is logarithmic.
    pub log_x: bool,
    /// The vertical axis.
    pub scale: Scale,
    /// How seeds are summed up.
    pub average: Average,
    /// The first lies on top.
    pub curves: Vec<Curve>,
    /// Vertical lines.
    pub marks: Vec<Marks>,
    /// Named values to compare with, such as baselines, as horizontal lines.
    pub levels: Vec<(String, f64)>,
}

/// An entry of the legend.
#[derive(Clone, PartialEq)]
pub struct Key {
    /// Its text.
    pub title: Cow<'static, str>,
    /// Its place among all, which decides its colour and marker.
    pub place: usize,
}

/// Moments of one kind.
#[derive(Clone)]
pub struct Marks {
    /// Their kind.
    pub key: Key,
    /// Where they lie.
    pub xs: Vec<f64>,
    /// Whether they are so many that each is only a tick on the axis.
    pub are_ticks: bool,
}

/// One quantity along the horizontal axis.
pub struct Curve {
    /// What it shows.
    pub key: Key,
    /// For each x the values of all seeds. Those that are not finite are left out.
    pub points: Vec<(f64, Vec<f64>)>,
}

/// The panels as a part of a page, as many in a row as fit, above one legend and a caption.
pub fn grid(panels: &[Panel], caption: &str) -> Html {
    html! {
        div.plots { @for panel in panels { (canvas(PANEL, &panel.title, panel.titled())) } }
        p.legend { @for (key, marker) in keys(panels) { span { (key.symbol(marker)) (key.title) } } }
        p.caption { (caption) }
    }
}

/// The entries of the legend of these panels, each with its marker.
fn keys(panels: &[Panel]) -> Vec<(&Key, &'static str)> {
    let curves = panels.iter().flat_map(|panel| &panel.curves);
    let curves = curves.map(|curve| (&curve.key, curve.key.marker()));
    let marks = panels.iter().flat_map(|panel| &panel.marks);
    let marks = marks.filter(|it| !it.xs.is_empty());
    let keys = curves.chain(marks.map(|it| (&it.key, "m-1-6h2v12h-2z")));
    let keys: BTreeMap<_, _> = keys.map(|it| (it.0.place, it)).collect();
    keys.into_values().collect()
}

/// The same as one picture with so many `columns`, which can be a file of its own.
pub fn svg(panels: &[Panel], columns: usize, caption: &str) -> Html {
    let width = PANEL.0 * columns as f64;
    let bottom = PANEL.1 * panels.len().div_ceil(columns) as f64;
    let keys = keys(panels);
    let room = |key: &Key| 36.0 + 6.5 * key.title.len() as f64;
    let mut x = (width - keys.iter().map(|(key, _)| room(key)).sum::<f64>()) / 2.0 + 15.0;
    let legend = keys.into_iter().map(|(key, marker)| {
        x += room(key);
        (x - room(key), key, marker)
    });
    let body = html! {
        @for (at, panel) in panels.iter().enumerate() {
            g transform={ "translate(" (PANEL.0 * (at % columns) as f64) " " (PANEL.1 * (at / columns) as f64) ")" } {
                (panel.titled())
            }
        }
        @for (x, key, marker) in legend {
            path d={ "M" (x) " " (bottom + 14.0) (marker) } fill=(key.colour()) {}
            text x=(x + 10.0) y=(bottom + 18.0) text-anchor="start" { (key.title) }
        }
        text x=(width / 2.0) y=(bottom + 42.0) opacity="0.7" { (caption) }
    };
    canvas((width, bottom + LEGEND_HEIGHT), caption, body)
}

fn canvas((width, height): (f64, f64), description: &str, body: Html) -> Html {
    html! {
        svg.plot xmlns="http://www.w3.org/2000/svg" viewBox={ "0 0 " (width) " " (height) } role="img" aria-label=(description)
            font-family="system-ui, sans-serif" font-size="12" fill="currentColor" text-anchor="middle" {
            rect width="100%" height="100%" rx="6" fill="#fff" {}
            (body)
        }
    }
}

impl Panel {
    /// The panel as a card of a page, with room for long names. Its legend has each curve's last value.
    pub fn card(&self) -> Html {
        let points = self.curves.iter().flat_map(|curve| &curve.points);
        let seeds = points.map(|(_, values)| values.len()).max();
        let body = html! {
            (canvas(CHART, &self.title, self.body(CHART, 10.0)))
            p.legend {
                @for curve in &self.curves {
                    span {
                        (curve.key.symbol(curve.key.marker()))
                        (curve.key.title)
                        @if let Some((_, [_, last, _])) = curve.ranges().last() { " " b { (label(last)) } }
                    }
                }
                @if let Some(seeds @ 2..) = seeds {
                    span.quiet { "mean and range of " (seeds) " seeds" }
                }
            }
        };
        crate::card(&self.title, body)
    }

    /// Its title and its body, among other panels.
    fn titled(&self) -> Html {
        html! {
            text x=(PANEL.0 / 2.0 + 25.0) y="22" font-size="14" font-weight="600" { (self.title) }
            (self.body(PANEL, 32.0))
        }
    }

    /// The vertical axis, and its label.
    fn y_axis(&self) -> (Axis, &'static str) {
        let points = self.curves.iter().flat_map(|curve| &curve.points);
        let values = points.flat_map(|(_, values)| values.iter().copied());
        let values = values.chain(self.levels.iter().map(|(_, value)| *value));
        let (axis, unit) = match self.scale {
            Scale::Loss => (Axis::over([NO_LOSS, 100.0], true), "segments missed (%)"),
            Scale::Linear(unit) => (Axis::over(values.chain([0.0, 1.0]), false), unit),
            Scale::Fitted(unit) => (Axis::over(values, false), unit),
            Scale::Log(unit) => (
                Axis::over(values.clone(), !values.into_iter().any(|it| it == 0.0)),
                unit,
            ),
        };
        (axis.with_room(), unit)
    }

    /// A value as it is drawn.
    fn shown(&self, value: f64) -> f64 {
        match self.scale {
            Scale::Loss if value >= 1.0 => NO_LOSS,
            Scale::Loss => (100.0 * (1.0 - value)).max(LEAST_LOSS),
            _ => value,
        }
    }

    /// All but the title and the legend. The axes begin at the height `top`.
    fn body(&self, (width, height): (f64, f64), top: f64) -> Html {
        let (left, right, bottom) = (64.0, width - 14.0, height - 46.0);
        let mut x_ticks = self.x_ticks.clone();
        let mut x_axis = Axis::over(x_ticks.iter().copied(), self.log_x);
        if x_ticks.is_empty() {
            let points = self.curves.iter().flat_map(|curve| &curve.points);
            x_axis = Axis::over(points.map(|(x, _)| *x), self.log_x);
            x_ticks = x_axis.ticks();
        }
        let (y_axis, unit) = self.y_axis();
        let to_x = |x| tenths(left + 14.0 + x_axis.place(x).unwrap_or(0.0) * (right - left - 28.0));
        let to_y = |y| Some(tenths(bottom - y_axis.place(y)? * (bottom - top)));
        // Markers are set a little apart, so that equal values hide nobody.
        let gap = match self.average {
            Average::Mean if self.x_names.is_empty() => 3.0,
            Average::Mean => 12.0,
            Average::Band => 0.0,
        };
        html! {
            text x=(right.midpoint(left)) y=(bottom + 35.0) { (self.x_unit) }
            text transform={ "translate(16 " (top.midpoint(bottom)) ") rotate(-90)" } { (unit) }
            path d={ "M" (left) " " (top) "V" (bottom) "H" (right) } fill="none" stroke="#888" {}
            @for (tick, text) in y_axis.ticks().into_iter().zip(labels(&y_axis.ticks())) {
                @let y = to_y(tick).unwrap_or(bottom);
                path d={ "M" (left) " " (y) "H" (right) } stroke="#888" opacity="0.22" {}
                text x=(left - 6.0) y=(y) dy="4" text-anchor="end" {
                    @if self.scale == Scale::Loss && tick < LEAST_LOSS { "none" } @else { (text) }
                }
            }
            @for (place, tick) in x_ticks.into_iter().enumerate() {
                path d={ "M" (to_x(tick)) " " (top) "V" (bottom + 4.0) } stroke="#888" opacity="0.22" {}
                text x=(to_x(tick)) y=(bottom + 17.0) { (self.x_names.get(place).unwrap_or(&label(tick))) }
            }
            @for marks in &self.marks {
                @let (end, opacity) = if marks.are_ticks { (bottom - 12.0, 0.8) } else { (top, 1.0) };
                path d={ @for x in &marks.xs { "M" (to_x(*x)) " " (bottom) "V" (end) } }
                    stroke=(marks.key.colour()) stroke-width="1.5" opacity=(opacity) {}
            }
            @for (place, curve) in self.curves.iter().enumerate().rev() {
                @let apart = gap * (place as f64 - (self.curves.len() - 1) as f64 / 2.0);
                (self.curve(curve, |x| tenths(to_x(x) + apart), |y| to_y(self.shown(y))))
            }
            @for (place, (name, value)) in self.levels.iter().enumerate() {
                @if let Some(y) = to_y(self.shown(*value)) {
                    path d={ "M" (left) " " (y) "H" (right) } stroke="#888" stroke-dasharray="2 3" {
                        title { (name) ": " (label(*value)) }
                    }
                    // Side by side, for levels that lie close together.
                    text.level x=(left + 6.0 + 180.0 * place as f64) y=(y) dy="-4" text-anchor="start" { (name) " " (label(*value)) }
                }
            }
        }
    }

    fn curve(
        &self,
        curve: &Curve,
        to_x: impl Fn(f64) -> f64,
        to_y: impl Fn(f64) -> Option<f64>,
    ) -> Html {
        let ranges = curve.ranges();
        let drawn = ranges.filter_map(|(x, [least, average, greatest])| {
            let y = to_y(average)?;
            let [low, high] = [least, greatest].map(|end| to_y(end).unwrap_or(y));
            Some(((to_x(x), y), low, high))
        });
        let drawn: Vec<_> = drawn.collect();
        let points = || drawn.iter().map(|(point, ..)| *point);
        let lows = drawn.iter().map(|((x, _), low, _)| (*x, *low));
        let highs = drawn.iter().map(|((x, _), _, high)| (*x, *high));
        let unmarked = match self.average {
            Average::Mean => 0,
            Average::Band => drawn.len().saturating_sub(1),
        };
        let (colour, marker) = (curve.key.colour(), curve.key.marker());
        html! {
            g fill=(colour) {
                title { (curve.key.title) }
                @match self.average {
                    Average::Mean => path d={ @for ((x, _), low, high) in &drawn { "M" (x) " " (low) "V" (high) } } stroke=(colour) {},
                    Average::Band => path d=(polyline(highs.chain(lows.rev()))) opacity="0.16" {},
                }
                @if self.x_names.is_empty() {
                    path d=(polyline(points())) fill="none" stroke=(colour) stroke-width="1.7" stroke-linejoin="round" {}
                }
                path d={ @for (x, y) in points().skip(unmarked) { "M" (x) " " (y) (marker) } } {}
            }
        }
    }
}

impl Key {
    /// The key with a fixed title.
    pub const fn new(title: &'static str, place: usize) -> Key {
        let title = Cow::Borrowed(title);
        Key { title, place }
    }

    /// A marker in its colour, to stand in a line of text.
    fn symbol(&self, marker: &str) -> Html {
        html! { svg viewBox="-6 -6 12 12" { path d={ "M0 0" (marker) } fill=(self.colour()) {} } }
    }

    fn colour(&self) -> &'static str {
        COLOURS[self.place % COLOURS.len()]
    }

    fn marker(&self) -> &'static str {
        MARKERS[self.place % MARKERS.len()]
    }
}

impl Curve {
    /// For each x that has values: the least, the mean and the greatest.
    fn ranges(&self) -> impl Iterator<Item = (f64, [f64; 3])> {
        self.points.iter().filter_map(|(x, values)| {
            let mut values = Vec::from_iter(values.iter().copied().filter(|it| it.is_finite()));
            values.sort_unstable_by(f64::total_cmp);
            let (least, greatest, count) = (*values.first()?, *values.last()?, values.len());
            Some((
                *x,
                [least, values.iter().sum::<f64>() / count as f64, greatest],
            ))
        })
    }
}

/// A coordinate, rounded to keep files small.
pub fn tenths(coordinate: f64) -> f64 {
    (10.0 * coordinate).round() / 10.0
}

fn polyline(points: impl Iterator<Item = (f64, f64)>) -> Html {
    html! { @for (place, (x, y)) in points.enumerate() { (if place == 0 { 'M' } else { 'L' }) (x) " " (y) } }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn panel(text: &'static str, average: Average) -> Panel {
        let points = vec![
            (1.0, vec![0.0, 0.4]),
            (10.0, vec![0.9, f64::NAN, 0.1, 0.2]),
            (100.0, vec![f64::INFINITY]),
        ];
        let key = Key::new(text, 0);
        Panel {
            title: text.into(),
            x_unit: text,
            log_x: true,
            scale: Scale::Log(text),
            average,
            curves: vec![Curve { key, points }],
            levels: vec![(text.into(), 0.08)],
            ..Panel::default()
        }
    }

    #[test]
    fn a_card_ends_with_the_last_average_of_finite_values() {
        for (average, last, markers) in [(Average::Mean, 0.4, 2), (Average::Band, 0.4, 1)] {
            let card = panel("error", average).card().into_string();
            let (plot, legend) = card.split_once("</svg>").unwrap();
            assert!(legend.contains(&format!("error <b>{last}</b>")), "{legend}");
            assert_eq!(plot.matches(MARKERS[0]).count(), markers);
            assert!(plot.contains(">error 0.08</text>"));
            assert!(!card.contains("NaN") && !card.contains("inf"));
        }
    }

    #[test]
    fn a_curve_goes_on_at_zero() {
        let mut panel = panel("error", Average::Band);
        panel.curves[0].points = vec![(1.0, vec![0.5]), (2.0, vec![0.0]), (3.0, vec![0.0])];
        let card = panel.card().into_string();
        let line = card
            .split("d=\"")
            .find(|path| path.contains("stroke-width=\"1.7\""));
        assert_eq!(line.map(|it| it.matches('L').count()), Some(2), "{card}");
    }

    #[test]
    fn names_stay_text() {
        let text = "\"><script>";
        let mut panel = panel(text, Average::Mean);
        panel.x_names = vec![text.into()];
        for (drawn, count) in [(panel.card(), 9), (svg(&[panel], 1, text), 10)] {
            let drawn = drawn.into_string();
            assert!(!drawn.contains("<script"), "{drawn}");
            assert_eq!(drawn.matches("&quot;&gt;&lt;script&gt;").count(), count);
        }
    }
}

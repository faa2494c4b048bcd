//! Panels of curves with one legend, as an SVG that needs no style sheet.

use hamlet_learning_lab::{
    graph::picture::escape,
    report::{Axis, label},
};
use std::collections::BTreeMap;

/// The width and height of a panel.
const PANEL: (f64, f64) = (380.0, 290.0);
/// Left, top, right and bottom of the plot within it.
const PLOT: [f64; 4] = [64.0, 32.0, 366.0, 244.0];
const LEGEND_HEIGHT: f64 = 56.0;
/// Each curve's colour (Okabe and Ito), and the outline of its marker.
pub const STYLES: [(&str, &str); 7] = [
    ("#000000", "m-4 0a4 4 0 1 0 8 0a4 4 0 1 0-8 0"),
    ("#e69f00", "m-3.5-3.5h7v7h-7z"),
    ("#cc79a7", "m0-5l5 5-5 5-5-5z"),
    ("#0072b2", "m0-5l4.5 8h-9z"),
    ("#009e73", "m0 5l4.5-8h-9z"),
    ("#d55e00", "m5 0l-8 4.5v-9z"),
    ("#56b4e9", "m-5 0l8 4.5v-9z"),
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
}

#[derive(Default)]
pub struct Panel {
    pub title: String,
    pub x_unit: &'static str,
    pub x_ticks: Vec<f64>,
    /// A name for each tick, if they stand for categories. No line joins those.
    pub x_names: Vec<String>,
    pub log_x: bool,
    pub scale: Scale,
    pub curves: Vec<Curve>,
    pub marks: Vec<Marks>,
}

/// Its title in the legend, and its place among all, which decides its style.
pub type Key = (&'static str, usize);

/// Moments of one kind, as vertical lines.
#[derive(Clone)]
pub struct Marks {
    pub key: Key,
    pub xs: Vec<f64>,
    /// Whether they are so many that each is only a tick on the axis.
    pub are_ticks: bool,
}

pub struct Curve {
    pub key: Key,
    /// For each x the values of all seeds: their mean is drawn, and their range.
    pub points: Vec<(f64, Vec<f64>)>,
}

/// The panels in rows of `columns`, above a legend and a caption.
pub fn svg(panels: &[Panel], columns: usize, caption: &str) -> String {
    let width = PANEL.0 * columns as f64;
    let bottom = PANEL.1 * panels.len().div_ceil(columns) as f64;
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {width} {}\" role=\"img\" aria-label=\"{}\" \
         font-family=\"system-ui, sans-serif\" font-size=\"12\" fill=\"#333\" text-anchor=\"middle\">\n\
         <rect width=\"100%\" height=\"100%\" rx=\"6\" fill=\"#fff\"/>\n",
        bottom + LEGEND_HEIGHT,
        escape(caption)
    );
    for (at, panel) in panels.iter().enumerate() {
        let (left, top) = (
            PANEL.0 * (at % columns) as f64,
            PANEL.1 * (at / columns) as f64,
        );
        svg += &format!(
            "<g transform=\"translate({left} {top})\">\n{}</g>\n",
            panel.body()
        );
    }
    let curves = panels.iter().flat_map(|panel| &panel.curves);
    let curves = curves.map(|curve| (curve.key, STYLES[curve.key.1 % STYLES.len()].1));
    let marks = panels.iter().flat_map(|panel| &panel.marks);
    let marks = marks
        .filter(|it| !it.xs.is_empty())
        .map(|it| (it.key, "m-1-6h2v12h-2z"));
    let keys = curves
        .chain(marks)
        .map(|((title, place), marker)| (place, (title, marker)));
    let keys: BTreeMap<usize, (&str, &str)> = keys.collect();
    let room = |title: &str| 36.0 + 6.5 * title.len() as f64;
    let mut left = (width - keys.values().map(|(title, _)| room(title)).sum::<f64>()) / 2.0 + 15.0;
    for (place, (title, marker)) in keys {
        let (x, y) = (left, bottom + 14.0);
        left += room(title);
        let (colour, _) = STYLES[place % STYLES.len()];
        svg += &format!(
            "<path d=\"M{x} {y}{marker}\" fill=\"{colour}\"/><text x=\"{}\" y=\"{}\" text-anchor=\"start\">{}</text>\n",
            x + 10.0,
            y + 4.0,
            escape(title)
        );
    }
    let (x, y) = (width / 2.0, bottom + 42.0);
    svg + &format!(
        "<text x=\"{x}\" y=\"{y}\" fill=\"#666\">{}</text>\n</svg>\n",
        escape(caption)
    )
}

impl Panel {
    /// A value as it is drawn.
    fn shown(&self, value: f64) -> f64 {
        match self.scale {
            Scale::Loss if value >= 1.0 => NO_LOSS,
            Scale::Loss => (100.0 * (1.0 - value)).max(LEAST_LOSS),
            Scale::Linear(_) => value,
        }
    }

    fn body(&self) -> String {
        let x = Axis::over(self.x_ticks.iter().copied(), self.log_x);
        let points = self.curves.iter().flat_map(|curve| &curve.points);
        let values = points.flat_map(|(_, values)| values.iter().copied());
        let (y, unit) = match self.scale {
            Scale::Loss => (
                Axis::over([NO_LOSS, 100.0].into_iter(), true).with_room(),
                "segments missed (%)",
            ),
            Scale::Linear(unit) => (
                Axis::over(values.chain([0.0, 1.0]), false).with_room(),
                unit,
            ),
        };
        let [left, top, right, bottom] = PLOT;
        let to_x = |value| left + 14.0 + x.place(value).unwrap_or(0.0) * (right - left - 28.0);
        let to_y = |value| y.place(value).map(|at| bottom - at * (bottom - top));
        let (centre, middle) = (left.midpoint(right), top.midpoint(bottom));
        let mut svg = format!(
            "<text x=\"{centre}\" y=\"22\" font-size=\"14\" font-weight=\"600\">{}</text>\n<text x=\"{centre}\" y=\"{}\">{}</text>\n\
             <text transform=\"translate(20 {middle}) rotate(-90)\">{unit}</text>\n\
             <path d=\"M{left} {top}V{bottom}H{right}\" fill=\"none\" stroke=\"#888\"/>\n",
            escape(&self.title),
            bottom + 35.0,
            self.x_unit,
        );
        for tick in y.ticks() {
            let at = to_y(tick).unwrap_or(bottom);
            let is_none = self.scale == Scale::Loss && tick < LEAST_LOSS;
            let text = if is_none {
                "none".to_owned()
            } else {
                label(tick)
            };
            svg += &format!(
                "<path d=\"M{left} {at:.1}H{right}\" stroke=\"#e4e4e4\"/><text x=\"{}\" y=\"{:.1}\" text-anchor=\"end\">{text}</text>\n",
                left - 6.0,
                at + 4.0
            );
        }
        for (place, &tick) in self.x_ticks.iter().enumerate() {
            let at = to_x(tick);
            svg += &format!(
                "<path d=\"M{at:.1} {bottom}v4\" stroke=\"#888\"/><text x=\"{at:.1}\" y=\"{}\">{}</text>\n",
                bottom + 17.0,
                self.x_names
                    .get(place)
                    .map_or(label(tick), |name| escape(name))
            );
        }
        for marks in &self.marks {
            let (colour, _) = STYLES[marks.key.1 % STYLES.len()];
            let (end, opacity) = if marks.are_ticks {
                (bottom - 12.0, 0.8)
            } else {
                (top, 1.0)
            };
            let lines: String = (marks.xs.iter())
                .map(|x| format!("M{:.1} {bottom}V{end}", to_x(*x)))
                .collect();
            svg += &format!(
                "<path d=\"{lines}\" stroke=\"{colour}\" stroke-width=\"1.5\" opacity=\"{opacity}\"/>\n"
            );
        }
        // The first curve is drawn last. Curves are set a little apart, so that equal values hide nobody.
        for (at, curve) in self.curves.iter().enumerate().rev() {
            let apart = 3.0 * (at as f64 - (self.curves.len() - 1) as f64 / 2.0);
            let is_joined = self.x_names.is_empty();
            let apart = if is_joined { apart } else { 4.0 * apart };
            svg += &curve.svg(
                &|x| to_x(x) + apart,
                &|value| to_y(self.shown(value)),
                is_joined,
            );
        }
        svg
    }
}

impl Curve {
    fn svg(
        &self,
        to_x: &dyn Fn(f64) -> f64,
        to_y: &dyn Fn(f64) -> Option<f64>,
        is_joined: bool,
    ) -> String {
        let (colour, marker) = STYLES[self.key.1 % STYLES.len()];
        let (mut line, mut ranges, mut markers) = (String::new(), String::new(), String::new());
        for (x, values) in self.points.iter().filter(|(_, values)| !values.is_empty()) {
            let Some(y) = to_y(values.iter().sum::<f64>() / values.len() as f64) else {
                continue;
            };
            let x = to_x(*x);
            line += &format!(
                "{}{x:.1} {y:.1}",
                if line.is_empty() || !is_joined {
                    'M'
                } else {
                    'L'
                }
            );
            markers += &format!("M{x:.1} {y:.1}{marker}");
            let heights = values.iter().filter_map(|&value| to_y(value));
            let (top, bottom) =
                heights.fold((y, y), |(top, bottom), y| (top.min(y), bottom.max(y)));
            ranges += &format!("M{x:.1} {top:.1}V{bottom:.1}");
        }
        format!(
            "<g fill=\"none\" stroke=\"{colour}\"><title>{}</title><path d=\"{line}\" stroke-width=\"1.7\"/><path d=\"{ranges}\"/>\
             <path d=\"{markers}\" fill=\"{colour}\" stroke=\"none\"/></g>\n",
            escape(self.key.0)
        )
    }
}

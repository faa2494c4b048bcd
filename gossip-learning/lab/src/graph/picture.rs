//! A graph as SVG.

use super::colour;
use hamlet_gossip_learning::graph::{Graph, TriangleSupport};
use maud::{Html, html};

const STYLE: Html = Html::from_already_escaped_const(include_str!("picture.css"));

/// The side of the drawing in its own units.
pub const SIDE: f32 = 1000.0;
/// About the width of a letter in a peer's name.
const LETTER: f32 = 8.5;

/// The links of a graph in two kinds.
pub struct Links {
    plain: Vec<(u32, u32)>,
    marked: Vec<(u32, u32)>,
}

impl Links {
    /// Marks links between communities.
    pub fn between(graph: &Graph) -> Links {
        let community = |peer: u32| graph.communities()[peer as usize];
        Links::split(graph, |a, b| community(a) != community(b))
    }

    /// Marks links that close no triangle.
    pub fn unsupported(graph: &Graph, support: &TriangleSupport) -> Links {
        Links::split(graph, |a, b| {
            let place = graph.neighbours(a).binary_search(&b);
            place.is_ok_and(|place| support.at(graph, a)[place] == 0)
        })
    }

    fn split(graph: &Graph, mark: impl Fn(u32, u32) -> bool) -> Links {
        let (marked, plain) = graph.edges().partition(|(a, b)| mark(*a, *b));
        Links { plain, marked }
    }
}

/// A graph to draw.
pub struct Picture<'a> {
    /// The graph.
    pub graph: &'a Graph,
    /// A place in the unit square for each peer.
    pub positions: &'a [[f32; 2]],
    /// The colour of each peer.
    pub colours: &'a [String],
    /// Its links.
    pub links: &'a Links,
}

impl Picture<'_> {
    /// A whole SVG file with title and legend; `marked` says what the marked links are, `names` what peers are called.
    pub fn svg(&self, title: &str, marked: &str, names: &[String]) -> String {
        let (margin, head, foot) = (40.0, 96.0, 84.0);
        let (width, height) = (SIDE + 2.0 * margin, SIDE + head + foot);
        let communities = self.graph.community_names();
        let (mut next, y) = (margin, head + SIDE + 48.0);
        let legend = (0u32..).zip(communities).take(12).map(|(community, name)| {
            let (x, name) = (next, shortened(name));
            next += 54.0 + 10.5 * name.chars().count() as f32;
            (x, colour::of_community(community, communities.len()), name)
        });
        hamlet_report::file(html! {
            svg xmlns="http://www.w3.org/2000/svg" viewBox={ "0 0 " (width) " " (height) } role="img" {
                title { (title) }
                style { (STYLE) }
                rect.paper width=(width) height=(height) {}
                text.title x=(margin) y="52" { (title) }
                text.note x=(margin) y="80" {
                    (self.graph.peers()) " peers, " (self.graph.links()) " links, of which " (self.links.marked.len()) " are " (marked)
                }
                g transform={ "translate(" (margin) " " (head) ")" } { (self.body()) (self.labels(names)) }
                @for (x, colour, name) in legend {
                    circle cx=(x + 8.0) cy=(y - 6.0) r="8" fill=(colour) {}
                    text.note x=(x + 24.0) y=(y) { (name) }
                }
            }
        })
    }

    /// The communities by these names in the middle of their peers, each over what is said of it, for a drawing
    /// whose colours mean something else; nothing for a graph without communities.
    pub fn names(&self, names: &[(String, String)]) -> Html {
        // The median is among the peers even where a few stand far off.
        let median = |community: u32, axis: usize| {
            let members = self.graph.communities().iter().zip(self.positions);
            let members = members.filter(|(of, _)| **of == community);
            let mut places: Vec<f32> = members.map(|(_, place)| place[axis]).collect();
            places.sort_unstable_by(f32::total_cmp);
            Some((places.get(places.len() / 2)? * SIDE).round())
        };
        html! {
            @if (2..=12).contains(&names.len()) {
                @for (community, (name, said)) in (0u32..).zip(names) {
                    @if let Some((x, y)) = median(community, 0).zip(median(community, 1)) {
                        text.community x=(x) y=(y) { (shortened(name)) tspan x=(x) dy="1.15em" { (said) } }
                    }
                }
            }
        }
    }

    /// The names of peers beside them, where they cover neither another name nor a peer; those with most neighbours
    /// come first. Pointing at a peer shows its name in any case.
    fn labels(&self, names: &[String]) -> Html {
        let radius = self.radius();
        let mut order: Vec<u32> = (0..names.len() as u32).collect();
        order.sort_by_key(|peer| std::cmp::Reverse(self.graph.degree(*peer)));
        let peers = (0..self.graph.peers() as u32).map(|peer| {
            let (x, y) = self.at(peer);
            [x - radius, y - radius, x + radius, y + radius]
        });
        let mut taken: Vec<[f32; 4]> = peers.collect();
        let mut take = |own: [f32; 4]| {
            let apart = |other: &[f32; 4]| {
                own[2] < other[0] || other[2] < own[0] || own[3] < other[1] || other[3] < own[1]
            };
            let is_free = own[2] <= SIDE && taken.iter().all(apart);
            taken.extend(is_free.then_some(own));
            is_free
        };
        html! {
            @for peer in order {
                @let (x, y) = self.at(peer);
                @let name = &names[peer as usize];
                @let left = tenths(x + radius + 3.0);
                circle cx=(x) cy=(y) r=(radius) opacity="0" { title { (peer) ": " (name) } }
                @if take([left, y - 8.0, left + LETTER * name.chars().count() as f32, y + 8.0]) {
                    text.name x=(left) y=(y) dy="5" { (name) }
                }
            }
        }
    }

    /// A cross on each of these peers.
    pub(crate) fn crosses(&self, peers: &[u32]) -> Html {
        let arm = 0.9 * self.radius();
        let cross = |peer: &u32| {
            let (x, y) = self.at(*peer);
            let (left, top, side) = (x - arm, y - arm, 2.0 * arm);
            format!("M{left:.1} {top:.1}l{side:.1} {side:.1}m0 -{side:.1}l-{side:.1} {side:.1}")
        };
        html! { path.byzantine stroke-width=(tenths(arm / 2.2)) d={ @for peer in peers { (cross(peer)) } } {} }
    }

    fn radius(&self) -> f32 {
        tenths(260.0 / (self.graph.peers().max(1) as f32).sqrt()).clamp(2.6, 13.0)
    }

    /// Where a peer is in the drawing.
    fn at(&self, peer: u32) -> (f32, f32) {
        let radius = self.radius();
        let [x, y] = self.positions[peer as usize].map(|at| radius + at * (SIDE - 2.0 * radius));
        (tenths(x), tenths(y))
    }

    /// The drawing alone, [`SIDE`] wide and high, for use inside another SVG with the same styles.
    pub fn body(&self) -> Html {
        let radius = self.radius();
        let decimals = if self.graph.peers() > 1000 { 0 } else { 1 };
        let line = |(a, b): &(u32, u32)| {
            let ((x1, y1), (x2, y2)) = (self.at(*a), self.at(*b));
            format!("M{x1:.decimals$} {y1:.decimals$}L{x2:.decimals$} {y2:.decimals$}")
        };
        // Thousands of marked links would hide the peers.
        let opacity = (9.0 / (self.links.marked.len() as f32 + 1.0).sqrt()).clamp(0.07, 1.0);
        html! {
            g stroke-width=(tenths(radius / 5.0).clamp(0.5, 1.6)) {
                path.link d={ @for link in &self.links.plain { (line(link)) } } {}
                path.marked opacity=(opacity) d={ @for link in &self.links.marked { (line(link)) } } {}
            }
            g.peer stroke-width=(tenths(radius / 9.0)) {
                @for (peer, colour) in (0u32..).zip(self.colours) {
                    @let (x, y) = self.at(peer);
                    circle cx=(x) cy=(y) r=(radius) fill=(colour) {}
                }
            }
        }
    }
}

/// As much of a community's name as has room.
fn shortened(name: &str) -> String {
    name.chars().take(18).collect()
}

/// A length, rounded to keep files small.
fn tenths(length: f32) -> f32 {
    (10.0 * length).round() / 10.0
}

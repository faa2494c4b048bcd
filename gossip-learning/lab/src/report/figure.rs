//! Graphs side by side, peers coloured by their models.

use super::tint;
use crate::graph::{
    layout,
    picture::{Links, Picture, SIDE},
};
use hamlet_gossip_learning::graph::{Graph, TriangleSupport};
use hamlet_report::card;
use maud::{Html, html};

const CAPTION: &str = "Each dot is a peer in the colour of its final local model. Below the name of a community is the mean error \
    of its peers on its own test rows. The hue says in which direction a peer’s model lies from the mean of all, the saturation \
    how far: equal colours are equal models, grey is everybody’s mean. Red links close no triangle.";

/// One graph with the models of its peers.
pub struct Network<'a> {
    /// The title.
    pub title: String,
    /// The result in a few words.
    pub note: String,
    /// The graph.
    pub graph: &'a Graph,
    /// The names of its communities, each with what its peers came to.
    pub communities: Vec<(String, String)>,
    /// The parameters of each peer's model, one peer after another, equally many for each.
    pub models: Vec<f32>,
    /// Its Byzantine peers.
    pub adversaries: Vec<u32>,
}

/// The networks as a card; nothing if there are none. They share one scale of colours, and places too where they have the same graph.
pub fn html(title: &str, networks: &[Network<'_>]) -> Html {
    let Some(first) = networks.first() else {
        return Html::default();
    };
    let models: Vec<&[f32]> = networks.iter().map(|it| &it.models[..]).collect();
    let colours = tint::of_models(&models, first.models.len() / first.graph.peers().max(1));
    let mut colours = colours.iter();
    let body = html! {
        div.panels {
            @for alike in networks.chunk_by(|one, other| one.graph == other.graph) {
                @let graph = alike[0].graph;
                @let positions = &layout::positions(graph);
                @let links = &Links::unsupported(graph, &TriangleSupport::of(graph));
                @for (network, colours) in alike.iter().zip(&mut colours) {
                    @let picture = Picture { graph, positions, colours, links };
                    div {
                        h3 { (network.title) " " span { (network.note) } }
                        svg viewBox={ "0 0 " (SIDE) " " (SIDE) } role="img" aria-label=(network.title) {
                            (picture.body())
                            (picture.crosses(&network.adversaries))
                            (picture.names(&network.communities))
                        }
                    }
                }
            }
        }
        p.caption {
            (CAPTION)
            @if networks.iter().any(|it| !it.adversaries.is_empty()) { " Crosses mark Byzantine peers." }
        }
    };
    card(title, body)
}

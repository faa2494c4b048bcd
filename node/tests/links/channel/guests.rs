//! Anybody may join a channel's network, but only the streamer decides who serves its page.

use crate::{
    links::ask,
    support::{
        live::Live,
        town::{self, wait},
    },
};
use serde_json::{Value, json};

/// The other sites that the channel's page is told to contact.
fn other_sites(live: &Live) -> Value {
    let get = |path: &str| {
        let answer = ask(live.at(), "GET", path).1;
        serde_json::from_str::<Value>(&answer[answer.find('{').unwrap()..]).unwrap()
    };
    let ticket = get("/channel.json")["fragment"].take();
    get(&format!("/live.json?ticket={}", ticket.as_str().unwrap()))["other_nodes"].take()
}

#[test]
fn viewers_are_sent_only_to_nodes_that_the_streamer_chose() {
    let mut live = Live::new(&["--clip"]);
    let [(friend, friend_key), (_guest, guest_key)] = ["friend", "guest"].map(|name| {
        let site = format!("http://{name}.invalid");
        let (node, _) = live.join(name, &["--viewers", "50", "--site", &site]);
        let status = town::ask(live.at_viewer(name, &["status"])).unwrap();
        (node, status["peer"].as_str().unwrap().to_owned())
    });
    let both = format!("{friend_key},{guest_key}");
    let nodes_of_a_link = |live: &Live| {
        wait("both offers", || {
            live.town.ask(0, &["link", "--with", &both])
        });
        live.ask(&["link"])["nodes"].as_array().unwrap().len()
    };
    assert_eq!((nodes_of_a_link(&live), other_sites(&live)), (1, json!([])));

    live.start(&["--clip", "--with", &friend_key]);
    assert_eq!(nodes_of_a_link(&live), 2);
    assert_eq!(other_sites(&live), json!(["http://friend.invalid"]));

    friend.stop();
    wait("the channel to go on alone", || {
        (other_sites(&live) == json!([])).then_some(())
    });
}

//! The streamer's page and the chat, at two nodes.

use super::MARKUP;
use crate::{
    links::ask,
    support::{
        live::Live,
        town::{self, free_ports, wait},
        viewer::{PLAYS, SMALL, Viewer},
    },
};

/// Stands in for a node that repeats each message as the streamer's, with the last signature that it has seen.
const IMITATES: &str = "{
    let signed = 'AAAA';
    const parse = JSON.parse;
    JSON.parse = text => {
        const value = parse(text);
        value?.added?.push(...value.added.map(it => ({ ...it, id: it.id + 1, text: 'forged', signed: signed = it.signed ?? signed })));
        return value;
    };
    window.WebSocket = class extends WebSocket {
        constructor(...words) { super(...words); if (this.url.includes('chat.ws')) window.chatSocket = this; }
    };
}";

/// Fills fields in, and submits their form.
pub async fn submit(page: &mut Viewer, fields: &[(&str, &str)]) {
    let fields = serde_json::json!(fields);
    let form = format!("document.getElementById({fields}[0][0]).form");
    page.until(&format!("{form}.checkVisibility() && !{form}.ariaBusy && {fields}.map(([id, text]) => document.getElementById(id).value = text) && !{form}.requestSubmit()")).await;
}

pub async fn press(page: &mut Viewer, label: &str) {
    page.until(&format!(
        "!document.querySelector('[aria-label=\"{label}\"]').click()"
    ))
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium"]
async fn a_viewer_at_a_friends_node_chats_and_replays_and_the_streamer_moderates() {
    let mut live = Live::new(&[]);
    let at = format!("127.0.0.1:{}", free_ports(1));
    let _friend = live.town.start(
        "friend",
        live.at_viewer(
            "friend",
            &[
                "node",
                "--join",
                live.address("join"),
                "--viewers",
                "60000",
                "--upload-limit",
                "50Gbit",
                "--http",
                &at,
            ],
        ),
    );
    let key = wait("the friend", || {
        town::ask(live.at_viewer("friend", &["status"]))
    })["peer"]
        .take();
    live.start(&[
        "--clip",
        "--chat",
        "--keep-shows",
        "1",
        "--viewers",
        "2",
        "--with",
        key.as_str().unwrap(),
    ]);
    for text in ["the chat is on", "recording is on"] {
        live.process.as_ref().unwrap().logs(text);
    }
    wait("its report", || {
        ask(live.at(), "GET", "/channel.json")
            .1
            .contains("\"first_node\":\"http")
            .then_some(())
    });
    for (method, path) in [
        ("GET", "/admin.json"),
        ("POST", "/admin.json"),
        ("PUT", "/picture"),
    ] {
        assert_eq!(ask(live.at(), method, path).0, 403);
    }

    let mut admin = Viewer::open(&live.address("studio").replace("/studio", "/admin/"), "").await;
    admin.says("trouble", "lacks the right key").await;
    admin.page = admin.browser.open(live.address("admin"), "").await.unwrap();
    submit(&mut admin, &[("name", "Owl"), ("description", MARKUP)]).await;
    admin.says("profile-form", "Saved").await;
    let page = ask(live.at(), "GET", "/").1;
    assert!(
        page.contains("<title>Live · Owl</title>")
            && page.contains("\"&lt;img src=x onerror=alert(1)&gt; &amp; &quot;"),
        "{page}"
    );

    // A player leaves a node that has no video for it within seconds.
    let entry = ask(live.at(), "GET", "/channel.json").1;
    let (_, fragment) = entry.split_once("\"fragment\":\"").unwrap();
    let (ticket, _) = fragment.split_once('.').unwrap();
    let about = format!("/live.json?ticket={ticket}");
    wait("video at the friend's node", || {
        let answer = ask(&at, "GET", &about).1;
        answer.contains("\"state\":\"playing\"").then_some(())
    });
    let mut viewer = Viewer::open(live.address("watch"), &format!("{IMITATES}{SMALL}")).await;
    viewer
        .until(&format!(
            "{PLAYS} && player.state().nodes[0].endsWith('{at}')"
        ))
        .await;
    // The chat stays at the page's own node if the player has begun there.
    let is_at_friend = format!("chatSocket.url.includes('{at}') || chatSocket.close()");
    viewer
        .until(&format!("chatSocket.readyState === 1 && ({is_at_friend})"))
        .await;
    viewer.says("description", MARKUP).await;
    viewer.says("mark", "see your IP address").await;
    submit(&mut admin, &[("say", "Welcome")]).await;
    viewer.says("messages", "Streamer Owl: Welcome").await;
    submit(&mut viewer, &[("chat-name", "Ann"), ("chat-text", MARKUP)]).await;
    viewer.says("messages", MARKUP).await;
    assert_eq!(
        viewer.until("messages.textContent").await,
        format!("Streamer Owl: WelcomeAnn: {MARKUP}")
    );
    admin.says("figures", "of 1 tabs").await;

    press(&mut admin, "Ban: Ann").await;
    viewer.until("messages.children.length === 1").await;
    submit(&mut viewer, &[("chat-name", "Bob"), ("chat-text", "again")]).await;
    viewer.says("chat-form", "You are banned").await;
    admin.choose("slow", "5").await;
    viewer.says("chat-state", "Slow mode").await;

    viewer.until("player.state().replay ? player.state().state === 'playing' : shows.querySelector('button').click()").await;
    press(&mut admin, "Hide show 1").await;
    admin.says("stored", "hidden").await;
    assert!(
        ask(live.at(), "GET", "/about.json")
            .1
            .contains("\"shows\":[]")
    );
    admin.page = admin
        .browser
        .open(&format!("{}chat", live.address("watch")), "")
        .await
        .unwrap();
    admin.says("messages", "Welcome").await;
}

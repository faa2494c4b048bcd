//! Firefox beside Chromium.

use super::show::{Show, from_peers, playing};
use crate::support::{
    benchmark::target,
    tools::tool,
    town::{free_ports, wait},
    viewer::{PLAYS, SMALL},
    wall_clock::{now, since},
};
use serde_json::{Value, json};
use std::{
    fs,
    io::{BufRead, BufReader, Read, Write},
    net::TcpStream,
    process::Command,
    time::Duration,
};

/// A connection in Firefox's protocol Marionette: JSON after its length and a colon.
struct Marionette(BufReader<TcpStream>);

impl Marionette {
    fn connect(port: u16) -> Marionette {
        let stream = wait("Firefox", || TcpStream::connect(("127.0.0.1", port)).ok());
        let mut marionette = Marionette(BufReader::new(stream));
        marionette.read();
        marionette.call("WebDriver:NewSession", json!({}));
        marionette
    }

    fn read(&mut self) -> Value {
        let mut length = Vec::new();
        self.0.read_until(b':', &mut length).unwrap();
        length.pop();
        let length = String::from_utf8(length).unwrap().parse().unwrap();
        serde_json::from_reader((&mut self.0).take(length)).unwrap()
    }

    fn call(&mut self, command: &str, parameters: Value) -> Value {
        let request = json!([0, 0, command, parameters]).to_string();
        write!(self.0.get_mut(), "{}:{request}", request.len()).unwrap();
        self.read()[3]["value"].take()
    }

    fn evaluate(&mut self, expression: &str) -> Value {
        let script = json!({ "script": format!("return {expression}"), "args": [] });
        self.call("WebDriver:ExecuteScript", script)
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes a minute"]
async fn firefox_and_chromium_feed_each_other() {
    let firefox = tool("firefox-esr");
    let show = Show::new();
    let (link, profile, port) = (show.link(&[]), show.town.path("firefox"), free_ports(1));
    fs::create_dir(&profile).unwrap();
    let preferences = format!("user_pref('marionette.port', {port});");
    fs::write(profile.join("user.js"), preferences).unwrap();
    let mut command = Command::new(firefox);
    command.args(["--headless", "--marionette", "--profile"]);
    // With this variable it connects to nothing outside this machine.
    command
        .arg(&profile)
        .env("MOZ_DISABLE_NONLOCAL_CONNECTIONS", "1");
    let _firefox = show.town.start("firefox", command);
    let mut firefox = Marionette::connect(port);
    firefox.call("WebDriver:Navigate", json!({ "url": link }));
    wait("video in Firefox", || {
        (firefox.evaluate(PLAYS) == true).then_some(())
    });
    let mut chromium = playing(&link, SMALL).await;

    // The node may let one of two tabs relay everything, so each takes its turn.
    for (relay, modes) in [
        ("Firefox", ["relay", "receive"]),
        ("Chromium", ["receive", "relay"]),
    ] {
        firefox.evaluate(&format!(
            "Object.assign(document.getElementById('mode'), {{ value: '{}' }}).dispatchEvent(new Event('change'))",
            modes[0]
        ));
        chromium.choose("mode", modes[1]).await;
        let pairs = if relay == "Firefox" {
            "relays"
        } else {
            "receivers"
        };
        chromium
            .until(&format!("player.state().sharing.{pairs} >= 6"))
            .await;

        let begun = now();
        let before = [chromium.state().await, firefox.evaluate("player.state()")];
        tokio::time::sleep(Duration::from_secs(20)).await;
        let after = [chromium.state().await, firefox.evaluate("player.state()")];
        let frames = [0, 1].map(|it| {
            let (before, after) = (&before[it], &after[it]);
            assert!(after["verified"] == true && after["errors"] == 0, "{after}");
            after["frames"].as_u64().unwrap() - before["frames"].as_u64().unwrap()
        });
        let receiver = usize::from(relay == "Chromium");
        let share = from_peers(&before[receiver..=receiver], &after[receiver..=receiver]);
        let says = format!(
            "{frames:?} frames (over 270 each), and {share:.2} from {relay} (at least 0.6)"
        );
        let least = frames[0].min(frames[1]);
        assert!(least > 0 && share > 0.0, "{says}");
        target(&since(begun), least > 270 && share >= 0.6, says);
    }
}

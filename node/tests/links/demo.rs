//! The demonstration's page in a browser.

use crate::support::{
    town::{Town, wait},
    viewer::Viewer,
};
use std::{fs, time::Duration};
use tokio::time::{Instant, sleep};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is run by `.ci/long slow`"]
async fn a_silenced_peer_is_starved_and_evicted_while_the_others_play() {
    let town = Town::found(1, &[]);
    let (mut command, printed) = (town.hamlet(&["demo"]), town.path("printed"));
    command.stdout(fs::File::create(&printed).unwrap());
    let _demo = town.start_as_it_is("demo", command);
    let page = wait("the page's address", || {
        let printed = fs::read_to_string(&printed).ok()?;
        let mut lines = printed.split_inclusive('\n');
        let line = lines.find(|it| it.contains("#token=") && it.ends_with('\n'))?;
        Some(line.split_whitespace().nth(1)?.to_owned())
    });
    let mut viewer = Viewer::open(&page, "").await;
    viewer.says("verdict", "All 23 honest peers").await;
    viewer
        .until("!document.querySelector('[data-act=silence]').click()")
        .await;
    viewer.says("stand-in", "stop serving it").await;
    // That takes two terms, which is longer than one wait.
    let is_evicted = "[document.getElementById('stand-in').textContent.includes('been evicted')]";
    let gives_up = Instant::now() + Duration::from_secs(400);
    while viewer.until(is_evicted).await[0] == false {
        assert!(Instant::now() < gives_up, "it is not evicted");
        sleep(Duration::from_secs(1)).await;
    }
    viewer.says("verdict", "1 of them evicted").await;
    viewer.says("verdict", "All 22 honest peers").await;
    let time = "document.querySelector('video').currentTime";
    let before = viewer.until(time).await;
    viewer.until(&format!("{time} > {before} + 2")).await;
}

//! Somebody with a Chromium.

use super::{
    hosts::Host,
    tools::{tool, write_script},
};
use hamlet_cli::bench::browser::{Browser, Page};
use serde_json::Value;
use std::{
    path::Path,
    process::Command,
    time::{Duration, Instant},
};
use tokio::time::sleep;

/// How long the page may take.
pub const TIMEOUT: Duration = Duration::from_secs(60);
/// Keeps the video small, since it is drawn without a GPU.
pub const SMALL: &str = "addEventListener('load', () => Object.assign(video.style, { width: '160px', height: '90px' }))";
pub const PLAYS: &str = "player.state().state === 'playing' && player.state().frames > 10";

/// A browser with one tab, so that this is visible.
pub struct Viewer {
    pub browser: Browser,
    pub page: Page,
}

impl Viewer {
    pub async fn open(link: &str, early: &str) -> Viewer {
        Viewer::start(&tool("chromium"), link, early).await
    }

    async fn start(chromium: &Path, link: &str, early: &str) -> Viewer {
        let mut browser = Browser::start(chromium).await.unwrap();
        let page = browser.open(link, early).await.unwrap();
        Viewer { browser, page }
    }

    /// The same on another host.
    pub async fn on(host: &Host, link: &str, early: &str) -> Viewer {
        Viewer::with(host, Command::new(tool("chromium")), link, early).await
    }

    /// The same with a browser that accepts any certificate.
    pub async fn trusting(host: &Host, link: &str, early: &str) -> Viewer {
        let mut chromium = Command::new(tool("chromium"));
        chromium.arg("--ignore-certificate-errors");
        Viewer::with(host, chromium, link, early).await
    }

    /// The same with one that trusts the root certificates in `.pki/nssdb` of this home folder.
    pub async fn with_roots(host: &Host, home: &Path, link: &str) -> Viewer {
        let mut chromium = Command::new(tool("env"));
        chromium.arg(format!("HOME={}", home.display()));
        chromium.arg(tool("chromium"));
        Viewer::with(host, chromium, link, SMALL).await
    }

    async fn with(host: &Host, chromium: Command, link: &str, early: &str) -> Viewer {
        let command = host.runs(chromium);
        let words = [command.get_program()]
            .into_iter()
            .chain(command.get_args());
        let words: Vec<String> = words.map(|word| format!("{word:?}")).collect();
        let folder = tempfile::tempdir().unwrap();
        let chromium = folder.path().join("chromium");
        write_script(&chromium, &format!("exec {} \"$@\"", words.join(" ")));
        Viewer::start(&chromium, link, early).await
    }

    /// Clicks the element with this id.
    pub async fn click(&mut self, id: &str) {
        let element = format!("document.getElementById('{id}')");
        self.until(&format!(
            "{element}.checkVisibility() && !{element}.disabled && !{element}.click()"
        ))
        .await;
    }

    /// Chooses this value in the menu with this id.
    pub async fn choose(&mut self, id: &str, value: &str) {
        let element = format!("document.getElementById('{id}')");
        self.until(&format!("({element}.value = '{value}', {element}.value === '{value}') && {element}.dispatchEvent(new Event('change'))")).await;
    }

    pub async fn until(&mut self, expression: &str) -> Value {
        until(&mut self.browser, &self.page, expression).await
    }

    pub async fn state(&mut self) -> Value {
        self.until("player.state()").await
    }

    pub async fn says(&mut self, id: &str, text: &str) {
        let says = format!("document.getElementById('{id}').textContent.includes({text:?})");
        self.until(&says).await;
    }
}

/// The value of an expression in a page, once it has one.
pub async fn until(browser: &mut Browser, page: &Page, expression: &str) -> Value {
    let begun = Instant::now();
    loop {
        match browser
            .evaluate(page, &format!("({expression}) || null"))
            .await
        {
            Ok(value) if !value.is_null() => return value,
            _ if begun.elapsed() < TIMEOUT => sleep(Duration::from_millis(100)).await,
            _ => panic!(
                "gave up waiting for {expression}: {:?}",
                browser
                    .evaluate(page, "[window.seen, player.state()]")
                    .await
            ),
        }
    }
}

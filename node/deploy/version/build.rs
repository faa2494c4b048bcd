//! Finds the commit, unless `HAMLET_COMMIT` names it.

// A build script may block.
#![allow(clippy::disallowed_methods)]

use std::{env, path::Path, process::Command};

fn main() {
    println!("cargo::rerun-if-env-changed=HAMLET_COMMIT");
    let commit = match (env::var("HAMLET_COMMIT"), env::var("PROFILE").as_deref()) {
        (Ok(named), _) if !named.is_empty() => named,
        (_, Ok("release")) => head().unwrap_or_else(|| "unknown".into()),
        // Otherwise each commit would have all tests built again.
        _ => "dev".into(),
    };
    println!("cargo::rustc-env=HAMLET_COMMIT={commit}");
}

fn head() -> Option<String> {
    // A vendored copy lies in somebody else's repository.
    rev_parse(&["--show-prefix"]).filter(|it| it == "node/deploy/version/")?;
    for file in ["HEAD", "logs/HEAD"] {
        if let Some(path) = rev_parse(&["--git-path", file]).filter(|it| Path::new(it).exists()) {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    rev_parse(&["--short=8", "HEAD"])
}

fn rev_parse(words: &[&str]) -> Option<String> {
    let output = Command::new("git")
        .arg("rev-parse")
        .args(words)
        .output()
        .ok()?;
    output
        .status
        .success()
        .then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

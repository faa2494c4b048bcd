//! Runs commands of this program as a reader of the documentation would, and keeps their results.

use crate::{interrupt, json};
use serde_json::Value;
use std::{
    collections::BTreeMap,
    env,
    error::Error,
    fs, io,
    path::PathBuf,
    process::{Command, Stdio},
    thread,
    time::Duration,
};

pub(super) struct Runs {
    kept_in: Option<PathBuf>,
    /// What each command has printed: JSON, or else text.
    pub results: BTreeMap<String, Value>,
}

impl Runs {
    pub fn open(kept_in: Option<PathBuf>) -> Result<Runs, String> {
        let read = |path: &PathBuf| {
            let results = fs::read(path).and_then(|it| Ok(serde_json::from_slice(&it)?));
            results.map_err(|error| format!("{}: {error}; name another file", path.display()))
        };
        let results = kept_in
            .as_ref()
            .filter(|it| it.exists())
            .map(read)
            .transpose()?;
        Ok(Runs {
            kept_in,
            results: results.unwrap_or_default(),
        })
    }

    /// `None` after Ctrl-C.
    pub fn result(&mut self, words: &[&str]) -> Result<Option<&Value>, Box<dyn Error>> {
        let command = words.join(" ");
        if !self.results.contains_key(&command)
            && let Some(text) = run(words)?
        {
            self.results.insert(
                command.clone(),
                serde_json::from_str(&text).unwrap_or(text.into()),
            );
            if let Some(path) = &self.kept_in {
                json::write(path, &self.results)?;
            }
        }
        Ok(self.results.get(&command))
    }
}

fn run(words: &[&str]) -> Result<Option<String>, Box<dyn Error>> {
    let mut child = Command::new(env::current_exe()?)
        .args(words)
        .stdout(Stdio::piped())
        .spawn()?;
    let output = child.stdout.take().ok_or("it has no output")?;
    let reader = thread::spawn(|| io::read_to_string(output));
    while !reader.is_finished() {
        if interrupt::asked() {
            child.kill()?;
        }
        thread::sleep(Duration::from_millis(50));
    }
    match child.wait()? {
        _ if interrupt::asked() => Ok(None),
        status if status.success() => Ok(reader.join().ok().transpose()?),
        status => Err(format!("that command has ended with {status}").into()),
    }
}

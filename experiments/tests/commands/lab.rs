//! `hamlet-lab` in a folder of its own.

use serde_json::Value;
use std::{
    fs,
    path::PathBuf,
    process::{Child, Command, Output, Stdio},
};
use tempfile::TempDir;

pub struct Lab(TempDir);

impl Lab {
    pub fn new() -> Lab {
        Lab(tempfile::tempdir().unwrap())
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.path(name), content).unwrap();
    }

    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    pub fn json(&self, name: &str) -> Value {
        serde_json::from_str(&self.read(name)).unwrap()
    }

    /// A command with these words; `~` stands for a space in one of them.
    pub fn command(&self, words: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hamlet-lab"));
        let words = words.split_whitespace().map(|word| word.replace('~', " "));
        command.args(words).current_dir(self.0.path());
        command
    }

    pub fn output(&self, words: &str) -> Output {
        self.command(words).output().unwrap()
    }

    /// Runs a command that has to succeed; returns its standard output and its standard error.
    pub fn run(&self, words: &str) -> (String, String) {
        let Output {
            status,
            stdout,
            stderr,
        } = self.output(words);
        let said = String::from_utf8(stderr).unwrap();
        assert!(status.success(), "{words}: {said}");
        (String::from_utf8(stdout).unwrap(), said)
    }

    /// Holds mistakes against what is said about them: each line has a command, `=>`, and parts of the answer between bars.
    pub fn refuses(&self, mistakes: &str) {
        for mistake in mistakes.lines().filter(|line| !line.trim().is_empty()) {
            let (words, parts) = mistake.split_once(" => ").unwrap();
            let output = self.output(words);
            let status = output.status.code();
            assert!(matches!(status, Some(1 | 2)), "{words}: {status:?}");
            let said = String::from_utf8(output.stderr).unwrap();
            for part in parts.split(" | ") {
                assert!(said.contains(part), "{words}: `{part}` is not in {said}");
            }
        }
    }
}

/// Presses Ctrl-C; what the command came to.
#[cfg(unix)]
pub fn interrupt(child: Child) -> Output {
    let pid = child.id().to_string();
    let kill = Command::new("kill").args(["-INT", &pid]).status();
    assert!(kill.unwrap().success());
    let ended = child.wait_with_output().unwrap();
    assert_eq!(ended.status.code(), Some(130));
    ended
}

/// Starts a command whose output is wanted.
pub fn spawn(mut command: Command) -> Child {
    let command = command.stdout(Stdio::piped()).stderr(Stdio::piped());
    command.spawn().unwrap()
}

//! The file of what was run already: one world a line, so that a grid goes on where it was stopped.

use crate::warning::warn;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    env,
    fs::{self, File, OpenOptions},
    io::{self, Read, Write},
    path::{Path, PathBuf},
};

/// The results of worlds, by everything that makes them: their scenario as text, with its one seed.
#[derive(Default)]
pub struct Kept {
    worlds: BTreeMap<String, Value>,
    file: Option<(PathBuf, File)>,
    /// The hash of this program, and of the one that ran each world.
    build: String,
    builds: BTreeMap<String, String>,
}

/// How every line begins. Only such a line is taken for a torn one.
const LINE_START: &str = r#"{"scenario":"#;

/// A line of the file.
#[derive(Serialize, Deserialize)]
struct Line {
    scenario: String,
    run: Value,
    #[serde(default)]
    build: String,
}

impl Kept {
    /// Reads the file at `path`, and makes it if there is none; without a path nothing is kept on disk.
    ///
    /// # Errors
    /// It cannot be read or written, or a line of it is damaged. The last may be: then the program was stopped
    /// while it wrote, and the line is written over.
    pub fn open(path: Option<&Path>) -> Result<Kept, String> {
        let Some(path) = path else {
            return Ok(Kept::default());
        };
        Kept::read(path)
            .map_err(|problem| format!("cannot keep results in {}: {problem}", path.display()))
    }

    fn read(path: &Path) -> io::Result<Kept> {
        let mut options = OpenOptions::new();
        let mut file = options.read(true).append(true).create(true).open(path)?;
        let mut text = String::new();
        file.read_to_string(&mut text)?;
        let mut whole = text.rfind('\n').map_or(0, |end| end + 1);
        let last = &text[whole..];
        if !last.starts_with(LINE_START) && !LINE_START.starts_with(last) {
            whole = text.len();
        }
        let program = blake3::hash(&fs::read(env::current_exe()?)?);
        let mut kept = Kept {
            build: program.to_hex()[..16].to_owned(),
            ..Kept::default()
        };
        for (number, line) in (1..).zip(text[..whole].lines()) {
            let Line { scenario, run, build } = serde_json::from_str(line).map_err(|problem| {
                let problem = format!(
                    "invalid result in line {number} ({problem}); name another file, or delete that line"
                );
                io::Error::new(io::ErrorKind::InvalidData, problem)
            })?;
            kept.builds.insert(scenario.clone(), build);
            kept.worlds.insert(scenario, run);
        }
        // Windows lets no handle shorten a file to which it appends.
        File::options()
            .write(true)
            .open(path)?
            .set_len(whole as u64)?;
        kept.file = Some((path.to_owned(), file));
        Ok(kept)
    }

    /// Makes sure that the results of these worlds will not mix this build's with another's. If another has run them all they are
    /// taken, with a warning.
    ///
    /// # Errors
    /// The file cannot be moved or made anew.
    pub fn of_one_build<'a>(
        self,
        scenarios: impl Iterator<Item = &'a str>,
    ) -> Result<Kept, String> {
        let builds: BTreeSet<_> = scenarios
            .map(|it| self.builds.get(it).unwrap_or(&self.build))
            .collect();
        if builds.len() > 1 {
            return self.set_aside();
        }
        if builds.iter().any(|it| **it != self.build) {
            warn(
                "these are the kept results of another build: give --keep another file to run this one",
            );
        }
        Ok(self)
    }

    /// Whether another build has kept a result for this scenario.
    pub fn is_of_another_build(&self, scenario: &str) -> bool {
        self.builds
            .get(scenario)
            .is_some_and(|it| *it != self.build)
    }

    /// Moves the results to a file of their own, says so, and begins without any.
    fn set_aside(self) -> Result<Kept, String> {
        let Some((path, _)) = self.file else {
            return Ok(Kept::default());
        };
        let aside = hamlet_outputs::set_aside(&path)?;
        let (from, to) = (path.display(), aside.display());
        eprintln!(
            "{from} had the results of another build; they are now in {to}, and all worlds run again"
        );
        Kept::open(Some(&path))
    }

    /// The result of a world, if it was run.
    pub fn get(&self, scenario: &str) -> Option<&Value> {
        self.worlds.get(scenario)
    }

    /// Adds the result of a world.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn add(&mut self, scenario: String, run: Value) -> Result<(), String> {
        let line = Line {
            scenario,
            run,
            build: self.build.clone(),
        };
        if let Some((path, file)) = &mut self.file {
            let text = serde_json::to_string(&line).map_err(|problem| problem.to_string())?;
            let written = file.write_all(format!("{text}\n").as_bytes());
            written.map_err(|problem| {
                format!("cannot keep results in {}: {problem}", path.display())
            })?;
        }
        self.worlds.insert(line.scenario, line.run);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn what_was_run_is_there_again_and_a_torn_line_is_not() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("kept.jsonl");
        let mut kept = Kept::open(Some(&path)).unwrap();
        kept.add("one".to_owned(), json!(1)).unwrap();
        kept.add("two".to_owned(), json!(2)).unwrap();
        drop(kept);
        let whole = fs::read_to_string(&path).unwrap();
        fs::write(&path, &whole[..whole.len() - 3]).unwrap();
        let mut kept = Kept::open(Some(&path)).unwrap();
        assert_eq!(kept.get("one"), Some(&json!(1)));
        assert_eq!(kept.get("two"), None);
        kept.add("two".to_owned(), json!(2)).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), whole);
    }

    #[test]
    fn figures_are_read_back_to_the_last_digit() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("kept.jsonl");
        let figures: Value = (1..1000).map(|number| 1.0 / f64::from(number)).collect();
        let mut kept = Kept::open(Some(&path)).unwrap();
        kept.add("one".to_owned(), figures.clone()).unwrap();
        assert_eq!(Kept::open(Some(&path)).unwrap().get("one"), Some(&figures));
    }

    #[test]
    fn another_kind_of_file_is_refused_and_stays_as_it_is() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("kept.jsonl");
        for text in ["nonsense\n", "notes\nlast line", "only line", "a\n{"] {
            fs::write(&path, text).unwrap();
            let problem = Kept::open(Some(&path)).err().unwrap();
            assert!(
                problem.contains("line 1") && problem.contains("kept.jsonl"),
                "{problem}"
            );
            assert_eq!(fs::read_to_string(&path).unwrap(), text);
        }
    }
}

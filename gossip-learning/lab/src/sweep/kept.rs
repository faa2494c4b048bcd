//! Files of a sweep that is under way: the lines of finished runs, and the state of the others.

use super::{Job, line::Line};
use crate::run::{options::Options, saved::Saved, set_aside, stage::Stage};
use serde::{Deserialize, Serialize};
use std::{
    error::Error,
    fs, io,
    path::{Path, PathBuf},
};

/// The folder beside the sweep's output, if that is a file.
pub struct Kept {
    folder: Option<PathBuf>,
    resume: bool,
}

/// A finished run.
#[derive(Serialize, Deserialize)]
struct Finished {
    /// Its options, as a TOML scenario.
    scenario: String,
    /// That of its rows, owners and links; earlier releases kept none.
    checksum: Option<u32>,
    line: Line,
}

impl Kept {
    /// Makes the folder. One that holds files is set aside, unless `resume` is set.
    ///
    /// # Errors
    /// When it cannot be made.
    pub fn beside(output: Option<&Path>, resume: bool) -> Result<Kept, Box<dyn Error>> {
        let folder = output
            .filter(|path| *path != Path::new("-"))
            .map(|path| path.with_added_extension("state"));
        if let Some(folder) = &folder {
            if !resume && fs::read_dir(folder).is_ok_and(|mut files| files.next().is_some()) {
                set_aside(folder)?;
            }
            fs::create_dir_all(folder).map_err(|e| cannot("make", folder, &e))?;
        } else if resume {
            return Err("--resume needs --json with the file of the sweep to continue".into());
        }
        Ok(Kept { folder, resume })
    }

    /// Whether runs go on from what is kept.
    pub fn resumes(&self) -> bool {
        self.resume
    }

    /// Whether anything is kept.
    pub fn anything(&self) -> bool {
        self.folder.is_some()
    }

    /// The line of a run that is finished already.
    ///
    /// # Errors
    /// When it is of a run with other options, or damaged.
    pub fn line(&self, job: Job, options: &Options) -> Result<Option<Line>, Box<dyn Error>> {
        let Some((path, kept)) = self.read(job)? else {
            return Ok(None);
        };
        if kept.scenario != toml::to_string(options)? {
            let place = path.display();
            return Err(format!(
                "{place} is from a sweep with other options: use the same, or leave out --resume; it had:\n{}",
                kept.scenario
            )
            .into());
        }
        Ok(Some(kept.line))
    }

    fn read(&self, job: Job) -> Result<Option<(PathBuf, Finished)>, Box<dyn Error>> {
        let path = self.finished(job);
        let Some(path) = path.filter(|path| self.resume && path.exists()) else {
            return Ok(None);
        };
        let text = fs::read_to_string(&path).map_err(|e| cannot("read", &path, &e))?;
        let kept = toml::from_str(&text).map_err(|problem| {
            let place = path.display();
            format!("{place} is damaged: {problem}: remove it to repeat this run")
        })?;
        Ok(Some((path, kept)))
    }

    /// Removes what the first release kept of a run with these options: other intercepts and steps were usual then, and
    /// one table is to have the same in all lines. Whether there was anything.
    ///
    /// # Errors
    /// When it is damaged or cannot be removed.
    pub fn forget_older(&self, job: Job, options: &Options) -> Result<bool, Box<dyn Error>> {
        let scenario = toml::to_string(options)?;
        if let Some((path, kept)) = self.read(job)?
            && kept.scenario == scenario
            && kept.line.error_unit.is_empty()
        {
            return remove(&path).map(|()| true);
        }
        let state = self.state(job);
        if let Some(path) = state.filter(|path| self.resume && path.exists()) {
            let saved = Saved::read(&path)?;
            if saved.scenario == scenario && saved.is_older()? {
                return remove(&path).map(|()| true);
            }
        }
        Ok(false)
    }

    /// Removes what is kept of a run with these options if its data or its graph has changed since. Whether it has.
    ///
    /// # Errors
    /// When something cannot be read or removed.
    pub fn forget_stale(&self, job: Job, options: &Options) -> Result<bool, Box<dyn Error>> {
        if let Some((path, kept)) = self.read(job)?
            && kept.scenario == toml::to_string(options)?
            && let Some(checksum) = kept.checksum
            && checksum != Stage::set(options, job.seed)?.checksum()
        {
            return remove(&path).map(|()| true);
        }
        if let Some(path) = self.state(job).filter(|path| self.resume && path.exists()) {
            let (saved, stage) = (Saved::read(&path)?, Stage::set(options, job.seed)?);
            let scenario = toml::to_string(&stage.options(options))?;
            if saved.scenario.starts_with(&scenario) && saved.had_another(&stage) {
                return remove(&path).map(|()| true);
            }
        }
        Ok(false)
    }

    /// Where a run under way saves itself.
    pub fn state(&self, job: Job) -> Option<PathBuf> {
        self.file(job, "state")
    }

    /// Keeps a finished run's line in place of its state. A crash leaves one of them.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn keep(
        &self,
        job: Job,
        options: &Options,
        checksum: u32,
        line: &Line,
    ) -> Result<(), Box<dyn Error>> {
        let (Some(path), Some(state)) = (self.finished(job), self.state(job)) else {
            return Ok(());
        };
        let scenario = toml::to_string(options)?;
        let line = line.clone();
        let text = toml::to_string(&Finished {
            scenario,
            checksum: Some(checksum),
            line,
        })?;
        let beside = path.with_added_extension("new");
        fs::write(&beside, text)
            .and_then(|()| fs::rename(&beside, &path))
            .map_err(|e| cannot("write", &path, &e))?;
        remove(&state)
    }

    /// Removes everything: the output holds it.
    ///
    /// # Errors
    /// When something cannot be removed, also because it is not this sweep's.
    pub fn clear(&self, jobs: &[Job]) -> Result<(), Box<dyn Error>> {
        for job in jobs {
            let files = [self.finished(*job), self.state(*job)];
            files.iter().flatten().try_for_each(|path| remove(path))?;
        }
        match &self.folder {
            Some(folder) => fs::remove_dir(folder).map_err(|e| cannot("remove", folder, &e)),
            None => Ok(()),
        }
    }

    fn finished(&self, job: Job) -> Option<PathBuf> {
        self.file(job, "toml")
    }

    fn file(&self, job: Job, ending: &str) -> Option<PathBuf> {
        let Job { place, seed } = job;
        let folder = self.folder.as_ref()?;
        Some(folder.join(format!("{place}-{seed}.{ending}")))
    }
}

fn remove(path: &Path) -> Result<(), Box<dyn Error>> {
    match fs::remove_file(path) {
        Err(problem) if problem.kind() != io::ErrorKind::NotFound => {
            Err(cannot("remove", path, &problem))
        }
        _ => Ok(()),
    }
}

fn cannot(what: &str, path: &Path, problem: &io::Error) -> Box<dyn Error> {
    format!("cannot {what} {}: {problem}", path.display()).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line() -> Line {
        Line {
            values: vec!["sign-flip".to_owned()],
            options: [("attack".to_owned(), "sign-flip".to_owned())].into(),
            error_unit: "share of wrong labels".to_owned(),
            graph: None,
            error_mean: 0.1 + 0.2,
            error_worst_community: f64::NAN,
            error_lowest: f64::INFINITY,
            global_error_mean: 1e-300,
            error_online_mean: Some(0.25),
            error_worst_peer: None,
            local_settled_round: 3.0,
            global_settled_round: 4.0,
        }
    }

    #[test]
    fn a_finished_line_comes_back_as_it_was_for_the_same_options_only() {
        let folder = tempfile::tempdir().unwrap();
        let output = folder.path().join("out.json");
        let job = Job { place: 2, seed: 7 };
        let options = Options::default();
        let kept = Kept::beside(Some(&output), true).unwrap();
        assert!(kept.line(job, &options).unwrap().is_none());
        kept.keep(job, &options, 0, &line()).unwrap();
        let found = kept.line(job, &options).unwrap().unwrap();
        assert_eq!(format!("{found:?}"), format!("{:?}", line()));
        let other = Options {
            rounds: Some(5),
            ..Options::default()
        };
        let problem = kept.line(job, &other).unwrap_err().to_string();
        assert!(problem.contains("2-7.toml") && problem.contains("other options"));
        let anew = Kept::beside(Some(&output), false).unwrap();
        assert!(anew.line(job, &options).unwrap().is_none());
        kept.clear(&[job]).unwrap();
        assert!(!output.with_added_extension("state").exists());
    }

    #[test]
    fn nothing_is_kept_beside_nothing() {
        let kept = Kept::beside(Some(Path::new("-")), false).unwrap();
        assert!(!kept.anything());
        assert!(Kept::beside(None, true).is_err());
    }
}

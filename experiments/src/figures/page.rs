//! The marked tables of a page of Markdown.
//!
//! A table's command is the last indented line above it that begins with `hamlet-lab`. A row's cell under `options` takes the
//! place of the word `OPTIONS`, and the cells after it are figures. A table without that column is the last one that its command prints.

use super::columns;
use serde_json::Value;
use std::{fs, ops::Range, path::Path};

const MARK: &str = "<!-- figures -->";
const QUICK: &str = "<!-- quick -->";

/// A command, and the lines that it fills.
pub(super) struct Job {
    pub command: String,
    pub is_quick: bool,
    lines: Range<usize>,
    /// The heads of a row's figures; `None` for a whole table.
    heads: Option<Vec<String>>,
}

impl Job {
    /// The arguments that give its result. A check draws no plot.
    pub fn words(&self, is_check: bool) -> Vec<&str> {
        let words = self
            .command
            .split_whitespace()
            .take_while(|it| !is_check || *it != "--plot");
        words
            .chain(self.heads.iter().flat_map(|_| ["--json", "-"]))
            .collect()
    }
}

pub(super) struct Page<'a> {
    path: &'a Path,
    /// Each with its line ending. A new table stands in the first line of the old one, so that no other line moves.
    lines: Vec<String>,
}

fn cells(line: &str) -> Vec<String> {
    line.trim()
        .trim_matches('|')
        .split('|')
        .map(|it| it.trim().to_owned())
        .collect()
}

impl Page<'_> {
    pub fn read(path: &Path) -> Result<Page<'_>, String> {
        let text = fs::read_to_string(path).map_err(|error| {
            format!(
                "{}: {error}; run this in the repository, or name a page",
                path.display()
            )
        })?;
        Ok(Page {
            path,
            lines: text.split_inclusive('\n').map(String::from).collect(),
        })
    }

    pub fn write(&self) -> Result<(), String> {
        fs::write(self.path, self.lines.concat())
            .map_err(|error| format!("{}: {error}", self.path.display()))
    }

    fn mistake(&self, line: usize, problem: &str) -> String {
        format!("{}:{}: {problem}", self.path.display(), line + 1)
    }

    pub fn jobs(&self) -> Result<Vec<Job>, String> {
        let (lines, mut jobs) = (&self.lines, Vec::new());
        for mark in (0..lines.len()).filter(|it| lines[*it].trim() == MARK) {
            let table = mark + 1
                ..mark
                    + 1
                    + lines[mark + 1..]
                        .iter()
                        .take_while(|it| it.starts_with('|'))
                        .count();
            let command = lines[..mark]
                .iter()
                .rev()
                .find_map(|it| it.trim_end().strip_prefix("    hamlet-lab "));
            let command = command.filter(|_| table.len() > 2).ok_or_else(|| {
                self.mistake(
                    mark,
                    "this needs a command above it, and a table in the next line",
                )
            })?;
            let heads = cells(&lines[table.start]);
            let Some(options) = heads.iter().position(|it| it == "options") else {
                jobs.push(Job {
                    command: command.to_owned(),
                    is_quick: false,
                    lines: table,
                    heads: None,
                });
                continue;
            };
            for head in &heads[options + 1..] {
                columns::check(head).map_err(|it| self.mistake(table.start, &it))?;
            }
            for line in table.skip(2) {
                let row = Some(cells(&lines[line])).filter(|it| it.len() == heads.len());
                let row =
                    row.ok_or_else(|| self.mistake(line, "a row needs one cell for each head"))?;
                jobs.push(Job {
                    command: command.replace("OPTIONS", row[options].trim_matches('`')),
                    is_quick: lines[line].contains(QUICK),
                    lines: line..line + 1,
                    heads: Some(heads[options + 1..].to_vec()),
                });
            }
        }
        Ok(jobs)
    }

    /// Enters a job's result. Returns its lines as they were, and as they are.
    pub fn enter(&mut self, job: &Job, result: &Value) -> Result<(String, String), String> {
        let old = self.lines[job.lines.clone()].concat();
        let lacks =
            |what: &str| self.mistake(job.lines.start, &format!("its command gives no \"{what}\""));
        let new = match &job.heads {
            Some(heads) => {
                let mut row = cells(&old);
                for (cell, head) in row.iter_mut().rev().zip(heads.iter().rev()) {
                    *cell = columns::cell(head, result).ok_or_else(|| lacks(head))?;
                }
                format!("| {} |", row.join(" | ")).replace("|  |", "| |")
            }
            None => result
                .as_str()
                .and_then(|it| it.rsplit("\n\n").find(|it| it.starts_with('|')))
                .ok_or_else(|| lacks("table"))?
                .trim_end()
                .to_owned(),
        };
        let ending = if old.contains('\r') { "\r\n" } else { "\n" };
        let new = new.replace('\n', ending);
        self.lines[job.lines.clone()].fill(String::new());
        self.lines[job.lines.start] = format!("{new}{ending}");
        Ok((old.trim_end().to_owned(), new))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_table_may_grow_and_a_row_gets_its_worst_seed() {
        let page = |table, figures| {
            format!(
                "    hamlet-lab a\n{MARK}\n| x |\n| --- |\n{table}\n\n    hamlet-lab b OPTIONS -d\n{MARK}\n| | options | on time | mean upload |\n|-|-|-|-|\n| y | `-c` | {figures} |\nend"
            )
        };
        for ending in ["\n", "\r\n"] {
            let file = tempfile::NamedTempFile::new().unwrap();
            fs::write(&file, page("| 1 |", "|").replace('\n', ending)).unwrap();
            let mut read = Page::read(file.path()).unwrap();
            let jobs = read.jobs().unwrap();
            assert_eq!(jobs[1].words(false), ["b", "-c", "-d", "--json", "-"]);
            read.enter(
                &jobs[0],
                &json!("| first |\n\n| x |\n| --- |\n| 2 |\n| 3 |\n\nremarks"),
            )
            .unwrap();
            assert!(
                read.enter(&jobs[1], &json!({}))
                    .unwrap_err()
                    .contains(":11: ")
            );
            let runs = [(1.0, 1.5), (0.99899, 1.2)].map(|(on_time, upload)| json!({ "on_time_ratio": on_time, "upload_ratio_mean": upload }));
            read.enter(&jobs[1], &json!(runs)).unwrap();
            let with_means =
                json!({ "on_time_ratio": 0.9995, "upload_ratio_mean": 1.35, "runs": runs });
            let (of_list, of_summary) = read.enter(&jobs[1], &with_means).unwrap();
            assert_eq!(of_list, of_summary);
            assert_eq!(
                read.lines.concat(),
                page("| 2 |\n| 3 |", "99.89 % | 1.50").replace('\n', ending)
            );
        }
    }
}

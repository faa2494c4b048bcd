//! A flow: a file that lists pipes. The name of each is that of its cursor and, unless it says otherwise, of its output.

use super::{
    settings::{Options, Pipe},
    shell,
};
use hamlet_base::{
    error::{Failure, Kind},
    text::{mistake::Mistake, read_text},
};
use hamlet_broker::framing::Framing;
use hamlet_peer::config::parse_time;
use serde::Deserialize;
use std::{collections::BTreeMap, path::Path};
use toml::Spanned;

#[derive(Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a pipe: [its-name], and below that from and run"
)]
struct Table {
    from: String,
    to: Option<String>,
    run: String,
    #[serde(default)]
    format: Framing,
    output: Option<Framing>,
    #[serde(default)]
    stay: bool,
    state: Option<String>,
    processes: Option<usize>,
    key: Option<usize>,
    every: Option<Spanned<String>>,
    timeout: Option<Spanned<String>>,
    #[serde(default)]
    skip: bool,
    #[serde(alias = "dead-letters")]
    dead_letters: Option<String>,
}

/// The pipes of a file, each after those that feed it.
pub fn read(path: &Path) -> Result<Vec<Pipe>, Failure> {
    let text = read_text(path).map_err(|error| {
        Failure::new(Kind::Configuration, format!("{}: {error}", path.display()))
    })?;
    parse(path, &text).map_err(|mistake| Failure::new(Kind::Configuration, mistake))
}

fn parse(path: &Path, text: &str) -> Result<Vec<Pipe>, Mistake> {
    let tables: BTreeMap<Spanned<String>, Table> =
        toml::from_str(text).map_err(|error| Mistake::in_toml(path, text, &error))?;
    let wrong = |at: usize, problem: &str| Mistake::at(path, text, at, problem);
    let time = |time: Spanned<String>| {
        parse_time(time.get_ref()).map_err(|problem| wrong(time.span().start, problem))
    };
    let mut pipes = Vec::new();
    for (name, table) in tables {
        let (at, cursor) = (name.span().start, name.into_inner());
        let Table {
            from,
            to,
            run,
            format,
            output,
            stay,
            state,
            processes,
            key,
            every,
            timeout,
            skip,
            dead_letters,
        } = table;
        if run.trim().is_empty() {
            return Err(wrong(at, "run names no program"));
        }
        let (every, timeout) = (every.map(time).transpose()?, timeout.map(time).transpose()?);
        let pipe = Pipe {
            from,
            to: to.unwrap_or_else(|| cursor.clone()),
            cursor,
            command: shell::command(&run).map_err(|problem| wrong(at, problem))?,
            folder: path.with_file_name("."),
            options: Options {
                format,
                output,
                stay,
                state,
                processes,
                key,
                every,
                timeout,
                skip,
                dead_letters,
            },
        };
        pipe.check().map_err(|problem| wrong(at, &problem))?;
        pipes.push((at, pipe));
    }
    let writers = |pipes: &[(usize, Pipe)], topic: &String| {
        pipes
            .iter()
            .filter(|(_, pipe)| pipe.written().any(|name| name == topic))
            .count()
    };
    if let Some((at, _)) = pipes.iter().find(|(_, pipe)| {
        pipe.options
            .state
            .iter()
            .any(|state| writers(&pipes, state) > 1)
    }) {
        return Err(wrong(
            *at,
            "another pipe writes to this one's state; give each a table of its own",
        ));
    }
    let mut ordered = Vec::new();
    while let Some(place) = pipes
        .iter()
        .position(|(_, pipe)| writers(&pipes, &pipe.from) == 0)
    {
        ordered.push(pipes.remove(place).1);
    }
    match pipes.first() {
        Some((at, _)) => Err(wrong(
            *at,
            "pipes feed each other in a circle, which would never end",
        )),
        None if ordered.is_empty() => {
            Err(wrong(0, "there is no pipe; `hamlet flow --help` shows one"))
        }
        None => Ok(ordered),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pipes_come_in_order_and_mistakes_are_named() {
        let flow = |more: &str| {
            parse(
                Path::new("flow.toml"),
                &format!(
                    "[counts]\nfrom = 'words'\nrun = 'a'\nstate = 'counts'\n[words]\nrun = 'b'\n{more}"
                ),
            )
        };
        let pipes = flow("from = 'lines'").unwrap();
        assert_eq!(
            pipes
                .iter()
                .map(|pipe| (&*pipe.to, pipe.output()))
                .collect::<Vec<_>>(),
            [("words", Framing::Lines), ("counts", Framing::Keyed)]
        );
        for (more, says) in [
            ("from = 'counts'", "circle"),
            ("from = 'words'", "what it writes"),
            ("form = 'a'", "form"),
            ("from = 'a'\nevery = '1'", "with ms, s"),
            ("from = 'a'\nprocesses = 0", "1 to 64"),
            ("from = 'a'\nstate = 'counts'", "a table of its own"),
        ] {
            let mistake = flow(more).unwrap_err().to_string();
            assert!(mistake.contains(says), "{mistake}");
        }
    }
}

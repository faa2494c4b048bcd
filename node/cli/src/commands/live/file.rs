//! The options of `hamlet live` in the table `[live]` of the configuration file. They go through the command line's parser.

use super::Arguments;
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches, error::ErrorKind, parser::ValueSource};
use hamlet_base::{
    error::{Failure, Kind},
    text::{mistake::Mistake, read_text},
};
use hamlet_peer::config::{ConfigError, ConfigFile, Overrides, Settings};
use serde::Deserialize;
use std::{collections::BTreeMap, ffi::OsString, path::Path};
use toml::{Spanned, Value};

/// These options find the file, or are for one start.
const NOT_IN_FILE: [&str; 3] = ["folder", "config", "new_keys"];

type Table = BTreeMap<Spanned<String>, Value>;
/// Options, each with its value if it takes one.
type Options<'a> = Vec<(&'a Arg, Option<OsString>)>;

#[derive(Deserialize)]
struct File {
    #[serde(default)]
    live: Table,
}

/// What the command line and the environment say.
#[derive(Debug)]
pub(crate) struct CommandLine(ArgMatches);

impl FromArgMatches for CommandLine {
    fn from_arg_matches(matches: &ArgMatches) -> Result<CommandLine, clap::Error> {
        Ok(CommandLine(matches.clone()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.0 = matches.clone();
        Ok(())
    }
}

impl Args for CommandLine {
    fn augment_args(command: Command) -> Command {
        Arguments::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Arguments::augment_args_for_update(command)
    }
}

impl CommandLine {
    /// Takes the options that are not given from the configuration file.
    pub(super) fn resolve(&self) -> Result<Arguments, Failure> {
        let given = Arguments::from_arg_matches(&self.0)
            .map_err(|error| Failure::new(Kind::Failed, error))?;
        let path = given.folder.config_path();
        let arguments = match read_text(&path) {
            Ok(text) => merge(Some(&self.0), &path, &text).map_err(ConfigError::from)?,
            // Reading the node's settings says so, if there has to be a file.
            Err(_) => given,
        };
        // The file may have named either.
        let input = arguments
            .source
            .input
            .iter()
            .map(|it| hamlet_outputs::input("the input", it));
        let json = arguments
            .json
            .iter()
            .map(|it| hamlet_outputs::output("--json", it));
        input
            .chain(json)
            .collect::<Result<(), _>>()
            .map_err(|problem| Failure::new(Kind::Configuration, problem))?;
        Ok(arguments)
    }
}

/// Finds the mistakes in the options of a file that can be read. Returns why `hamlet live` would not start with these alone.
pub(crate) fn check(path: &Path) -> Result<Vec<String>, Failure> {
    let arguments =
        merge(None, path, &read_text(path).unwrap_or_default()).map_err(ConfigError::from)?;
    let settings = Settings::resolve(&arguments.overrides, ConfigFile::read(path)?);
    // The command line may still add what is missing, and relative paths depend on where it runs.
    let input = arguments
        .source
        .input
        .as_ref()
        .filter(|it| it.is_absolute() && !it.exists());
    let input = input.map(|it| format!("there is no input {}", it.display()));
    Ok(arguments
        .check_acme(&settings)
        .err()
        .map(|it| it.error)
        .into_iter()
        .chain(input)
        .collect())
}

fn command() -> Command {
    let mut command = Arguments::augment_args(
        Command::new("live")
            .no_binary_name(true)
            .disable_help_flag(true),
    );
    command.build();
    command
}

fn key_of(option: &Arg) -> String {
    option
        .get_long()
        .unwrap_or(option.get_id().as_str())
        .replace('-', "_")
}

fn find<'a>(command: &'a Command, key: &str) -> Option<&'a Arg> {
    let key = key.replace('-', "_");
    command
        .get_arguments()
        .find(|it| key_of(it) == key && !NOT_IN_FILE.contains(&&key[..]))
}

fn merge(given: Option<&ArgMatches>, path: &Path, text: &str) -> Result<Arguments, Mistake> {
    let command = command();
    let table = read_table(&command, path, text)?;
    let source = |option: &Arg| given?.value_source(option.get_id().as_str());
    let mut options = Options::new();
    for option in command
        .get_arguments()
        .filter(|it| source(it) == Some(ValueSource::CommandLine))
    {
        let values = given
            .and_then(|it| it.get_raw(option.get_id().as_str()))
            .into_iter()
            .flatten();
        options.extend(values.map(|it| {
            (
                option,
                option.get_action().takes_values().then(|| it.into()),
            )
        }));
    }
    let excludes = |one: &Arg, other: &Arg| command.get_arg_conflicts_with(one).contains(&other);
    let is_overridden = |option: &Arg| {
        let mut set = command
            .get_arguments()
            .filter(|it| source(it) > Some(ValueSource::DefaultValue));
        set.any(|it| it == option || excludes(it, option) || excludes(option, it))
    };
    // Where the first option stands that needs another.
    let mut incomplete = None;
    for (key, value) in &table {
        let wrong =
            |problem: &str| Mistake::at(path, text, key.span().start, format!("{key}: {problem}"));
        let option = find(&command, key.get_ref()).ok_or_else(|| {
            wrong("[live] has no such setting; see `hamlet config example`. Those of the node stand before the first table")
        })?;
        if is_overridden(option) {
            continue;
        }
        options.extend(
            values(option, value)
                .map_err(wrong)?
                .into_iter()
                .map(|it| (option, it)),
        );
        match parse(&command, &options) {
            Ok(_) => incomplete = None,
            Err(error) if error.kind() == ErrorKind::MissingRequiredArgument => {
                incomplete = incomplete.or(Some(key.span().start))
            }
            Err(error) => return Err(wrong(&problem(&error))),
        }
    }
    parse(&command, &options)
        .map_err(|error| Mistake::at(path, text, incomplete.unwrap_or(0), problem(&error)))
}

fn read_table(command: &Command, path: &Path, text: &str) -> Result<Table, Mistake> {
    let in_toml = |error| Mistake::in_toml(path, text, &error);
    let of_node = Overrides::augment_args(Command::new("node"));
    let is_misplaced = |key: &str| find(command, key).is_some() && find(&of_node, key).is_none();
    let top: Table = toml::from_str(text).map_err(in_toml)?;
    if let Some(key) = top.keys().find(|key| is_misplaced(key.get_ref())) {
        return Err(Mistake::at(
            path,
            text,
            key.span().start,
            format!("write {key} below a line [live], at the end of the file"),
        ));
    }
    Ok(toml::from_str::<File>(text).map_err(in_toml)?.live)
}

/// One entry for each time that the option would stand on the command line.
fn values(option: &Arg, value: &Value) -> Result<Vec<Option<OsString>>, &'static str> {
    if !option.get_action().takes_values() {
        let is_on = value
            .as_bool()
            .or_else(|| value.as_str()?.trim().to_ascii_lowercase().parse().ok());
        return Ok(vec![None; is_on.ok_or("write true or false")?.into()]);
    }
    let text = |value: &Value| match value {
        Value::String(text) if option.get_id() != "title" && text.contains(char::is_control) => {
            Err("write a path with backslashes in single quotes")
        }
        Value::String(text) => Ok(text.clone()),
        Value::Integer(number) => Ok(number.to_string()),
        _ => Err("write its value in quotes"),
    };
    let mut texts = match value {
        Value::Array(list) => list.iter().map(text).collect::<Result<_, _>>()?,
        value => vec![text(value)?],
    };
    // It is one list, which cannot be repeated.
    if option.get_id() == "qualities" && texts.len() > 1 {
        texts = vec![texts.join(",")];
    }
    Ok(texts.into_iter().map(|it| Some(it.into())).collect())
}

fn parse(command: &Command, options: &Options<'_>) -> Result<Arguments, clap::Error> {
    let (mut named, mut positional) = (Vec::new(), vec![OsString::from("--")]);
    for (option, value) in options {
        match (option.get_long(), value) {
            (None, value) => positional.extend(value.clone()),
            (Some(name), None) => named.push(format!("--{name}").into()),
            (Some(name), Some(value)) => named.push(OsString::from_iter([
                format!("--{name}=").into(),
                value.clone(),
            ])),
        }
    }
    Arguments::from_arg_matches(
        &command
            .clone()
            .try_get_matches_from([named, positional].concat())?,
    )
}

/// The parser's complaint in one line, without its usage.
fn problem(error: &clap::Error) -> String {
    let text = error.to_string();
    let lines = text.trim_start_matches("error: ").lines().map(str::trim);
    lines
        .take_while(|line| !line.is_empty())
        .collect::<Vec<_>>()
        .join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use hamlet_peer::config::EXAMPLE;

    fn read(words: &str, text: &str) -> Result<String, String> {
        let given = command().get_matches_from(words.split_whitespace());
        let merged = merge(Some(&given), Path::new("hamlet.toml"), text);
        merged
            .map(|it| format!("{it:?}"))
            .map_err(|it| it.to_string())
    }

    #[test]
    fn the_file_says_what_the_command_line_does_not() {
        for (words, table, meant) in [
            (
                "",
                "input = '-a.ts'\r\nloop = 'True'\nserver_only = false",
                "--loop -- -a.ts",
            ),
            (
                "",
                "title = '--clip'\nweb-port = 81\nviewers = '5'",
                "--title=--clip --web-port 81 --viewers 5",
            ),
            (
                "",
                "keep = ['2h', '1GB']\nqualities = ['720p', '360p']",
                "--keep 2h,1GB --qualities 720p,360p",
            ),
            (
                "--keep 1h,2GB",
                "keep = '2h'\nhost = 'tv.example'",
                "--keep 1h,2GB --host tv.example",
            ),
            ("--clip", "input = 'a.ts'\nloop = true", "--clip"),
            ("a.ts", "clip = true", "a.ts"),
        ] {
            let meant =
                Arguments::from_arg_matches(&command().get_matches_from(meant.split(' '))).unwrap();
            assert_eq!(
                read(words, &format!("[live]\n{table}")),
                Ok(format!("{meant:?}"))
            );
        }
    }

    #[test]
    fn a_mistake_has_its_line_and_cause() {
        for (text, cause) in [
            ("\nhost = 'a'", "below a line [live]"),
            ("[live]\ntitel = 'a'", "no such setting"),
            ("[live]\nfolder = 'a'", "no such setting"),
            ("[live]\ninput = \"C:\\Users\"", "single quotes"),
            ("[live]\ninput = \"C:\\film\"", "single quotes"),
            ("[live]\nclip = 1", "true or false"),
            ("[live]\ntitle = 1.10", "in quotes"),
            ("[live]\nkeep = 'long'", "expected a duration"),
            ("[live]\ninput = 'a'\nclip = true", "cannot be used with"),
            ("[live]\nloop = true\ntitle = 'a'", "INPUT"),
        ] {
            let said = read("", text).unwrap_err();
            assert!(
                said.starts_with("hamlet.toml:2:") && said.contains(cause),
                "{said}"
            );
        }
    }

    #[test]
    fn the_example_has_every_option() {
        let (_, example) = EXAMPLE.split_once("\n[live]").unwrap();
        let of_node = Overrides::augment_args(Command::new("node"));
        for key in command().get_arguments().map(key_of) {
            let is_elsewhere =
                NOT_IN_FILE.contains(&key.as_str()) || find(&of_node, &key).is_some();
            assert!(
                is_elsewhere || example.contains(&format!("# {key} = ")),
                "{key}"
            );
        }
    }
}

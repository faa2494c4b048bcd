//! A scenario to begin with: a preset, and all that the command line could say as comments.

use super::{
    overrides::{options, read_options},
    read::Source,
};
use std::fmt::Write;

/// How long the lines of comments are.
const WIDTH: usize = 110;

/// The text of a scenario, with every option that it says nothing of as a comment: what it means and its default.
///
/// # Errors
/// It is no scenario.
pub fn commented(source: &Source) -> Result<String, String> {
    let (scenario, _) = source.parse()?;
    let text = source.text();
    // Below the first table a name would belong to that.
    let tables = text.find("\n[").map_or(text.len(), |before| before + 1);
    let (above, below) = text.split_at(tables);
    let mut all = format!(
        "{}\n\n# What else may stand here, with the defaults; docs/scenarios.md has everything.\n",
        above.trim_end()
    );
    let said = |field: &str| {
        let mut keys = text.lines().filter_map(|line| line.split_once('='));
        keys.any(|(key, _)| key.trim() == field)
    };
    for option in options() {
        let name = option.get_long().unwrap_or_default();
        let field = name.replace('-', "_");
        let help = option
            .get_help()
            .map(ToString::to_string)
            .unwrap_or_default();
        let default = help
            .rsplit_once("[default: ")
            .and_then(|(_, default)| default.strip_suffix(']'));
        let read = default.and_then(|default| read_options([(name, default)]).ok());
        // Tables may say the same in other words.
        let other = read
            .as_ref()
            .is_some_and(|read| read.over(scenario.clone()).settings(1) != scenario.settings(1));
        if name == "seed" || said(&field) || other {
            continue;
        }
        let value = match default.filter(|_| read.is_some()) {
            Some(default) if default.parse::<f64>().is_ok() => default.to_owned(),
            Some(default) => format!("\"{default}\""),
            None if !option.get_action().takes_values() => "false".to_owned(),
            None => "…".to_owned(),
        };
        all.push('\n');
        comment(&mut all, &help);
        let _ = writeln!(all, "# {field} = {value}");
    }
    if !below.is_empty() {
        let _ = write!(all, "\n{below}");
    }
    Ok(all)
}

/// A comment in lines of a readable length.
fn comment(to: &mut String, text: &str) {
    let mut line = String::from("#");
    for word in text.split_whitespace() {
        if line.chars().count() + word.chars().count() >= WIDTH {
            let _ = writeln!(to, "{line}");
            line = String::from("#");
        }
        line.push(' ');
        line.push_str(word);
    }
    let _ = writeln!(to, "{line}");
}

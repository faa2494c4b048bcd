//! The help of Hamlet's programs, grouped by task. clap has only one heading for all commands.

use clap::{Command, Subcommand};

/// Help wraps here, or at the edge of a narrower terminal.
pub const WIDTH: usize = 100;

/// A template of clap that begins with these examples. Each group is a heading, and the names of its commands with spaces between.
pub fn template<Commands: Subcommand>(examples: &str, groups: &[(&str, &str)]) -> String {
    let all = Commands::augment_subcommands(Command::new("all")).max_term_width(WIDTH);
    let list = all.help_template("{subcommands}").render_help().to_string();
    let mut text = format!("{{about}}\n\nExamples:\n{examples}\n\n{{usage-heading}} {{usage}}\n");
    for (heading, names) in groups {
        text += &format!("\n{heading}:\n");
        for name in names.split(' ') {
            let mut lines = list
                .lines()
                .skip_while(|it| !it.starts_with(&format!("  {name} ")));
            let entry = lines
                .next()
                .into_iter()
                .chain(lines.take_while(|it| it.starts_with("   ")));
            text.extend(entry.flat_map(|it| [it, "\n"]));
        }
    }
    text + "\nOptions:\n{options}{after-help}"
}

/// For tests: the commands that the help of a program leaves out, and the lines of any help that are too long.
pub fn flaws(command: &mut Command) -> Vec<String> {
    command.build();
    let help = format!("{}{}", command.render_help(), command.render_long_help());
    let mut found: Vec<String> = help
        .lines()
        .filter(|it| it.chars().count() > WIDTH)
        .map(String::from)
        .collect();
    for it in command
        .get_subcommands_mut()
        .filter(|it| !it.is_hide_set() && it.get_name() != "help")
    {
        found.extend((!help.contains(&format!("\n  {} ", it.get_name()))).then(|| it.to_string()));
        found.extend(flaws(it));
    }
    found
}

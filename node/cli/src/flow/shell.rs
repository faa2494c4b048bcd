//! How the script of a flow is run, and which exit codes are failures.

use std::{
    ffi::OsString,
    path::Path,
    process::{Command, ExitStatus, Stdio},
};

/// Programs that exit with 1 when nothing matches.
const FILTERS: [&str; 4] = ["grep", "egrep", "fgrep", "rg"];
/// With these a script may look at the exit code of a filter itself.
const CONDITIONS: [&str; 8] = ["if", "elif", "while", "until", "&&", "||", "!", "$?"];
/// Shells that fail if any command of a pipeline does. The second one is made to print as a plain `sh` does.
const SHELLS: [&[&str]; 2] = [
    &["sh", "-o", PIPEFAIL],
    &["bash", "--posix", "-O", "xpg_echo", "-o", PIPEFAIL],
];
const PIPEFAIL: &str = "pipefail";
/// A shell's code for a command whose reader, such as `head`, had enough.
const BROKEN_PIPE: i32 = 141;

/// The command that runs a script.
pub fn command(script: &str) -> Result<Vec<OsString>, &'static str> {
    let script = script.replace("\r\n", "\n");
    let works = |shell: &&[&str]| {
        let tried = Command::new(shell[0])
            .args(&shell[1..])
            .args(["-c", ":"])
            .stderr(Stdio::null())
            .status();
        tried.is_ok_and(|status| status.success())
    };
    if cfg!(windows) && !works(&&["sh"][..]) {
        return Err("a script needs sh on the PATH; Git for Windows has one");
    }
    let shell = match script.contains('|') {
        true => SHELLS
            .into_iter()
            .find(works)
            .ok_or("this sh cannot tell when a pipeline fails; install bash")?,
        false => &["sh"],
    };
    let words = || script.split(|letter: char| !letter.is_alphanumeric());
    let occurs = |part: &&str| match part.starts_with(char::is_alphabetic) {
        true => words().any(|word| word == *part),
        false => script.contains(part),
    };
    let filters = FILTERS
        .into_iter()
        .filter(occurs)
        .filter(|_| !CONDITIONS.iter().any(occurs));
    let lenient: String = filters
        .map(|name| format!("{name}() {{ command {name} \"$@\" || [ $? = 1 ]; }}; "))
        .collect();
    Ok(shell
        .iter()
        .copied()
        .chain(["-c", &(lenient + &script)])
        .map(OsString::from)
        .collect())
}

/// Whether a command that ended so has done its work.
pub fn has_succeeded(command: &[OsString], status: ExitStatus) -> bool {
    match status.code() {
        Some(1) => Path::new(&command[0])
            .file_name()
            .is_some_and(|name| FILTERS.iter().any(|filter| name == *filter)),
        Some(BROKEN_PIPE) => command.iter().any(|word| word == PIPEFAIL),
        code => code == Some(0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What a script prints, if it succeeds.
    fn run(script: &str) -> Option<String> {
        let command = command(script).unwrap();
        let output = Command::new(&command[0])
            .args(&command[1..])
            .output()
            .unwrap();
        has_succeeded(&command, output.status).then(|| String::from_utf8(output.stdout).unwrap())
    }

    #[test]
    fn only_failures_count_as_such_wherever_they_are_in_a_pipeline() {
        for (script, printed) in [
            ("seq 6 8 |\r\ngrep -v 7\r\n", Some("6\n8\n")),
            ("no-such-program | sort", None),
            ("false | grep x", None),
            ("seq 3 | grep '['", None),
            ("seq 3 | grep ERROR | sort", Some("")),
            ("yes | head -n 1", Some("y\n")),
            (
                "echo a | grep -q b && echo found || echo missing",
                Some("missing\n"),
            ),
            (r"echo 'a\tb' | cat", Some("a\tb\n")),
        ] {
            assert_eq!(run(script).as_deref(), printed, "{script}");
        }
    }
}

//! `hamlet-lab figures`, as a program.
#![cfg(unix)]

use crate::lab::{Lab, spawn};
use std::{
    io::{self, BufRead, BufReader, Write},
    process::Stdio,
};

#[test]
fn what_is_typed_into_a_page_during_a_run_stays() {
    let page = |text, figure| {
        format!(
            "{text}\n    hamlet-lab simulate OPTIONS\n<!-- figures -->\n| options | on time |\n|-|-|\n| `/dev/stdin` | {figure} |\n"
        )
    };
    let lab = Lab::new();
    lab.write("page.md", page("", "1 %"));
    let mut command = lab.command("figures page.md");
    command.stdin(Stdio::piped());
    let mut child = spawn(command);
    let mut progress = BufReader::new(child.stderr.take().unwrap());
    progress.read_line(&mut String::new()).unwrap();

    // The run waits for its scenario.
    lab.write("page.md", page("A new line.\n", "1 %"));
    write!(child.stdin.take().unwrap(), "peers = 8\nseconds = 5").unwrap();

    let said = io::read_to_string(progress).unwrap();
    assert!(child.wait().unwrap().success(), "{said}");
    assert_eq!(lab.read("page.md"), page("A new line.\n", "100 %"));
}

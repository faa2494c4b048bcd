//! `hamlet-lab figures`, as a program.
#![cfg(unix)]

use std::{
    fs,
    io::{self, BufRead, BufReader, Write},
    process::{Command, Stdio},
};

#[test]
fn what_is_typed_into_a_page_during_a_run_stays() {
    let page = |text, figure| {
        format!(
            "{text}\n    hamlet-lab simulate OPTIONS\n<!-- figures -->\n| options | on time |\n|-|-|\n| `/dev/stdin` | {figure} |\n"
        )
    };
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, page("", "1 %")).unwrap();
    let mut lab = Command::new(env!("CARGO_BIN_EXE_hamlet-lab"))
        .arg("figures")
        .arg(file.path())
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut progress = BufReader::new(lab.stderr.take().unwrap());
    progress.read_line(&mut String::new()).unwrap();

    // The run waits for its scenario.
    fs::write(&file, page("A new line.\n", "1 %")).unwrap();
    write!(lab.stdin.take().unwrap(), "peers = 8\nseconds = 5").unwrap();

    let said = io::read_to_string(progress).unwrap();
    assert!(lab.wait().unwrap().success(), "{said}");
    let written = fs::read_to_string(&file).unwrap();
    assert_eq!(written, page("A new line.\n", "100 %"));
}

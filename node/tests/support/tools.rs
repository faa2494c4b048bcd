//! The programs that tests run. A test that needs another one than `hamlet`, or root, is ignored with a reason that begins
//! with "needs"; `.ci/test` runs those too.

use super::benchmark;
use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
    sync::Once,
    thread,
};
use tokio::{
    runtime,
    signal::unix::{SignalKind, signal},
};

/// The `hamlet` under test.
pub fn hamlet() -> PathBuf {
    static PREPARED: Once = Once::new();
    PREPARED.call_once(|| {
        benchmark::start_control();
        let_children_hear_hangup();
    });
    let named = env::var_os("HAMLET_PROGRAM");
    named.map_or(env!("CARGO_BIN_EXE_hamlet").into(), PathBuf::from)
}

/// Under `nohup` children inherit the ignored SIGHUP. A handler keeps this process alive as well, and is not inherited.
fn let_children_hear_hangup() {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    if u64::from_str_radix(ignored.unwrap().trim(), 16).unwrap() & 1 == 1 {
        // On a thread of its own, since the caller may be in a runtime. The handler outlasts both.
        let handle = || {
            let runtime = runtime::Builder::new_current_thread().enable_io().build();
            let listen = async { drop(signal(SignalKind::hangup()).unwrap()) };
            runtime.unwrap().block_on(listen);
        };
        thread::spawn(handle).join().unwrap();
    }
}

/// A program on the `PATH`.
#[track_caller]
pub fn tool(name: &str) -> PathBuf {
    let folders = env::var_os("PATH").unwrap_or_default();
    let mut paths = env::split_paths(&folders).map(|folder| folder.join(name));
    let Some(found) = paths.find(|path| path.is_file()) else {
        panic!("{name} is not installed; .ci/run and the steps of .ci/long install what they need");
    };
    found
}

/// `unshare` for a namespace of this kind, such as `--net`.
#[track_caller]
pub fn unshare(kind: &str) -> Command {
    let tried = Command::new(tool("unshare")).args([kind, "true"]).output();
    assert!(tried.unwrap().status.success(), "namespaces need root");
    let mut command = Command::new(tool("unshare"));
    command.arg(kind);
    command
}

/// Writes a shell script. Another process does so: had this one the file open, a child that is being spawned meanwhile would
/// inherit it, and running the script would fail with `ETXTBSY`.
pub fn write_script(path: &Path, body: &str) {
    let write = r#"printf '#!/bin/sh\n%s\n' "$1" >"$0" && chmod +x "$0""#;
    let mut shell = Command::new("/bin/sh");
    let written = shell.args(["-c", write]).arg(path).arg(body).status();
    assert!(written.unwrap().success());
}

/// A folder whose `node_modules` has these packages, from the registry of npm.
pub fn npm_packages(packages: &[&str]) -> PathBuf {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(packages.join("+"));
    if !folder.join("package-lock.json").is_file() {
        let mut npm = Command::new(tool("npm"));
        npm.args("install --no-audit --no-fund --ignore-scripts --prefix".split(' '));
        let installed = npm.arg(&folder).args(packages).output().unwrap();
        let complaints = String::from_utf8_lossy(&installed.stderr);
        assert!(installed.status.success(), "{complaints}");
    }
    folder
}

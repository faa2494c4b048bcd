//! Results, on standard output or in files.

use hamlet_base::{
    error::{Failure, Kind},
    os::{disk, terminal::has_colours},
    text::printable,
};
use qrcode::{EcLevel, QrCode, render::unicode::Dense1x2};
use serde::Serialize;
use std::{
    io::{self, ErrorKind, IsTerminal, Write},
    ops::ControlFlow,
    path::Path,
};

/// Writes a result for people to standard output.
pub(super) fn print(text: &str) -> Result<(), Failure> {
    super::logs::flush();
    written(Path::new("-"), to_stdout(&shown(text)))
}

/// Writes a part of a result for people to standard output. Breaks if nobody reads it any more.
pub(super) fn print_more(text: &str) -> Result<ControlFlow<()>, Failure> {
    write_more(shown(text).as_bytes())
}

/// The same for data, which only a terminal does not get byte for byte.
pub(super) fn data(bytes: &[u8]) -> Result<ControlFlow<()>, Failure> {
    match io::stdout().is_terminal() {
        true => print_more(&String::from_utf8_lossy(bytes).replace('\t', "  ")),
        false => write_more(bytes),
    }
}

fn write_more(bytes: &[u8]) -> Result<ControlFlow<()>, Failure> {
    let mut stdout = io::stdout().lock();
    let result = stdout.write_all(bytes).and_then(|()| stdout.flush());
    match result {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(ControlFlow::Break(())),
        result => written(Path::new("-"), result).map(ControlFlow::Continue),
    }
}

/// Writes a result as JSON to a file, or to standard output if the path is `-`. Results hold secrets and records, so a new file is private.
pub(super) fn json(path: &Path, value: &impl Serialize) -> Result<(), Failure> {
    // Again, since the command may have made the file meanwhile.
    hamlet_outputs::spare_stored("the result", path)
        .map_err(|problem| Failure::new(Kind::Configuration, problem))?;
    let mut text =
        serde_json::to_string_pretty(value).map_err(|error| Failure::new(Kind::Failed, error))?;
    text.push('\n');
    let result = match path.as_os_str() == "-" {
        true => to_stdout(&text),
        false => disk::write(path, text),
    };
    written(path, result)
}

/// Writes a link's QR code, if standard output is a terminal.
pub(super) fn qr_code(link: &str) -> Result<(), Failure> {
    let code = || QrCode::with_error_correction_level(link, EcLevel::L);
    let Some(Ok(code)) = has_colours(&io::stdout()).then(code) else {
        return Ok(());
    };
    // Black on white, whatever colours the terminal has.
    let lines = code.render::<Dense1x2>().build();
    let lines = lines
        .lines()
        .map(|line| format!("\x1b[30;107m{line}\x1b[0m\n"));
    written(
        Path::new("-"),
        to_stdout(&format!("\n{}\n", lines.collect::<String>())),
    )
}

/// A time in milliseconds since 1970, to the minute.
pub(super) fn utc(unix_ms: u64) -> String {
    let at = time::UtcDateTime::from_unix_timestamp((unix_ms / 1000) as i64);
    let at = at.unwrap_or(time::UtcDateTime::MAX);
    format!("{} {:02}:{:02} UTC", at.date(), at.hour(), at.minute())
}

/// Makes lines with text from outside safe for a terminal.
fn shown(text: &str) -> String {
    let lines: Vec<String> = text.split('\n').map(printable).collect();
    lines.join("\n")
}

fn to_stdout(text: &str) -> io::Result<()> {
    let mut stdout = io::stdout().lock();
    match stdout
        .write_all(text.as_bytes())
        .and_then(|()| stdout.flush())
    {
        // The reader, such as `head`, has seen enough.
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
        result => result,
    }
}

fn written(path: &Path, result: io::Result<()>) -> Result<(), Failure> {
    result.map_err(|error| {
        let text = format!("cannot write the result to {}: {error}", path.display());
        Failure::new(Kind::Failed, text)
    })
}

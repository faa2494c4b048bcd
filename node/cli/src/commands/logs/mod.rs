//! Log lines on standard error.

mod queue;

use hamlet_base::{os::terminal::has_colours, text::printable};
use hamlet_peer::config::{ConfigFile, DEFAULT_LOG, LogFormat, LogSettings};
use queue::Queue;
use std::{io, sync::LazyLock};
use tracing_subscriber::{EnvFilter, field::MakeExt, fmt::format};

static QUEUE: LazyLock<Queue> = LazyLock::new(Queue::default);

/// Begins to log as command line, environment and configuration file say, in this order.
pub(super) fn begin(settings: &LogSettings, file: &ConfigFile) {
    let level = settings.log.as_deref().or(file.log_level.as_deref());
    let format = settings.log_format.or(file.log_format).unwrap_or_default();
    let filter = EnvFilter::builder().parse_lossy(directives(level.unwrap_or(DEFAULT_LOG)));
    let logs = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_ansi(has_colours(&io::stderr()))
        .with_writer(|| &*QUEUE);
    // Names and reasons may come from other peers.
    let fields = format::debug_fn(|writer, field, value| {
        let value = printable(&format!("{value:?}"));
        match field.name() {
            "message" => write!(writer, "{value}"),
            name => write!(writer, "{name}={value}"),
        }
    });
    // It is begun once per process; a second time would change nothing.
    let begun = match format {
        LogFormat::Text => logs.fmt_fields(fields.delimited(" ")).try_init(),
        LogFormat::Json => logs.json().flatten_event(true).try_init(),
    };
    if begun.is_ok() {
        let tell = |dropped| {
            tracing::warn!(
                dropped,
                "lines of this log were dropped while nobody read it"
            )
        };
        std::thread::spawn(move || QUEUE.write_to(io::stderr(), tell));
    }
}

/// Waits until what was logged is written, unless nobody reads it.
pub(super) fn flush() {
    QUEUE.drain();
}

/// A level alone is about Hamlet; libraries speak up when something is wrong.
fn directives(level: &str) -> String {
    match level.to_ascii_lowercase().as_str() {
        level @ ("info" | "debug" | "trace") => {
            format!("warn,hamlet={level},mpeg2ts_reader=error,yamux=error")
        }
        // The manual has shown this target.
        _ => level.replace("hamlet_node::transport", "hamlet_transport"),
    }
}

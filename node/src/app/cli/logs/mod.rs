//! Log lines on standard error.

mod queue;

use crate::{
    config::{ConfigFile, DEFAULT_LOG, LogFormat, LogSettings, printable},
    os::terminal::has_colours,
};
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
            format!(
                "warn,hamlet={level},hamlet_node={level},hamlet_overlay={level},mpeg2ts_reader=error,yamux=error"
            )
        }
        _ => level
            .split(',')
            .map(with_moved)
            .collect::<Vec<_>>()
            .join(","),
    }
}

/// Targets under which earlier releases logged, and where these modules are now.
const MOVED: [(&str, &str); 20] = [
    ("hamlet::", "hamlet_node::app::"),
    ("hamlet_node::agreement", "hamlet_node::storage::journal"),
    ("hamlet_node::bench", "hamlet_node::app::bench"),
    ("hamlet_node::cli", "hamlet_node::app::cli"),
    ("hamlet_node::control::client", "hamlet_node::api::client"),
    ("hamlet_node::control", "hamlet_node::api::http"),
    ("hamlet_node::data", "hamlet_node::storage::data"),
    ("hamlet_node::demo", "hamlet_node::app::demo"),
    ("hamlet_node::ingest", "hamlet_node::media::ingest"),
    ("hamlet_node::journal", "hamlet_node::storage::journal"),
    ("hamlet_node::kafka", "hamlet_node::api::kafka"),
    ("hamlet_node::media::playback::mp4", "hamlet_media::mp4"),
    ("hamlet_node::media::ts", "hamlet_media::ts"),
    ("hamlet_node::playback::mp4", "hamlet_media::mp4"),
    ("hamlet_node::playback", "hamlet_node::media::playback"),
    ("hamlet_node::service", "hamlet_node::node"),
    ("hamlet_node::tally", "hamlet_node::driver::tally"),
    (
        "hamlet_node::transport::swarm::port_mapping",
        "hamlet_node::transport::swarm::nat::port_mapping",
    ),
    (
        "hamlet_node::transport::swarm::relay",
        "hamlet_node::transport::swarm::nat::relay",
    ),
    ("hamlet_node::ts", "hamlet_media::ts"),
];

/// A directive for its target's present name.
fn with_moved(directive: &str) -> String {
    let renamed =
        |(old, new): &(&str, &str)| Some(format!("{new}{}", directive.trim().strip_prefix(old)?));
    MOVED
        .iter()
        .find_map(renamed)
        .unwrap_or_else(|| directive.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_for_earlier_releases_select_the_same_modules() {
        assert_eq!(
            directives(
                "warn,hamlet_node::control::guard=debug, hamlet::flow=trace,hamlet_node::transport=info"
            ),
            "warn,hamlet_node::api::http::guard=debug,hamlet_node::app::flow=trace,hamlet_node::transport=info"
        );
    }
}

//! The terminal.

use std::io::IsTerminal;

/// Whether a stream is a terminal that understands ANSI escape codes. The console of Windows does so only once it is asked to.
pub(crate) fn has_colours(stream: &impl IsTerminal) -> bool {
    stream.is_terminal() && anstyle_query::windows::enable_ansi_colors() != Some(false)
}

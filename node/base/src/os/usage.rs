//! The resources of this process.

use std::{io, time::Duration};

/// The processor time of all threads so far, if the system tells it.
pub fn cpu_time() -> Option<Duration> {
    Some(cpu_time::ProcessTime::try_now().ok()?.as_duration())
}

/// The peak memory of this process in bytes. Only Linux tells it.
pub fn peak_rss_bytes() -> Option<u64> {
    parse_peak_rss(&std::fs::read_to_string("/proc/self/status").ok()?)
}

fn parse_peak_rss(status: &str) -> Option<u64> {
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:"))?;
    let kib: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kib * 1024)
}

/// Raises the limit on open files as far as the system allows, and returns it. Windows has none.
pub fn raise_file_limit() -> io::Result<u64> {
    let raised = rlimit::increase_nofile_limit(u64::MAX);
    // Some systems refuse, but have a limit that is high enough anyway.
    #[cfg(unix)]
    let raised = raised.or_else(|_| rlimit::Resource::NOFILE.get_soft());
    raised
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_peak_is_found_among_other_fields() {
        assert_eq!(
            parse_peak_rss("VmPeak:\t9 kB\nVmHWM:\t   12 kB\n"),
            Some(12_288)
        );
        assert_eq!(parse_peak_rss("VmHWM: x"), None);
    }
}

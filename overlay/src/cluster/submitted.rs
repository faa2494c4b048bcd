//! When this member may submit the same kind of command again.

use crate::base::time::Time;

/// The last command of a kind.
///
/// While the log does not move, the command is pending, and the engine keeps resending it to every member. Submitting it
/// once more would only burden a cluster that decides nothing.
#[derive(Default)]
pub(super) struct Submitted {
    until: Time,
    height: Option<u64>,
}

impl Submitted {
    /// Submitted when the log had this height; not to be repeated before that time.
    pub fn new(height: u64, until: Time) -> Submitted {
        Submitted {
            until,
            height: Some(height),
        }
    }

    /// When it may be repeated, given the log's height.
    pub fn again_at(&self, height: u64) -> Time {
        match self.height == Some(height) {
            true => Time::NEVER,
            false => self.until,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::time::Duration;

    #[test]
    fn commands_are_not_repeated_before_the_log_moves() {
        let second = |second| Time::ZERO + Duration::from_secs(second);
        assert_eq!(Submitted::default().again_at(0), Time::ZERO);
        let submitted = Submitted::new(7, second(4));
        assert_eq!(submitted.again_at(7), Time::NEVER);
        assert_eq!(submitted.again_at(8), second(4));
    }
}

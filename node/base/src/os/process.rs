//! Child processes that do not outlive their use.

use std::{
    io,
    path::Path,
    process::{ExitStatus, Stdio},
};
use tokio::process::{Child, ChildStdin, Command};

/// Runs a program for as long as standard input is open. The program reads `$INPUT`.
const UNTIL_EOF: &str =
    r#"printf %s "$INPUT" | "$@" & exec >&-; read -r _; kill -9 $! 2>/dev/null; wait $!"#;

/// A child and all that it starts. They do not get Ctrl-C, and are killed when this is dropped.
pub struct ProcessGroup {
    pub child: Child,
    /// The standard input of a supervised program.
    lifeline: Option<ChildStdin>,
    /// The system kills its processes when its last handle is closed.
    #[cfg(windows)]
    _job: win32job::Job,
}

impl ProcessGroup {
    #[cfg(unix)]
    pub fn spawn(command: &mut Command) -> io::Result<ProcessGroup> {
        Ok(ProcessGroup {
            child: command.process_group(0).spawn()?,
            lifeline: None,
        })
    }

    #[cfg(windows)]
    pub fn spawn(command: &mut Command) -> io::Result<ProcessGroup> {
        use win32job::{ExtendedLimitInfo, Job};
        const CREATE_NEW_PROCESS_GROUP: u32 = 0x200;
        let job = Job::create_with_limit_info(ExtendedLimitInfo::new().limit_kill_on_job_close())?;
        let child = command
            .creation_flags(CREATE_NEW_PROCESS_GROUP)
            .kill_on_drop(true)
            .spawn()?;
        if let Some(Err(error)) = child.raw_handle().map(|it| job.assign_process(it as isize)) {
            tracing::debug!(%error, "a child is in no job; it may have ended already");
        }
        Ok(ProcessGroup {
            child,
            lifeline: None,
            _job: job,
        })
    }

    /// Starts a program that ends even if this process is killed. One that neither reads nor writes would not notice that.
    /// On Unix it reads `input`, which other accounts cannot see, as they can its arguments.
    pub fn supervise(
        program: &Path,
        input: &str,
        configure: impl FnOnce(&mut Command) -> &mut Command,
    ) -> io::Result<ProcessGroup> {
        let mut command = Command::new(if cfg!(unix) { "sh".as_ref() } else { program });
        if cfg!(unix) {
            command.args(["-c", UNTIL_EOF, "sh"]).arg(program);
            command.env("INPUT", input);
        }
        let mut group = ProcessGroup::spawn(configure(&mut command).stdin(Stdio::piped()))?;
        group.lifeline = group.child.stdin.take();
        Ok(group)
    }

    /// Waits until the child has ended. A supervised one is killed.
    pub async fn end(&mut self) -> io::Result<ExitStatus> {
        if self.lifeline.take().is_some() && cfg!(windows) {
            // It may have ended by itself.
            let _ = self.child.start_kill();
        }
        self.child.wait().await
    }
}

#[cfg(unix)]
impl Drop for ProcessGroup {
    fn drop(&mut self) {
        use rustix::process::{Pid, Signal, kill_process_group};
        // The shell kills a supervised program, and reaps it.
        let id = self.child.id().filter(|_| self.lifeline.is_none());
        if let Some(group) = id.and_then(|id| Pid::from_raw(id as i32)) {
            // It may have ended by itself.
            let _ = kill_process_group(group, Signal::KILL);
        }
    }
}

//! Tasks that a node cannot do without, and work that blocks.

use futures::FutureExt;
use std::{
    panic::{AssertUnwindSafe, resume_unwind},
    sync::LazyLock,
};
use tokio::{
    sync::watch,
    task::{JoinHandle, spawn_blocking},
};

/// The first vital task of this process that has panicked.
static DIED: LazyLock<watch::Sender<Option<&str>>> = LazyLock::new(watch::Sender::default);

/// A task whose panic ends the program, so that its service restarts it. That of one connection or request is not vital.
pub fn vital<T>(name: &'static str, task: impl Future<Output = T>) -> impl Future<Output = T> {
    AssertUnwindSafe(task).catch_unwind().map(move |ended| {
        ended.unwrap_or_else(|panic| {
            note_death(name);
            resume_unwind(panic)
        })
    })
}

pub fn spawn_vital<T: Send + 'static>(
    name: &'static str,
    task: impl Future<Output = T> + Send + 'static,
) -> JoinHandle<T> {
    tokio::spawn(vital(name, task))
}

pub fn note_death(name: &'static str) {
    tracing::error!("the task for {name} has panicked");
    DIED.send_modify(|first| *first = first.or(Some(name)));
}

/// Waits until a vital task has panicked, and returns its name.
pub async fn died() -> &'static str {
    let mut died = DIED.subscribe();
    let name = died.wait_for(Option::is_some).await;
    name.ok().and_then(|it| *it).unwrap_or_default()
}

/// Does work that waits for the disk or a terminal on a thread of its own. `clippy.toml` lists what belongs here.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match spawn_blocking(work).await.map_err(|it| it.try_into_panic()) {
        Ok(done) => done,
        Err(Ok(panic)) => resume_unwind(panic),
        // The runtime ends.
        Err(Err(_)) => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_the_panic_of_a_vital_task_is_told() {
        spawn_vital("returning", async {}).await.unwrap();
        spawn_vital("waiting", std::future::pending::<()>()).abort();
        tokio::spawn(async { panic!() }).await.unwrap_err();
        assert_eq!(died().now_or_never(), None);
        spawn_vital("failing", blocking(|| panic!()))
            .await
            .unwrap_err();
        assert_eq!(died().now_or_never(), Some("failing"));
    }
}

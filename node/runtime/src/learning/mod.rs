//! Learning on the live network: this node's part in tasks that peers learn together.
//!
//! [`Learning`] drives the [tasks](Tasks) of the node's peer, and keeps its models in [`store`]. Rows are read from the
//! user's file and stay in memory; only models travel, behind everything that streams need.

pub mod routes;
#[allow(clippy::disallowed_methods)]
pub mod store;

use bytes::Bytes;
use hamlet_base::{
    error::{Failure, Kind, kind_of},
    text,
};
use hamlet_gossip_learning::{
    Rows,
    data::{Reading, Source},
    peer::{Answer as Done, Request},
};
use hamlet_live_learning::{
    message::MAX_TASKS,
    participant::{Answer, Floor, Participant, Progress},
    task::{Own, Task, TaskError, Terms},
    tasks::{TICK, Tasks},
};
use hamlet_overlay::{
    base::{
        hash::Hash,
        identity::{Ed25519Signer, PeerId},
    },
    network::genesis::Network,
};
use hamlet_peer::{
    driver::{PeerHandle, Stopped},
    storage::data::{Folder, SecretKey},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use store::{Part, Store};
use tokio::{
    sync::{Notify, mpsc},
    time::{interval, timeout},
};

/// How often models are saved.
const KEEP_EVERY: Duration = Duration::from_secs(10);
/// How long the owner of a model waits for something to do before it asks again.
const TIMEOUT: Duration = Duration::from_secs(20);

/// The learning tasks of a node.
#[derive(Debug)]
pub struct Learning {
    network: Arc<Network>,
    folder: PathBuf,
    handle: PeerHandle,
    tasks: Mutex<Tasks>,
    /// Told when rounds begin: owners of models may wait for that.
    rounds: Notify,
    /// Told when a task is joined: a node without tasks does not wake for ticks.
    joined: Notify,
}

impl Learning {
    /// Goes on with the tasks of this data folder, and takes part until the peer stops.
    ///
    /// # Errors
    /// When the folder cannot be read, or the peer has stopped. A single damaged task is left out with a warning.
    pub async fn start(
        handle: PeerHandle,
        network: Arc<Network>,
        folder: &Path,
    ) -> Result<Arc<Learning>, Failure> {
        let learning = Arc::new(Learning {
            network,
            folder: folder.to_owned(),
            tasks: Mutex::default(),
            rounds: Notify::new(),
            joined: Notify::new(),
            handle: handle.clone(),
        });
        for store in Store::list(folder)? {
            match learning.resume(&store) {
                Ok(part) => learning.tasks().join(part),
                Err(problem) => tracing::warn!("a learning task is left out: {problem}"),
            }
        }
        let frames = handle.learn().await?;
        hamlet_base::tasks::spawn_vital("learning", learning.clone().run(frames));
        Ok(learning)
    }

    fn resume(&self, store: &Store) -> Result<Participant, Failure> {
        let (text, part) = store.read()?;
        let task = read_task(&text, self.network.id())?;
        let (rows, trouble) = match rows(&task.terms, part.data.as_deref()) {
            Ok(rows) => (rows, None),
            Err(problem) => {
                // The models are worth passing on without the rows.
                tracing::warn!("this peer does not learn until it joins the task again: {problem}");
                (no_rows(&task.terms), Some(problem.to_string()))
            }
        };
        let mut made = self.part(task, rows, part.floor, store)?;
        made.trouble = trouble.or(made.trouble);
        Ok(made)
    }

    fn part(
        &self,
        task: Task,
        rows: (Rows, Vec<String>),
        floor: Floor,
        store: &Store,
    ) -> Result<Participant, Failure> {
        let seed = getrandom::u64().map_err(|error| Failure::new(Kind::Failed, error))?;
        Ok(Participant::seeded(
            task,
            rows,
            floor,
            self.handle.id(),
            store.models(),
            seed,
        ))
    }

    fn tasks(&self) -> MutexGuard<'_, Tasks> {
        self.tasks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes part from now on, restarts included, in the task that was [offered](Store::offer) under this name.
    ///
    /// # Errors
    /// When there is none, it is no task of this network, or the rows do not fit it. Then all is as it was.
    pub fn join(&self, task: Hash) -> Result<Progress, Failure> {
        let store = Store::of(&self.folder, task);
        let joined = self.take_up(&store);
        if joined.is_err() {
            store.decline();
        }
        joined
    }

    /// Passes on the models of a task that only their owner can read, who may [learn](Learning::request) beside the node.
    ///
    /// # Errors
    /// As those of [`Learning::join`].
    #[expect(clippy::disallowed_methods, reason = "it is listed itself")]
    pub fn carry(&self, text: &str, floor: Floor) -> Result<Progress, Failure> {
        let task = Task::read(text, self.network.id()).map_err(wrong)?;
        if !task.terms.is_own() {
            let problem = "this task has a model of Hamlet's own: `hamlet learn join TASK --data FILE` takes part";
            return Err(Failure::new(Kind::Refused, problem));
        }
        let part = Part { data: None, floor };
        Store::of(&self.folder, task.name).offer(text, &part)?;
        self.join(task.name)
    }

    fn take_up(&self, store: &Store) -> Result<Progress, Failure> {
        let (text, part) = store.offered()?;
        let task = read_task(&text, self.network.id())?;
        let name = task.name;
        let rows = rows(&task.terms, part.data.as_deref())?;
        let made = self.part(task, rows, part.floor, store)?;
        let progress = made.progress();
        let mut tasks = self.tasks();
        if !tasks.has_room(name) {
            let problem =
                format!("this peer takes part in {MAX_TASKS} tasks already: leave one first");
            return Err(Failure::new(Kind::Refused, problem));
        }
        store.accept()?;
        tasks.join(made);
        self.joined.notify_one();
        Ok(progress)
    }

    /// Takes part no more, and forgets the models.
    ///
    /// # Errors
    /// When it did not take part, or the disk refuses.
    pub fn leave(&self, task: Hash) -> Result<Progress, Failure> {
        let progress = self.tasks().get(task).map(Participant::progress);
        let progress = progress.ok_or_else(|| no_part(task))?;
        Store::of(&self.folder, task).remove()?;
        self.tasks().leave(task);
        Ok(progress)
    }

    /// The state of all tasks.
    pub fn progress(&self) -> Vec<Progress> {
        self.tasks().iter().map(Participant::progress).collect()
    }

    /// Asks the models of a task: names of columns with their cells.
    ///
    /// # Errors
    /// When the peer takes no part, or the question does not fit the task.
    pub fn ask(&self, task: Hash, question: &BTreeMap<String, String>) -> Result<Answer, Failure> {
        let tasks = self.tasks();
        let part = tasks.get(task).ok_or_else(|| no_part(task))?;
        if part.task().terms.is_own() {
            let problem =
                "only its owner can read this task's model: ask in Python, where it learns";
            return Err(Failure::new(Kind::Refused, problem));
        }
        let answer = part.ask(question);
        answer.map_err(|error| Failure::new(Kind::Input, error))
    }

    /// Writes a task for a model that only its owner can read, signed by this peer.
    ///
    /// # Errors
    /// When there can be no such task.
    pub fn write_own(&self, own: Own) -> Result<Task, Failure> {
        let key = SecretKey::read(&Folder::at(&self.folder).key())?;
        let terms = Terms::of_own(own, unix_ms(), &self.handle.network());
        let signer = Ed25519Signer::from_secret(&key.secret());
        Task::sign(terms, &self.network, &signer).map_err(wrong)
    }

    /// Takes in the work that the owner of a task's model has `done`, and waits a while for the next request.
    ///
    /// # Errors
    /// When the peer takes no part, or what was done does not fit.
    pub async fn request(
        &self,
        task: Hash,
        done: Option<Done>,
    ) -> Result<Option<Request>, Failure> {
        let next = || {
            let mut tasks = self.tasks();
            let part = tasks.get_mut(task).ok_or_else(|| no_part(task))?;
            Ok(part.request().cloned())
        };
        if let Some(done) = done {
            let mut tasks = self.tasks();
            let part = tasks.get_mut(task).ok_or_else(|| no_part(task))?;
            let taken = part.answer(done);
            taken.map_err(|error| Failure::new(Kind::Input, error))?;
        }
        let waiting = async {
            loop {
                // A round that begins after the look is not missed.
                let round = self.rounds.notified();
                match next() {
                    Ok(None) => round.await,
                    found => return found,
                }
            }
        };
        timeout(TIMEOUT, waiting).await.unwrap_or(Ok(None))
    }

    async fn run(self: Arc<Learning>, mut frames: mpsc::Receiver<(PeerId, Bytes)>) {
        let (mut ticks, mut keeping) = (interval(TICK), interval(KEEP_EVERY));
        loop {
            let is_idle = self.tasks().is_idle();
            let done = tokio::select! {
                frame = frames.recv() => match frame {
                    Some((from, body)) => {
                        self.tasks().hear(from, &body, unix_ms());
                        Ok(())
                    }
                    None => return,
                },
                _ = ticks.tick(), if !is_idle => self.act().await,
                () = self.joined.notified() => {
                    ticks.reset_immediately();
                    Ok(())
                }
                _ = keeping.tick() => {
                    self.keep().await;
                    Ok(())
                }
            };
            if done.is_err() {
                self.keep().await;
                return;
            }
        }
    }

    /// Does what is due.
    async fn act(&self) -> Result<(), Stopped> {
        let now = unix_ms();
        if !self.tasks().is_due(now) {
            return Ok(());
        }
        let status = self.handle.status().await?;
        let linked: BTreeSet<PeerId> = status.learners.iter().copied().collect();
        let messages = self.tasks().act(now, &linked, &status.around);
        self.rounds.notify_waiters();
        for (to, body) in messages {
            self.handle.teach(to, body).await?;
        }
        Ok(())
    }

    /// Saves the models of all tasks. Nobody else waits for the disk meanwhile.
    pub async fn keep(&self) {
        let models: Vec<_> = (self.tasks().iter())
            .map(|part| (part.task().name, part.learned()))
            .collect();
        let folder = self.folder.clone();
        let write = move || {
            let written = models
                .into_iter()
                .map(|(name, learned)| (name, Store::of(&folder, name).keep(&learned)));
            written.collect::<Vec<_>>()
        };
        let written = tokio::task::spawn_blocking(write).await;
        for (name, outcome) in written.unwrap_or_default() {
            if let Some(part) = self.tasks().get_mut(name) {
                note_kept(part, outcome);
            }
        }
    }
}

/// How a message begins that says that models cannot be saved.
const UNSAVED: &str = "the models cannot be saved";

/// Takes note of whether a part's models could be saved.
fn note_kept(part: &mut Participant, outcome: Result<(), Failure>) {
    let trouble = outcome.err().map(|problem| format!("{UNSAVED}: {problem}"));
    let was_unsaved = (part.trouble.as_ref()).is_some_and(|now| now.starts_with(UNSAVED));
    if let Some(trouble) = trouble
        .as_ref()
        .filter(|new| part.trouble.as_ref() != Some(new))
    {
        tracing::warn!("{trouble}");
    }
    if trouble.is_some() || was_unsaved {
        part.trouble = trouble;
    }
}

/// Reads the text of a task for this network, however an editor saved it.
///
/// # Errors
/// When it is no task, was changed, or belongs to another network.
pub fn read_task(text: &[u8], network: Hash) -> Result<Task, Failure> {
    let text = text::decode(text).map_err(|error| wrong(TaskError::NotATask(error.to_string())))?;
    Task::read(&text, network).map_err(wrong)
}

fn wrong(error: TaskError) -> Failure {
    Failure::new(Kind::Input, error)
}

/// Reads a table of rows, whatever program saved it.
///
/// # Errors
/// When the file cannot be read, or is no table.
#[expect(clippy::disallowed_methods, reason = "at the start, or in `join`")]
pub fn table(path: &Path) -> Result<Source, Failure> {
    let place = path.display();
    let file = File::open(path).map_err(|error| {
        Failure::new(
            kind_of(&error, Kind::Input),
            format!("cannot read {place}: {error}"),
        )
    })?;
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let read = Reading::default().read(&name, file);
    read.map_err(|error| Failure::new(Kind::Input, error))
}

fn no_rows(terms: &Terms) -> (Rows, Vec<String>) {
    (Rows::dense(terms.encoder.names().len()), Vec::new())
}

/// The rows of a peer that learns from this file, with notes about them; none without a file.
fn rows(terms: &Terms, data: Option<&Path>) -> Result<(Rows, Vec<String>), Failure> {
    let Some(path) = data else {
        return Ok(no_rows(terms));
    };
    let name = path.display().to_string();
    terms.rows(&table(path)?, &name).map_err(wrong)
}

fn no_part(task: Hash) -> Failure {
    let problem =
        format!("this peer takes no part in task {task}: `hamlet learn join` begins that");
    Failure::new(Kind::Refused, problem)
}

fn unix_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| since.as_millis() as u64)
}

//! `hamlet learn`

use super::{
    folder::{FolderArguments, NodeArguments},
    output,
};
use crate::client::Client;
use clap::{Args, Subcommand};
use hamlet_base::error::{Failure, Kind};
use hamlet_live_learning::{
    participant::{Answer, Floor, Progress},
    task::{NewTask, ROWS_LEAST, Task},
};
use hamlet_overlay::base::{duration, identity::Ed25519Signer};
use hamlet_peer::{config::LogSettings, storage::data::SecretKey};
use hamlet_runtime::learning::{
    read_task,
    routes::About,
    store::{Part, Store},
    table,
};
use std::{
    collections::BTreeMap,
    fmt::Write as _,
    fs, io,
    path::{Path, PathBuf},
    time::{SystemTime, UNIX_EPOCH},
};

/// Learn together with other peers, from rows that never leave their owner
///
/// Models travel over the network and learn at every peer that has rows. Each peer keeps two: one of people like it, and one
/// of everybody.
///
/// Example, with a table `survey.csv` whose columns name what is asked, and a running node in `me`:
///
///   hamlet learn new --label 'log10(Salary)' --like survey.csv -o salaries.task --folder me
///
///   hamlet learn join salaries.task --data mine.csv --folder me
///
///   hamlet learn ask salaries.task YearsCodedJob=10 --folder me
#[derive(Subcommand, Debug)]
pub(super) enum Command {
    New(New),
    Join(JoinTask),
    /// Show the tasks that this peer takes part in: errors on its own rows, and partners
    Show(NodeArguments),
    Ask(Ask),
    /// Take part in a task no more, and forget its models
    Leave(Leave),
}

/// Write a learning task: all that its peers agree on
///
/// It describes the columns of a table like the one that you name, and the model. The file holds none of its rows; what it
/// tells about them is printed.
#[derive(Args, Debug)]
pub(super) struct New {
    /// The column to learn, or `log10(COLUMN)`
    #[arg(long, value_name = "COLUMN")]
    label: String,
    /// A table with the columns that all peers will have, such as a public survey
    #[arg(long, value_name = "FILE")]
    like: PathBuf,
    /// Columns to leave out, separated by commas
    #[arg(long, value_name = "COLUMNS", value_delimiter = ',')]
    without: Vec<String>,
    /// The model: `linear` for numbers, `pegasos` or `logistic` for classes, or `mlp`, a small neural network
    #[arg(long, value_name = "MODEL")]
    model: Option<String>,
    /// How long a round lasts [default: as long as models take that may use a twentieth of a stream's rate]
    #[arg(long, value_name = "SECONDS", value_parser = parse_round)]
    round: Option<f64>,
    /// The file to write
    #[arg(long, short, value_name = "FILE")]
    output: PathBuf,
    #[command(flatten)]
    folder: FolderArguments,
}

/// Take part in a task with the running node, restarts included
#[derive(Args, Debug)]
pub(super) struct JoinTask {
    /// The task, as `hamlet learn new` wrote it
    #[arg(value_name = "TASK")]
    task: PathBuf,
    /// A table with this peer's rows. The node reads it where it is and copies nothing; without it, the peer passes models on
    #[arg(long, value_name = "FILE")]
    data: Option<PathBuf>,
    /// The fewest rows to learn from in a step, whatever the task says: from fewer, single rows could be recovered
    #[arg(long, value_name = "COUNT", default_value_t = ROWS_LEAST, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    min_rows: u32,
    /// Noise on every step, as a share of its length: it hides the rows that remain visible in a sum of ten. 0 turns it off
    #[arg(long, value_name = "SHARE", default_value_t = Floor::default().noise, value_parser = share)]
    noise: f32,
    #[command(flatten)]
    node: NodeArguments,
}

/// Ask the models of a task: people like me, and everybody
#[derive(Args, Debug)]
pub(super) struct Ask {
    /// The task
    #[arg(value_name = "TASK")]
    task: PathBuf,
    /// Known values, such as YearsCodedJob=10; for other columns the mean is taken
    #[arg(value_name = "COLUMN=VALUE")]
    question: Vec<String>,
    #[command(flatten)]
    node: NodeArguments,
}

#[derive(Args, Debug)]
pub(super) struct Leave {
    /// The task, or its name as `hamlet learn show` prints it
    #[arg(value_name = "TASK")]
    task: PathBuf,
    #[command(flatten)]
    node: NodeArguments,
}

pub(super) async fn run(log: &LogSettings, command: &Command) -> Result<(), Failure> {
    match command {
        Command::New(new) => new.run(),
        Command::Join(join) => {
            let client = join.node.connect(log).await?;
            let part = Part {
                data: join.data.as_deref().map(absolute).transpose()?,
                floor: Floor {
                    rows_least: join.min_rows,
                    noise: join.noise,
                },
            };
            let folder = join.node.folder.folder();
            let task = read_task(&bytes(&join.task)?, folder.network()?.id())?;
            Store::of(folder.path(), task.name).offer(&task.text(), &part)?;
            let joined = client.learn(&About::of(&task)).await?;
            join.node.write(&joined, || joined_text(&joined))
        }
        Command::Show(node) => {
            let tasks = node.connect(log).await?.learning().await?;
            node.write(&tasks, || match tasks.is_empty() {
                true => {
                    "this peer takes part in no task: `hamlet learn join` begins that\n".to_owned()
                }
                false => tasks.iter().map(task_text).collect::<Vec<_>>().join("\n"),
            })
        }
        Command::Ask(ask) => {
            let client = ask.node.connect(log).await?;
            let mut question = BTreeMap::new();
            for item in &ask.question {
                let (column, value) = item.split_once('=').ok_or_else(|| {
                    let problem = format!(
                        "invalid question `{item}`: expected COLUMN=VALUE, as in YearsCodedJob=10"
                    );
                    Failure::new(Kind::Input, problem)
                })?;
                question.insert(column.to_owned(), value.to_owned());
            }
            let task = name(&client, &ask.node, &ask.task).await?;
            let answer = client.ask_models(&About { task, question }).await?;
            ask.node.write(&answer, || answer_text(&answer))
        }
        Command::Leave(leave) => {
            let client = leave.node.connect(log).await?;
            let task = name(&client, &leave.node, &leave.task).await?;
            let question = BTreeMap::new();
            let left = client.stop_learning(&About { task, question }).await?;
            leave.node.write(&left, || {
                format!(
                    "this peer has left the task and forgotten its models of {}\n",
                    left.label
                )
            })
        }
    }
}

impl New {
    fn run(&self) -> Result<(), Failure> {
        let folder = self.folder.folder();
        let network = folder.network()?;
        let signer = Ed25519Signer::from_secret(&SecretKey::read(&folder.key())?.secret());
        let survey = table(&self.like)?;
        let since = SystemTime::now().duration_since(UNIX_EPOCH);
        let now = since.map_or(0, |since| since.as_millis() as u64);
        let wish = NewTask {
            label: &self.label,
            model: self.model.as_deref(),
            without: &self.without,
            round: self.round,
        };
        let task = Task::of(&survey, &wish, now, &network, &signer)
            .map_err(|error| Failure::new(Kind::Input, error))?;
        fs::write(&self.output, task.text())
            .map_err(|error| cannot("write", &self.output, &error))?;
        let mut text = format!(
            "wrote {}. It tells everybody who reads it:\n",
            self.output.display()
        );
        for line in task.reveals() {
            let _ = writeln!(text, "  {line}");
        }
        let _ = writeln!(text, "a round lasts {}", seconds(task.terms.round_ms));
        output::print(&text)
    }
}

/// The name of the task in this file; or the task of this name, which may be cut short.
async fn name(client: &Client, node: &NodeArguments, task: &Path) -> Result<String, Failure> {
    if !task.exists() {
        let tasks = client.learning().await?;
        let text = task.to_string_lossy();
        let mut found = tasks.iter().filter(|one| one.task.starts_with(&*text));
        return match (found.next(), found.next()) {
            (Some(one), None) => Ok(one.task.clone()),
            _ => Err(Failure::new(
                Kind::Input,
                format!("{text}: there is no such file, and no one task of this name"),
            )),
        };
    }
    let network = node.folder.folder().network()?.id();
    let task = read_task(&bytes(task)?, network)?;
    Ok(task.name.to_string())
}

fn bytes(path: &Path) -> Result<Vec<u8>, Failure> {
    fs::read(path).map_err(|error| cannot("read", path, &error))
}

fn absolute(path: &Path) -> Result<PathBuf, Failure> {
    fs::canonicalize(path).map_err(|error| cannot("read", path, &error))
}

fn cannot(what: &str, path: &Path, error: &io::Error) -> Failure {
    Failure::new(
        Kind::Input,
        format!("cannot {what} {}: {error}", path.display()),
    )
}

fn share(text: &str) -> Result<f32, String> {
    let share = text
        .parse()
        .ok()
        .filter(|share| (0.0..=100.0).contains(share));
    share.ok_or_else(|| "write a number from 0 to 100, such as 0.5".to_owned())
}

fn seconds(ms: u64) -> String {
    format!("{} s", ms as f64 / 1e3)
}

fn joined_text(joined: &Progress) -> String {
    let mut text = format!(
        "this peer takes part in learning {}, and linked peers can see that\n",
        joined.label
    );
    let mut line = |name: &str, value: &str| _ = writeln!(text, "{name:<10} {value}");
    line(
        "rows",
        &match &joined.notes[..] {
            [] => "none: it passes models on".to_owned(),
            notes => notes.join("; "),
        },
    );
    line("a round", &format!("lasts {}", seconds(joined.round_ms)));
    if let Some(trouble) = &joined.trouble {
        line("attention", trouble);
    }
    text
}

fn task_text(task: &Progress) -> String {
    let mut text = format!("task       {}\n", task.task);
    let mut line = |name: &str, value: &str| _ = writeln!(text, "{name:<10} {value}");
    line(
        "learns",
        &format!("{}, from {} own rows", task.label, task.rows),
    );
    line(
        "round",
        &format!("{}, {} each", task.round, seconds(task.round_ms)),
    );
    let error = |error: Option<f64>| error.map_or("–".to_owned(), |error| format!("{error:.4}"));
    let now = &task.now;
    line(
        "error",
        &format!(
            "people like me {}, everybody {} ({} on the own rows)",
            error(now.local_error),
            error(now.global_error),
            task.error_unit
        ),
    );
    line(
        "seen",
        &format!("{} rows, and {}", now.local_age, now.global_age),
    );
    for partner in &task.partners {
        let (merged, refused) = (partner.accepted, partner.refused);
        line(
            "partner",
            &format!("{} merged {merged}, refused {refused}", partner.peer),
        );
    }
    if task.partners.is_empty() {
        line("partner", "none yet: no linked peer takes part");
    }
    if let Some(trouble) = &task.trouble {
        line("attention", trouble);
    }
    text
}

fn answer_text(answer: &Answer) -> String {
    let mut text = format!(
        "{}\n  people like me  {}\n  everybody       {}\n",
        answer.label, answer.like_me, answer.everybody
    );
    if !answer.assumed.is_empty() {
        let _ = writeln!(text, "the mean was taken for {}", answer.assumed.join(", "));
    }
    text
}

fn parse_round(text: &str) -> Result<f64, &'static str> {
    let round = duration::parse(text, Some(duration::SECOND));
    round
        .map(|it| it.as_secs_f64())
        .ok_or("expected a number of seconds, or a duration such as 500ms")
}

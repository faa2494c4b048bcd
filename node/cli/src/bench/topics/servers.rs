//! Processes that keep one log: Hamlet's nodes, or NATS's servers.

use super::nats::Connection;
use crate::client::RetryingClient;
use bytes::Bytes;
use data_encoding::BASE64;
use hamlet_broker::json::{Append, Change, Producer, Record, Settings};
use hamlet_peer::storage::data::Folder;
use serde_json::json;
use std::{
    cell::RefCell,
    collections::BTreeMap,
    env, fs,
    net::{TcpListener, UdpSocket},
    path::{Path, PathBuf},
    process::Stdio,
    time::{Duration, Instant},
};
use tempfile::TempDir;
use tokio::{
    process::{Child, Command},
    time::{sleep, timeout},
};

pub type Outcome<T = ()> = Result<T, Box<dyn std::error::Error>>;
/// Figures by name.
pub type Rows = Vec<(String, f64)>;

pub const LOG: &str = "log";
const TIMEOUT: Duration = Duration::from_secs(60);

pub struct Servers {
    pub count: u16,
    pub nats: Option<PathBuf>,
    /// Each takes two ports from this one on.
    port: u16,
    children: RefCell<BTreeMap<u16, Child>>,
    folder: TempDir,
}

/// A client of one server.
pub struct Writer {
    pub server: u16,
    id: u16,
    /// The number of its next append.
    pub number: u64,
    connection: Option<Connection>,
}

/// Tries something until it works.
pub async fn retry<T>(mut attempt: impl AsyncFnMut() -> Outcome<T>) -> Outcome<T> {
    let begun = Instant::now();
    loop {
        match timeout(TIMEOUT / 12, attempt()).await {
            Ok(Ok(done)) => return Ok(done),
            failed if begun.elapsed() > TIMEOUT => return failed?,
            _ => sleep(Duration::from_millis(20)).await,
        }
    }
}

/// The median and the 99th percentile.
pub fn percentiles(name: &str, mut times: Vec<Duration>) -> Rows {
    times.sort_unstable();
    let at = |percent: usize| {
        times
            .get(times.len() * percent / 100)
            .map_or(f64::NAN, |time| time.as_secs_f64() * 1e3)
    };
    vec![
        (format!("{name}_median_ms"), at(50)),
        (format!("{name}_p99_ms"), at(99)),
    ]
}

impl Servers {
    pub async fn start(count: u16, nats: Option<&Path>) -> Outcome<Servers> {
        let is_free = |port| {
            TcpListener::bind(("127.0.0.1", port)).is_ok()
                && UdpSocket::bind(("127.0.0.1", port)).is_ok()
        };
        let port = (7_000..9_000)
            .step_by(20)
            .find(|first| (*first..first + 20).all(is_free))
            .ok_or("no ports are free")?;
        let servers = Servers {
            count,
            nats: nats.map(Path::to_owned),
            port,
            children: RefCell::default(),
            folder: TempDir::new()?,
        };
        let words = format!(
            "network new --peers {count} --port {port} --http-port {}",
            port + count
        );
        Command::new(env::current_exe()?)
            .args(words.split(' '))
            .arg(servers.folder.path().join("town"))
            .output()
            .await?;
        (0..count).try_for_each(|server| servers.run(server))?;
        retry(async || match nats {
            None => Ok(servers
                .node(0)
                .create(LOG, &Settings::default())
                .await
                .map(drop)?),
            Some(_) => {
                let stream = json!({ "name": LOG, "num_replicas": count, "storage": "file" });
                let made = servers.connect(0).await?.ask("CREATE.log", stream).await?;
                made.get("error")
                    .map_or(Ok(()), |error| Err(error.to_string().into()))
            }
        })
        .await?;
        for server in 0..count {
            servers.level(server, 0).await?;
        }
        Ok(servers)
    }

    pub fn node(&self, server: u16) -> RetryingClient {
        RetryingClient {
            folder: Folder::at(self.folder.path().join(format!("town/peer-{server}"))),
            timeout: Duration::ZERO,
        }
    }

    async fn connect(&self, server: u16) -> Outcome<Connection> {
        Ok(Connection::open(self.port + self.count + server).await?)
    }

    pub fn run(&self, server: u16) -> Outcome {
        let route = |server| format!("nats://127.0.0.1:{}", self.port + server);
        let routes = (0..self.count).map(route).collect::<Vec<_>>().join(",");
        let (program, words) = match &self.nats {
            None => (env::current_exe()?, "node --no-upnp --folder".to_owned()),
            Some(nats) => {
                let (port, own) = (self.port + self.count + server, route(server));
                (
                    nats.clone(),
                    format!(
                        "-js -a 127.0.0.1 -p {port} -n s{server} --cluster_name c --cluster {own} --routes {routes} -sd"
                    ),
                )
            }
        };
        // Writes to a full disk are to fail, not to end it.
        let mut command = Command::new("sh");
        command
            .args(["-c", "trap '' XFSZ; exec \"$0\" \"$@\""])
            .arg(program)
            .args(words.split(' '))
            .arg(self.node(server).folder.path());
        let child = command
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .kill_on_drop(true)
            .spawn()?;
        self.children.borrow_mut().insert(server, child);
        Ok(())
    }

    pub async fn kill(&self, server: u16) -> Outcome {
        let child = self.children.borrow_mut().remove(&server);
        Ok(child.ok_or("it does not run")?.kill().await?)
    }

    /// Runs a program with the id of a server's process as its last word.
    pub async fn apply(&self, server: u16, program: &str, words: &[&str]) -> Outcome {
        let id = self
            .children
            .borrow()
            .get(&server)
            .and_then(Child::id)
            .ok_or("it does not run")?;
        let status = Command::new(program)
            .args(words)
            .arg(id.to_string())
            .status()
            .await;
        status
            .is_ok_and(|status| status.success())
            .then_some(())
            .ok_or(format!("{program} failed; is it installed?").into())
    }

    /// Deletes all but a server's key and settings.
    pub fn wipe(&self, server: u16) -> Outcome {
        for entry in fs::read_dir(self.node(server).folder.path())? {
            match entry?.path() {
                path if path.is_dir() => fs::remove_dir_all(path)?,
                path if path.extension() == Some("redb".as_ref()) => fs::remove_file(path)?,
                _ => {}
            }
        }
        Ok(())
    }

    /// Waits until a server takes part, and holds the log up to an offset.
    pub async fn level(&self, server: u16, offset: u64) -> Outcome {
        retry(async || {
            let is_level = if self.nats.is_some() {
                let cluster = self
                    .connect(server)
                    .await?
                    .ask("INFO.log", json!({}))
                    .await?["cluster"]
                    .take();
                let (name, mut others) = (
                    format!("s{server}"),
                    cluster["replicas"].as_array().into_iter().flatten(),
                );
                cluster["leader"] == name
                    || others.any(|other| other["name"] == name && other["current"] == true)
            } else {
                let overview = self.node(server).topics().await?;
                overview.writable && overview.topics.iter().any(|topic| topic.held >= offset)
            };
            is_level
                .then_some(())
                .ok_or(format!("server {server} does not get level").into())
        })
        .await
    }

    /// The log by offset, as a server gives it.
    pub async fn read(&self, server: u16) -> Outcome<BTreeMap<u64, Vec<u8>>> {
        let mut all = BTreeMap::new();
        if self.nats.is_some() {
            let mut connection = self.connect(server).await?;
            let last = connection.ask("INFO.log", json!({})).await?["state"]["last_seq"].as_u64();
            for seq in 1..=last.ok_or("the stream has no leader")? {
                if let Some(data) =
                    connection.ask("MSG.GET.log", json!({ "seq": seq })).await?["message"]["data"]
                        .as_str()
                {
                    all.insert(seq, BASE64.decode(data.as_bytes())?);
                }
            }
            return Ok(all);
        }
        loop {
            let page = self
                .node(server)
                .records(LOG, all.len() as u64, u64::MAX, Duration::ZERO)
                .await?;
            all.extend(
                page.records
                    .iter()
                    .map(|record| (record.offset, record.value().to_vec())),
            );
            if page.next >= page.end {
                return Ok(all);
            }
        }
    }
}

impl Writer {
    pub fn new(id: u16, server: u16) -> Writer {
        Writer {
            server,
            id,
            number: 0,
            connection: None,
        }
    }

    /// Appends records so that they count once if this is repeated. Returns the offset of the last.
    pub async fn append(&mut self, servers: &Servers, values: &[Bytes]) -> Outcome<u64> {
        let mut last = 0;
        if servers.nats.is_some() {
            let mut connection = match self.connection.take() {
                Some(connection) => connection,
                None => servers.connect(self.server).await?,
            };
            for (place, value) in values.iter().enumerate() {
                connection
                    .send(LOG, &format!("{}-{}-{place}", self.id, self.number), value)
                    .await?;
            }
            for _ in values {
                let answer = connection.answer().await?;
                last = answer["seq"]
                    .as_u64()
                    .filter(|seq| *seq > 0)
                    .ok_or_else(|| answer.to_string())?;
            }
            self.connection = Some(connection);
        } else {
            let producer = Some(Producer {
                id: self.id.to_string(),
                epoch: 0,
                number: self.number,
            });
            let append = Append {
                producer,
                ..Append::to(LOG, values.iter().cloned().map(Record::of).collect())
            };
            last = servers
                .node(self.server)
                .change(&Change {
                    appends: vec![append],
                    cursor: None,
                })
                .await?
                .offsets[0]
                .next
                - 1;
        }
        self.number += 1;
        Ok(last)
    }
}

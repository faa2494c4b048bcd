//! A network of separate `hamlet` processes for tests: real folders, real sockets, real signals.

use super::tools::hamlet;
use serde_json::Value;
use std::{
    fs::{self, File},
    io::{Read, Write},
    net::{TcpListener, TcpStream, UdpSocket},
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Output, Stdio},
    sync::atomic::{AtomicU16, Ordering},
    thread::sleep,
    time::{Duration, Instant},
};

/// How long anything may take before a test gives up.
pub const TIMEOUT: Duration = Duration::from_secs(90);

/// A network in a temporary folder.
pub struct Town {
    folder: tempfile::TempDir,
    /// The `hamlet` that commands from now on run.
    pub program: PathBuf,
    pub peers: usize,
    pub http_port: u16,
    pub port: u16,
}

/// A `hamlet` process; killed when dropped.
pub struct Process {
    name: String,
    child: Child,
    log: PathBuf,
}

/// Free ports that nobody else in this test run is given.
pub fn free_ports(count: u16) -> u16 {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    // Above the ports of `hamlet bench churn`, and below those that the system hands out. Processes begin at different places.
    let start = 14_000 + (std::process::id() % 160) as u16 * 100;
    loop {
        let first = start + NEXT.fetch_add(count, Ordering::Relaxed) % 2_000;
        let free = (first..first + count).all(|port| {
            TcpListener::bind(("127.0.0.1", port)).is_ok()
                && UdpSocket::bind(("127.0.0.1", port)).is_ok()
        });
        if free {
            return first;
        }
    }
}

impl Town {
    /// A network of this many peers, with further words for `hamlet network new`.
    pub fn found(peers: usize, words: &[&str]) -> Town {
        let town = Town::at(free_ports(2 * peers as u16), peers);
        town.make(peers, words);
        town
    }

    /// The same with these words in one text.
    pub fn with(peers: usize, words: &str) -> Town {
        Town::found(peers, &words.split(' ').collect::<Vec<_>>())
    }

    /// An empty folder for a network of this many peers, which take two ports each from this one on.
    pub fn at(ports: u16, peers: usize) -> Town {
        Town {
            folder: tempfile::tempdir().unwrap(),
            program: hamlet(),
            peers,
            port: ports,
            http_port: ports + peers as u16,
        }
    }

    /// Creates the network there, with this many founders and further options of `hamlet network new`.
    pub fn make(&self, founders: usize, words: &[&str]) {
        let mut command = self.hamlet(&["network", "new"]);
        command
            .arg(self.path("town"))
            .args(["--peers", &founders.to_string()])
            .args(["--port", &self.port.to_string()])
            .args(["--http-port", &self.http_port.to_string()])
            .args(words);
        let output = command.output().unwrap();
        assert!(output.status.success(), "{}", text(&output.stderr));
    }

    /// A path in the temporary folder.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// A peer's data folder.
    pub fn peer(&self, peer: usize) -> PathBuf {
        let digits = (self.peers - 1).max(1).ilog10() as usize + 1;
        self.path(&format!("town/peer-{peer:0digits$}"))
    }

    /// The URI of a stream, by the place of its publisher.
    pub fn uri(&self, stream: usize) -> String {
        let genesis: toml::Table = fs::read_to_string(self.path("town/genesis.toml"))
            .unwrap()
            .parse()
            .unwrap();
        let network = genesis["network"].as_str().unwrap();
        let key = genesis["publishers"][stream]["stream"].as_str().unwrap();
        format!("hamlet:{network}/{key}")
    }

    /// A `hamlet` command without anything from the environment.
    pub fn hamlet(&self, words: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.env_clear().args(words).stdin(Stdio::null());
        // The router of whoever runs the tests is none of theirs.
        command.env("HAMLET_NO_UPNP", "1");
        command
    }

    /// A command on a peer's folder.
    pub fn on(&self, peer: usize, words: &[&str]) -> Command {
        let mut command = self.hamlet(words);
        command.arg("--folder").arg(self.peer(peer));
        command
    }

    /// Starts a command in the background; its log goes to a file of this name.
    pub fn start(&self, name: &str, mut command: Command) -> Process {
        let log = self.path(&format!("{name}.log"));
        let file = File::options()
            .create(true)
            .append(true)
            .open(&log)
            .unwrap();
        command.stderr(file).stdout(Stdio::null());
        self.start_as_it_is(name, command)
    }

    /// The same, but its output goes where the command says.
    pub fn start_as_it_is(&self, name: &str, mut command: Command) -> Process {
        Process {
            name: name.into(),
            child: command.spawn().unwrap(),
            log: self.path(&format!("{name}.log")),
        }
    }

    /// Starts a command whose disk can be filled ([`Process::set_full`]).
    pub fn start_limited(&self, name: &str, command: &Command) -> Process {
        let log = self.path(&format!("{name}.log"));
        // It could not write to the log itself.
        let cat = Command::new("cat")
            .stdin(Stdio::piped())
            .stdout(File::create(&log).unwrap())
            .spawn();
        let log_end = cat.unwrap().stdin.unwrap();
        let child = limited(command, "").stderr(log_end).spawn();
        Process {
            name: name.into(),
            child: child.unwrap(),
            log,
        }
    }

    /// The JSON answer of a command on a peer's folder, if it succeeds.
    pub fn ask(&self, peer: usize, words: &[&str]) -> Option<Value> {
        ask(self.on(peer, words))
    }

    /// The public key of a peer.
    pub fn key(&self, peer: usize) -> String {
        run(self.on(peer, &["keygen", "--show"]))
            .1
            .trim()
            .to_owned()
    }

    /// Starts the node of a peer.
    pub fn node(&self, peer: usize) -> Process {
        self.start(&format!("node-{peer}"), self.on(peer, &["node"]))
    }

    /// The status of a peer's node, if it answers.
    pub fn status(&self, peer: usize) -> Option<Value> {
        let (code, body) = self.read(peer, "/api/v1/status")?;
        (code == 200).then(|| serde_json::from_str(&body).unwrap())
    }

    /// Gets a path from a peer's node as its owner does: with the token, if the node has stored one.
    pub fn read(&self, peer: usize, path: &str) -> Option<(u16, String)> {
        let token = fs::read_to_string(self.peer(peer).join("token")).unwrap_or_default();
        let bearer = format!("Bearer {}", token.trim());
        self.request(peer, "GET", path, &[("Authorization", &bearer)])
    }

    /// Waits until all links of a peer are connected that it wants, or all but some.
    pub fn wait_for_links(&self, peer: usize, missing: u64) {
        wait(&format!("the links of peer {peer}"), || {
            let status = self.status(peer)?;
            let (wanted, there) = (
                status["links_wanted"].as_u64()?,
                status["links_connected"].as_u64()?,
            );
            (there + missing >= wanted).then_some(())
        });
    }

    /// Sends a request to a peer's node; returns status and body of the answer.
    pub fn request(
        &self,
        peer: usize,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
    ) -> Option<(u16, String)> {
        let address = format!("127.0.0.1:{}", self.http_port + peer as u16);
        let mut stream = TcpStream::connect(&address).ok()?;
        stream.set_read_timeout(Some(TIMEOUT)).ok()?;
        let mut head = format!("{method} {path} HTTP/1.1\r\nConnection: close\r\n");
        if !headers.iter().any(|(name, _)| *name == "Host") {
            head.push_str(&format!("Host: {address}\r\n"));
        }
        for (name, value) in headers {
            head.push_str(&format!("{name}: {value}\r\n"));
        }
        stream.write_all(format!("{head}\r\n").as_bytes()).ok()?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).ok()?;
        let (head, body) = answer.split_once("\r\n\r\n")?;
        Some((head.split(' ').nth(1)?.parse().ok()?, body.to_owned()))
    }
}

/// A peer with a folder of its own; its node is killed when dropped.
pub struct Peer<'a> {
    town: &'a Town,
    name: String,
    pub folder: PathBuf,
    pub node: Option<Process>,
}

impl<'a> Peer<'a> {
    /// A peer in the folder of this name, which may be missing.
    pub fn new(town: &'a Town, name: &str) -> Peer<'a> {
        Peer {
            town,
            name: name.to_owned(),
            folder: town.path(name),
            node: None,
        }
    }

    pub fn on(&self, words: &[&str]) -> Command {
        let mut command = self.town.hamlet(words);
        command.arg("--folder").arg(&self.folder);
        command
    }

    pub fn run(&self, words: &[&str]) -> (i32, String, String) {
        run(self.on(words))
    }

    pub fn ask(&self, words: &[&str]) -> Option<Value> {
        ask(self.on(words))
    }

    pub fn key(&self) -> String {
        self.run(&["keygen", "--show"]).1.trim().to_owned()
    }

    /// Creates its folder with `hamlet member new`, and returns its card.
    pub fn create(&self, words: &[&str]) -> String {
        let ports = free_ports(2);
        let mut command = self.on(&["member", "new"]);
        command.args(words);
        command
            .arg("--genesis")
            .arg(self.town.path("town/genesis.toml"));
        command.args(["--address", &format!("/ip4/127.0.0.1/udp/{ports}/quic-v1")]);
        command.args(["--http", &format!("127.0.0.1:{}", ports + 1)]);
        let (code, card, error) = run(command);
        assert_eq!(code, 0, "{error}");
        card.trim().to_owned()
    }

    /// Starts its node, after stopping the one before.
    pub fn start(&mut self, words: &[&str]) {
        self.node = None;
        let command = self.on(&[&["node"], words].concat());
        self.node = Some(self.town.start(&self.name, command));
    }

    /// Waits until it takes this part in its cluster, and something else is so as well.
    pub fn wait_for_part(&self, part: &str, is_so: impl Fn(&Value) -> bool) -> Value {
        wait(&format!("{} to be {part}", self.name), || {
            let shown = self.ask(&["cluster", "show"])?;
            (shown["part"] == part && is_so(&shown)).then_some(shown)
        })
    }
}

impl Process {
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Kills it, as a crash of the machine would.
    pub fn kill(mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    /// Asks it to end.
    pub fn terminate(&self) {
        self.signal("-TERM");
    }

    /// Sends it a signal.
    pub fn signal(&self, name: &str) {
        let pid = self.child.id().to_string();
        let sent = Command::new("kill").args([name, &pid]).status().unwrap();
        assert!(sent.success());
    }

    /// From now on it can write nothing to any file, or can again.
    #[cfg(target_os = "linux")]
    pub fn set_full(&self, full: bool) {
        use rlimit::{INFINITY, Resource, prlimit};
        let most = if full { 0 } else { INFINITY };
        let pid = self.child.id().try_into().unwrap();
        prlimit(pid, Resource::FSIZE, Some((most, INFINITY)), None).unwrap();
    }

    /// Its exit code, if it has ended.
    pub fn code(&mut self) -> Option<i32> {
        self.child.try_wait().unwrap()?.code()
    }

    /// Waits until it has ended.
    pub fn wait(&mut self) -> ExitStatus {
        let name = format!("the end of {}", self.name);
        let child = &mut self.child;
        wait(&name, || child.try_wait().unwrap())
    }

    /// Asks it to end, and checks that it does so cleanly.
    pub fn stop(mut self) {
        self.terminate();
        let status = self.wait();
        assert!(status.success(), "{}: {status}\n{}", self.name, self.log());
    }

    /// Its log.
    pub fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// Waits until its log contains this.
    pub fn logs(&self, text: &str) {
        wait(text, || self.log().contains(text).then_some(()));
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
        if std::thread::panicking() {
            eprintln!("--- {}\n{}", self.name, self.log());
        }
    }
}

/// Waits until something is there.
pub fn wait<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(start.elapsed() < TIMEOUT, "gave up waiting for {what}");
        sleep(Duration::from_millis(50));
    }
}

/// A command that runs in a shell after `first`. Writes to a full disk fail instead of ending it.
pub fn limited(command: &Command, first: &str) -> Command {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", &format!("trap '' XFSZ; {first} exec \"$0\" \"$@\"")]);
    shell.arg(command.get_program()).args(command.get_args());
    shell.env_clear().stdin(Stdio::null());
    shell.env("HAMLET_NO_UPNP", "1");
    shell
}

/// Exit code, standard output and standard error of a command that ends by itself.
pub fn run(mut command: Command) -> (i32, String, String) {
    let Output {
        status,
        stdout,
        stderr,
    } = command.output().unwrap();
    (status.code().unwrap(), text(&stdout), text(&stderr))
}

/// The JSON answer of a command, if it succeeds.
pub fn ask(mut command: Command) -> Option<Value> {
    command.args(["--json", "-"]);
    let (code, out, _) = run(command);
    (code == 0).then(|| serde_json::from_str(&out).unwrap())
}

pub fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Changes a file's text.
pub fn edit(path: &Path, from: &str, to: &str) {
    let text = fs::read_to_string(path).unwrap();
    assert!(text.contains(from), "{from} is not in {}", path.display());
    fs::write(path, text.replacen(from, to, 1)).unwrap();
}

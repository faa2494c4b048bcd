//! Two network namespaces with a cable between them, whose rate can be limited. They end with their processes.

use crate::{
    show::Host,
    tools::tool,
    town::{run, wait},
};
use std::{
    fs,
    path::PathBuf,
    process::{Child, Command},
};

/// The address of the source's end of the cable.
pub const SOURCE_IP: &str = "203.0.113.1";

/// The source's host, the viewers' host, and the cable.
pub struct Uplink {
    pub source: Host,
    pub viewers: Host,
    tc: PathBuf,
    _namespaces: [Namespace; 2],
}

/// A process that keeps a network namespace alive.
struct Namespace(Child);

impl Drop for Namespace {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Uplink {
    /// `None` where the tools or the right to make namespaces are missing.
    pub fn new() -> Option<Uplink> {
        let (unshare, nsenter) = (tool("unshare")?, tool("nsenter")?);
        let (ip, tc) = (tool("ip")?, tool("tc")?);
        let tried = Command::new(&unshare).args(["--net", "true"]).output();
        if !tried.unwrap().status.success() {
            println!("left out: this needs root");
            return None;
        }
        let namespaces = [(); 2].map(|()| {
            let child = Command::new(&unshare)
                .args(["--net", "sleep", "600"])
                .spawn();
            let namespace = Namespace(child.unwrap());
            let of = |process: &str| fs::read_link(format!("/proc/{process}/ns/net")).unwrap();
            wait("a network namespace", || {
                (of(&namespace.0.id().to_string()) != of("self")).then_some(())
            });
            namespace
        });
        let ids = namespaces.each_ref().map(|one| one.0.id().to_string());
        let [source, viewers] = ids.each_ref().map(|id| {
            let words = [nsenter.to_str().unwrap(), "--net", "--target", id];
            Host(words.map(str::to_owned).into())
        });
        let cable = format!("link add wan type veth peer name wan netns {}", ids[1]);
        configure(&source, Command::new(&ip), &cable);
        for (host, address) in [(&source, SOURCE_IP), (&viewers, "203.0.113.2")] {
            let address = format!("address add {address}/24 dev wan");
            for words in [&address, "link set wan up", "link set lo up"] {
                configure(host, Command::new(&ip), words);
            }
        }
        Some(Uplink {
            source,
            viewers,
            tc,
            _namespaces: namespaces,
        })
    }

    /// The source can send at this rate from now on, for example `500kbit`.
    pub fn limit(&self, rate: &str) {
        let words = format!("qdisc add dev wan root tbf rate {rate} burst 4k latency 300ms");
        configure(&self.source, Command::new(&self.tc), &words);
    }

    /// Lifts the limit.
    pub fn recover(&self) {
        configure(
            &self.source,
            Command::new(&self.tc),
            "qdisc del dev wan root",
        );
    }
}

fn configure(host: &Host, mut command: Command, words: &str) {
    command.args(words.split(' '));
    let (code, _, error) = run(host.runs(command));
    assert_eq!(code, 0, "{words}: {error}");
}

//! Hosts in network namespaces, at public addresses or behind NAT, on a switch that leads nowhere else.

use super::{
    tools::{tool, unshare},
    town::{run, wait},
};
use std::{
    env, fs,
    path::PathBuf,
    process::{Child, Command, Stdio},
};

/// Where commands run.
#[derive(Clone)]
pub struct Host {
    /// The program that enters its namespace, and a process in that.
    entry: Option<(PathBuf, u32)>,
    /// Its IP address as others see it.
    pub outside: String,
    /// Environment variables for all programs in its namespace.
    pub variables: Vec<(&'static str, &'static str)>,
}

impl Host {
    /// The one that runs the test.
    pub fn this() -> Host {
        Host {
            entry: None,
            variables: Vec::new(),
            outside: "127.0.0.1".to_owned(),
        }
    }

    pub fn is_this(&self) -> bool {
        self.entry.is_none()
    }

    /// Takes a network device from the host that runs the test, and renames it.
    fn take(&self, device: &str, name: &str) {
        let (_, process) = self.entry.as_ref().unwrap();
        Host::this().sh(&format!("ip link set {device} netns {process} name {name}"));
    }

    /// The same command on this host.
    pub fn runs(&self, command: Command) -> Command {
        let Some((nsenter, process)) = &self.entry else {
            return command;
        };
        let mut there = Command::new(nsenter);
        there.args(["--net", "--target", &process.to_string()]);
        there.arg(command.get_program()).args(command.get_args());
        there.env_clear().stdin(Stdio::null());
        there.envs(self.variables.iter().copied());
        let variables = command.get_envs();
        there.envs(variables.filter_map(|(name, value)| Some((name, value?))));
        there
    }

    /// Runs a shell script there, and returns its output.
    pub fn sh(&self, script: &str) -> String {
        let mut command = Command::new("/bin/sh");
        command
            .args(["-ec", script])
            .env("PATH", env::var_os("PATH").unwrap());
        let (code, printed, error) = run(self.runs(command));
        assert_eq!(code, 0, "{script}: {error}");
        printed
    }

    /// Pings a host for this many seconds. Returns the least time, the median, the 95th percentile and the longest.
    pub fn ping_ms(&self, to: &Host, seconds: u32) -> [f64; 4] {
        let printed = self.sh(&format!("ping -n -i 0.1 -w {seconds} {}", to.outside));
        let times = printed
            .split_whitespace()
            .filter_map(|word| word.strip_prefix("time=")?.parse().ok());
        let mut times: Vec<f64> = times.collect();
        times.sort_by(f64::total_cmp);
        [0, 50, 95, 100].map(|percent| times[(times.len() - 1) * percent / 100])
    }

    /// Adds rules to its firewall.
    pub fn nft(&self, rules: &str) {
        self.sh(&format!("nft -f - <<'END'\n{rules}\nEND"));
    }
}

/// What a router lets through. All drop what their hosts have not asked for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Nat {
    /// It keeps the host's port.
    PortRestricted,
    /// It gives each connection another port.
    Symmetric,
    /// It lets no UDP out.
    TcpOnly,
    /// It forwards port 4711 to the host.
    Forwarding,
}

/// A process that keeps a network namespace alive. It ends with its standard input, even if the test is killed.
struct Namespace(Child);

impl Drop for Namespace {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The switch, and all that was connected to it.
pub struct Internet {
    switch: Host,
    namespaces: Vec<Namespace>,
}

impl Internet {
    /// Needs root and iproute2; NAT needs nftables too.
    pub fn new() -> Internet {
        let mut internet = Internet {
            switch: Host::this(),
            namespaces: Vec::new(),
        };
        internet.switch = internet.namespace(String::new()).0;
        internet
            .switch
            .sh("ip link add switch type bridge; ip link set switch up");
        internet
    }

    /// A host without any cable, and its process.
    fn namespace(&mut self, outside: String) -> (Host, u32) {
        let child = unshare("--net")
            .arg("cat")
            .stdin(Stdio::piped())
            .spawn()
            .unwrap();
        let id = child.id();
        self.namespaces.push(Namespace(child));
        let of = |process: &str| fs::read_link(format!("/proc/{process}/ns/net")).unwrap();
        wait("a network namespace", || {
            (of(&id.to_string()) != of("self")).then_some(())
        });
        let host = Host {
            entry: Some((tool("nsenter"), id)),
            variables: Vec::new(),
            outside,
        };
        host.sh("ip link set lo up");
        // Duplicate address detection adds an address a second later, and Chromium then aborts its requests.
        host.sh("echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad || true");
        (host, id)
    }

    /// A host on the switch, whose cable is `wan`.
    fn plug(&mut self, outside: String) -> Host {
        let (host, id) = self.namespace(outside);
        let cable = format!(
            "ip link add p{id} type veth peer name wan netns {id}; ip link set p{id} master switch up"
        );
        self.switch.sh(&cable);
        host.sh("ip link set wan up");
        host
    }

    /// A host at a public IPv4 address.
    pub fn public(&mut self) -> Host {
        let host = self.plug(self.next_ipv4());
        add_ipv4(&host);
        host
    }

    /// The same with two network devices as the ends of its cable. The caller carries packets between them.
    pub fn public_over(&mut self, at_host: &str, at_switch: &str) -> Host {
        let (host, id) = self.namespace(self.next_ipv4());
        self.switch.take(at_switch, &format!("p{id}"));
        self.switch
            .sh(&format!("ip link set p{id} master switch up"));
        host.take(at_host, "wan");
        host.sh("ip link set wan up");
        add_ipv4(&host);
        host
    }

    fn next_ipv4(&self) -> String {
        format!("203.0.113.{}", self.namespaces.len())
    }

    /// A host that has a public IPv6 address alone.
    pub fn ipv6_only(&mut self) -> Host {
        let host = self.plug(format!("2001:db8:{}::2", self.namespaces.len()));
        add_ipv6(&host, &host.outside);
        host
    }

    /// A host at public addresses of both families.
    pub fn dual_stack(&mut self) -> Host {
        let host = self.public();
        add_ipv6(&host, &format!("2001:db8:{}::2", self.namespaces.len()));
        host
    }

    /// A host behind a router of its own.
    pub fn home(&mut self, nat: Nat) -> Host {
        let router = self.public();
        self.behind(&router, nat)
    }

    /// A host behind this one, which becomes its router.
    pub fn behind(&mut self, router: &Host, nat: Nat) -> Host {
        let (host, id) = self.namespace(router.outside.clone());
        let lan = format!("10.0.{}", self.namespaces.len());
        router.sh(&format!(
            "ip link add lan type veth peer name wan netns {id}; ip address add {lan}.1/24 dev lan; ip link set lan up
             echo 1 >/proc/sys/net/ipv4/ip_forward"
        ));
        host.sh(&format!("ip address add {lan}.2/24 dev wan; ip link set wan up; ip route add default via {lan}.1"));
        let only = |kind, rule: &str| {
            if nat == kind {
                rule.to_owned()
            } else {
                String::new()
            }
        };
        let forward =
            format!("iifname wan meta l4proto {{ tcp, udp }} th dport 4711 dnat to {lan}.2;");
        let forward = only(Nat::Forwarding, &forward);
        let (random, block) = (
            only(Nat::Symmetric, "fully-random"),
            only(Nat::TcpOnly, "meta l4proto udp drop;"),
        );
        router.nft(&format!(
            "table ip router {{
                chain in {{ type nat hook prerouting priority dstnat; {forward} }}
                chain out {{ type nat hook postrouting priority srcnat; oifname wan masquerade {random}; }}
                chain own {{ type filter hook input priority filter; iifname wan ct state new drop; }}
                chain through {{
                    type filter hook forward priority filter; policy drop; {block}
                    ct state established,related accept; ct status dnat accept; iifname lan accept
                }}
            }}"
        ));
        host
    }
}

fn add_ipv4(host: &Host) {
    host.sh(&format!(
        "ip address add {}/24 dev wan; ip route add default dev wan",
        host.outside
    ));
}

fn add_ipv6(host: &Host, ip: &str) {
    host.sh(&format!(
        "ip address add {ip}/32 dev wan nodad; ip -6 route add default dev wan"
    ));
}

"""Runs the container's documented commands and its Compose service without an engine: container.py PROGRAM.

It needs root, and a mount namespace of its own. debootstrap stands in for the base image, and PROGRAM for the build
stage. A container has its own network and PID namespaces, a read-only root and no capabilities. Like an engine, its
host forwards only the published ports.
"""

import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time
from argparse import ArgumentParser
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from tempfile import mkdtemp
from typing import TypeVar

T = TypeVar("T")

TREE = Path(__file__).resolve().parents[1]
PROGRAM = str(Path(sys.argv[1]).resolve())
WORK = Path("/mnt")
ROOT = WORK / "root"
DOMAIN, HOST, OUTSIDE = "tv.example.org", "203.0.113.1", "203.0.113.2"
# What an engine waits before it kills.
STOP_TIMEOUT_S = 10
ADDRESSES = r"(?s)^(join .*^OBS .*^admin +\S+)"
# Prints the address that a STUN server has seen.
STUN = """
import os, socket, sys
udp, cookie = socket.socket(type=socket.SOCK_DGRAM), bytes.fromhex("2112a442")
udp.settimeout(1)
udp.sendto(bytes([0, 1, 0, 0]) + cookie + os.urandom(12), (sys.argv[1], int(sys.argv[2])))
print(socket.inet_ntoa(bytes(a ^ b for a, b in zip(udp.recv(99)[28:32], cookie))))
"""


def sh(command: str) -> str:
    return subprocess.check_output(["sh", "-ec", command], stdin=subprocess.DEVNULL, text=True, timeout=900)


def on(machine: str, command: str) -> str:
    return sh(f"ip netns exec {machine} {command}")


def wait(what: str, attempt: Callable[[], T | None]) -> T:
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        with suppress(subprocess.CalledProcessError):
            if result := attempt():
                return result
        time.sleep(1)
    raise TimeoutError(what)


@contextmanager
def beside(machine: str, command: str) -> Iterator[None]:
    with subprocess.Popen(["ip", "netns", "exec", machine, *shlex.split(command)], stdout=subprocess.DEVNULL) as child:
        try:
            yield
        finally:
            child.kill()


@dataclass
class Image:
    """The last stage of the Containerfile. Instructions that only set something are kept by their name."""

    settings: dict[str, str]

    @staticmethod
    def build() -> "Image":
        text = (TREE / "node/deploy/Containerfile").read_text().replace("\\\n", "")
        settings = {}
        for name, value in re.findall(r"^([A-Z]+) (.*)", text[text.rindex("\nFROM ") :], re.MULTILINE):
            if name == "FROM":
                sh(f"debootstrap --variant=minbase {value.split(':')[1].removesuffix('-slim')} {ROOT}")
            elif name == "RUN":
                sh(f"chroot {ROOT} sh -c {shlex.quote(value)}")
            elif name == "COPY":
                shutil.copy(PROGRAM, f"{ROOT}{value.split()[-1]}")
            else:
                settings[name] = value
        return Image(settings)

    def words(self, name: str) -> list[str]:
        value = self.settings[name]
        return list(json.loads(value[value.index("[") :]))

    def new_volume(self) -> Path:
        """Like a named volume, it is empty, and has the owner and mode of the image's folder."""
        volume = mkdtemp(dir=WORK)
        sh(f"cp -aT {ROOT}{self.settings['VOLUME']} {volume}")
        return Path(volume)


@dataclass
class Service:
    """What a user tells the engine. Ports are written as for `docker run -p`."""

    command: list[str]
    mount_point: str
    ports: list[str]
    sysctls: dict[str, str] = field(default_factory=dict)
    environment: list[str] = field(default_factory=list)

    @staticmethod
    def documented(engine: str) -> "Service":
        page = (TREE / "docs/run/container.md").read_text().replace("\\\n", "")
        [line] = re.findall(rf"^    {engine} run -d (.*)", page, re.MULTILINE)
        parser = ArgumentParser()
        for option in ("--name", "--restart", "-v", "image"):
            parser.add_argument(option)
        parser.add_argument("-p", action="append")
        parser.add_argument("command", nargs="...")
        given = parser.parse_args(shlex.split(line))
        return Service(given.command, given.v.split(":")[1], given.p)

    @staticmethod
    def composed() -> "Service":
        config = sh(f"DOMAIN={DOMAIN} docker-compose -f {TREE}/node/deploy/compose.yaml config --format json")
        [service] = json.loads(config)["services"].values()
        assert Path(service["build"]["context"], service["build"]["dockerfile"]) == TREE / "node/deploy/Containerfile"
        [volume] = service["volumes"]
        ports = ["{published}:{target}/{protocol}".format(**port) for port in service["ports"]]
        return Service(service["command"], volume["target"], ports, service["sysctls"])


def create_network() -> None:
    """The machines outside and host, of which the second has a bridge for containers."""
    Path("hosts").write_text(f"127.0.0.1 localhost\n{HOST} {DOMAIN}\n")
    sh(f"""
        mount --bind hosts /etc/hosts && cp hosts {ROOT}/etc && : >{ROOT}/etc/resolv.conf
        mkdir -p /run/netns && mount -t tmpfs tmpfs /run/netns
        ip netns add outside && ip netns add host
        ip -n host link add wan type veth peer wan netns outside
        ip -n host link add bridge0 type bridge
        ip -n host address add {HOST}/24 dev wan && ip -n host address add 172.17.0.1/16 dev bridge0
        ip -n outside address add {OUTSIDE}/24 dev wan
        for link in lo wan; do ip -n outside link set $link up && ip -n host link set $link up; done
        ip -n host link set bridge0 up
        ip netns exec host sysctl net.ipv4.ip_forward=1 net.ipv4.conf.bridge0.route_localnet=1
    """)


def publish(ports: list[str], address: str) -> None:
    rules = ""
    for port in ports:
        numbers, _, protocol = port.partition("/")
        *only, outer, inner = numbers.split(":")
        match = f"ip daddr {only[0]}" if only else "fib daddr type local"
        rules += f"{match} {protocol or 'tcp'} dport {outer} dnat to {address}:{inner}; "
    table = f"""flush ruleset; table ip nat {{
        chain incoming {{ type nat hook prerouting priority -100; {rules} }}
        chain own {{ type nat hook output priority -100; {rules} }}
        chain leaving {{ type nat hook postrouting priority 100; ip saddr {{ 127.0.0.1, {address} }} masquerade; }}
    }}"""
    on("host", f"nft {shlex.quote(table)}")


@dataclass
class Container:
    pid: int
    as_user: str
    log: Path

    def exec(self, command: str) -> str:
        return sh(f"nsenter --target {self.pid} --all --root --wd {self.as_user} {command}")

    def printed(self, pattern: str) -> str:
        return str(wait(pattern, lambda: re.search(pattern, self.log.read_text(), re.MULTILINE))[1])

    def address(self, pattern: str) -> str:
        """From the command that the log names, since that has no secret."""
        found = re.search(pattern, self.exec(self.printed(r"^secrets .*: (hamlet .*)$")), re.MULTILINE)
        assert found and found[1] not in self.log.read_text(), pattern
        return found[1]


@contextmanager
def run(image: Image, service: Service, volume: Path, number: int) -> Iterator[Container]:
    """Starts a container, whose address ends in this number, and sees that it becomes healthy and stops cleanly."""
    name, address, user = f"container{number}", f"172.17.0.{number}", image.settings["USER"]
    sh(f"""
        ip netns add {name}
        ip -n host link add {name} master bridge0 up type veth peer eth0 netns {name}
        ip -n {name} address add {address}/16 dev eth0
        ip -n {name} link set lo up && ip -n {name} link set eth0 up
        ip -n {name} route add default via 172.17.0.1
    """)
    for key, value in service.sysctls.items():
        on(name, f"sysctl {key}={value}")
    publish(service.ports, address)

    as_user = (
        f"setpriv --reuid {user} --regid {user} --clear-groups --bounding-set -all --no-new-privs --pdeathsig keep "
        f"env -i PATH=/usr/local/bin:/usr/bin {image.settings['ENV']} {shlex.join(service.environment)}"
    )
    command = shlex.join(image.words("ENTRYPOINT") + (service.command or image.words("CMD")))
    start = f"""
        mount --bind -o ro {ROOT} {ROOT} && mount --bind {volume} {ROOT}{service.mount_point}
        exec unshare --pid --kill-child --mount-proc --root {ROOT} {as_user} {command} </dev/null >{name}.log 2>&1
    """
    with subprocess.Popen(["ip", "netns", "exec", name, "sh", "-ec", start]) as parent:
        log = Path(f"{name}.log")
        try:
            pid = int(wait("its process", lambda: sh(f"pgrep -x hamlet -P {parent.pid}")))
            container = Container(pid, as_user, log)
            wait("the health check", lambda: container.exec(shlex.join(image.words("HEALTHCHECK"))))
            assert Path(f"/proc/{pid}/status").stat().st_uid != 0
            yield container
            os.kill(pid, signal.Signals[image.settings["STOPSIGNAL"]])
            assert parent.wait(STOP_TIMEOUT_S) == 0
        finally:
            parent.kill()
            print(log.read_text(), flush=True)


def plays(machine: str, url: str) -> None:
    command = f"ffmpeg -v fatal -rw_timeout 30M -i '{url}' -map 0:v -frames:v 60 -f framecrc -"
    wait(f"video at {url}", lambda: on(machine, command).count("\n0,") == 60)


def get(machine: str, url: str, options: str = "") -> str:
    # Pebble makes up a root certificate at each start.
    return on(machine, f"curl --silent --fail --insecure {options} '{url}'")


def encoder(container: Container) -> str:
    server, key = container.printed(r"^OBS .* server (\S+),"), container.address(r"stream key (\S+)$")
    return (
        "ffmpeg -nostdin -v fatal -re -f lavfi -i testsrc2=s=320x180:r=20,noise=alls=60:allf=t -c:v libx264 "
        f"-preset ultrafast -g 20 -b:v 1500k -maxrate 1500k -bufsize 500k -f flv {server}/{key}"
    )


def ticket(site: str) -> str:
    return str(json.loads(get("outside", f"{site}/channel.json"))["fragment"].split(".")[0])


def show(container: Container, until_stopped: ExitStack, site: str, stun_port: int) -> None:
    """Uses what a channel has printed, from outside its host."""
    assert container.printed(r"^watch +(\S+)") == f"{site}/"
    until_stopped.enter_context(beside("outside", encoder(container)))
    plays("outside", container.printed(r"^HLS +(\S+)"))

    page, key = container.address(r"^admin +(\S+)").split("#")
    get("host" if "localhost" in page else "outside", f"{page}.json", f"-H 'X-Hamlet-Key: {key}'")

    # The first tab starts the STUN server.
    upgrade = "-H Connection:upgrade -H Upgrade:websocket -H Sec-WebSocket-Version:13 -H Sec-WebSocket-Key:" + "A" * 22
    with beside("outside", f"curl --silent --insecure --http1.1 {upgrade}== {site}/live.ws?ticket={ticket(site)}"):
        seen = wait("STUN", lambda: on("outside", f"python3 -c {shlex.quote(STUN)} {DOMAIN} {stun_port} 2>/dev/null"))
        assert seen.strip() == OUTSIDE

    for blocked in ("tcp", "udp"):
        rule = f"{blocked} dport 4711 drop"
        on("outside", f"nft 'table ip only {{ chain out {{ type filter hook output priority 0; {rule}; }}; }}'")
        join = container.printed(r"^join +hamlet (.*)")
        with beside("outside", f"{PROGRAM} {join} --no-upnp --log error --folder {mkdtemp(dir=WORK)}"):
            plays("outside", "http://127.0.0.1:8420/live.ts")
        on("outside", "nft flush ruleset")


def lower_rate(container: Container, site: str) -> None:
    """Four players ask for more than the upload limit carries."""
    playlist = f"{site}/hls/live.m3u8?ticket={ticket(site)}"
    with beside("outside", f"curl --silent --rate 4/s {playlist}&round=[1-999]&player=[1-4]"):
        container.printed(r"viewers get (\d+) kbit/s now")
    plays("outside", f"{playlist}&player=1")


def main() -> None:
    sh(f"mount -t tmpfs -o mode=755 tmpfs {WORK}")
    os.chdir(WORK)
    image = Image.build()
    create_network()

    print("== a channel in an empty volume", flush=True)
    channel, volume, site = Service.documented("docker"), image.new_volume(), f"http://{DOMAIN}:8480"
    with ExitStack() as until_stopped, run(image, channel, volume, 2) as container:
        show(container, until_stopped, site, 8480)
        addresses = container.address(ADDRESSES)

    print("== a new container has the same addresses, and its ffmpeg lowers the bit rate", flush=True)
    limited = replace(channel, command=[*channel.command, "--upload-limit", "4Mbit"])
    with run(image, limited, volume, 3) as container, beside("outside", encoder(container)):
        assert container.address(ADDRESSES) == addresses
        lower_rate(container, site)

    print("== without a command, it runs the volume's peer", flush=True)
    with run(image, Service.documented("podman"), volume, 4) as container:
        token = (volume / "token").read_text().strip()
        get("host", "http://127.0.0.1:8420/api/v1/status", f"--oauth2-bearer {token}")

    print("== the Compose service, with a certificate authority of this test", flush=True)
    sh(f"""openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=pebble -addext subjectAltName=IP:{OUTSIDE} \
        -addext basicConstraints=CA:FALSE -keyout key.pem -out {ROOT}/pebble.pem 2>/dev/null""")
    pebble = {"listenAddress": ":14000", "certificate": f"{ROOT}/pebble.pem", "privateKey": "key.pem", "httpPort": 80}
    Path("pebble.json").write_text(json.dumps({"pebble": pebble}))
    directory, composed = f"https://{OUTSIDE}:14000/dir", Service.composed()
    composed.environment = ["SSL_CERT_FILE=/pebble.pem", f"HAMLET_ACME_DIRECTORY={directory}"]
    with beside("outside", "env PEBBLE_VA_NOSLEEP=1 pebble -config pebble.json"):
        wait("Pebble", lambda: get("host", directory))
        with ExitStack() as until_stopped, run(image, composed, image.new_volume(), 5) as container:
            show(container, until_stopped, f"https://{DOMAIN}", 443)


if __name__ == "__main__":
    main()

"""A NAT-PMP server (RFC 6886) for the routers of hosts.rs. Its argument is the router's external address."""

import socket
import struct
import subprocess
import sys

UNSUPPORTED_VERSION = 1


def forward(ports: set[tuple[str, int]], host: str) -> None:
    rules = (f"add rule ip router in iifname wan {protocol} dport {port} dnat to {host}" for protocol, port in ports)
    subprocess.run(["nft", "; ".join(["flush chain ip router in", *rules])], check=True)


def serve(external: str) -> None:
    ports: set[tuple[str, int]] = set()
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind(("", 5351))
    print("listening", file=sys.stderr, flush=True)
    while True:
        request, client = server.recvfrom(1100)
        version, opcode = request[:2]
        answer = struct.pack("!BBHI", 0, 128 + opcode, UNSUPPORTED_VERSION if version else 0, 0)
        if version == opcode == 0:
            answer += socket.inet_aton(external)
        elif version == 0:
            port, _, lifetime = struct.unpack("!HHI", request[4:])
            (ports.add if lifetime else ports.discard)(("udp" if opcode == 1 else "tcp", port))
            forward(ports, client[0])
            answer += struct.pack("!HHI", port, port if lifetime else 0, lifetime)
        server.sendto(answer, client)


if __name__ == "__main__":
    serve(sys.argv[1])

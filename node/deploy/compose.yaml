# A channel on a server, with HTTPS. See docs/run/container.md.
name: hamlet

services:
  hamlet:
    build:
      context: ../..
      dockerfile: node/deploy/Containerfile
    command: [live, --host, "${DOMAIN:?set it to the DNS name of this server}", --acme, --rtmp, "0.0.0.0:1935"]
    volumes:
      - data:/var/lib/hamlet
    ports:
      - "80:80" # ACME's challenge
      - "443:443" # the pages
      - "443:443/udp" # STUN, for tabs that relay
      - "1935:1935" # RTMP and RTMPS
      - "4711:4711" # viewers who run a node
      - "4711:4711/udp"
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    sysctls:
      # Lets a user without capabilities listen on ports 80 and 443.
      net.ipv4.ip_unprivileged_port_start: 0

volumes:
  data:

import assert from "node:assert/strict";
import { test } from "node:test";
import { compress, expand } from "../tab/sdp.js";

const NEEDED = [
  "m=application 9 UDP/DTLS/SCTP webrtc-datachannel",
  "a=ice-ufrag:Wm4x",
  "a=ice-pwd:0123456789abcdefghij+/AB",
  `a=fingerprint:sha-256 ${Array(32).fill("C4").join(":")}`,
  "a=mid:0",
  "a=sctp-port:5000",
  "a=max-message-size:262144",
];

/** @param {string[]} lines */
const sdp = (...lines) => `${["v=0", "a=extmap-allow-mixed", ...lines].join("\r\n")}\r\n`;

test("a description keeps what a data channel needs, in 150 bytes", () => {
  for (const [type, setup] of /** @type {const} */ ([
    ["offer", "a=setup:actpass"],
    ["answer", "a=setup:active"],
  ])) {
    const compact = compress({ description: { type, sdp: sdp(...NEEDED, setup) } });
    assert.ok(JSON.stringify(compact).length <= 150);
    const { description } = expand(compact);
    assert.equal(description?.type, type);
    for (const line of [...NEEDED, setup]) assert.ok(description?.sdp?.includes(`\r\n${line}\r\n`), line);
  }
});

test("a candidate keeps its address", () => {
  const start = "candidate:1 1 udp 1677729535 203.0.113.7 5000 typ srflx";
  const candidate = { candidate: `${start} raddr 10.0.0.2 rport 5000 generation 0`, sdpMLineIndex: 0 };
  assert.equal(expand(compress({ candidate })).candidate?.candidate, `${start} raddr 0.0.0.0 rport 0`);
});

test("what is unusual travels whole", () => {
  const signals = /** @type {import("../tab/sdp.js").Signal[]} */ ([
    { description: { type: "offer", sdp: sdp(...NEEDED, "a=setup:actpass").replace("mid:0", "mid:data") } },
    { candidate: { candidate: "candidate:1 1 tcp 1 203.0.113.7 9 typ host tcptype active", sdpMLineIndex: 0 } },
  ]);
  for (const signal of signals) assert.equal(expand(compress(signal)), signal);
});

test("a value cannot add lines", () => {
  assert.throws(() => expand(["actpass", "a\r\nm=video 9", "b", "1", "C4"]));
});

// Compact signalling: an array with what differs between the data channels of browsers. Anything unusual travels whole.

/** @typedef {{ description?: RTCSessionDescriptionInit, candidate?: RTCIceCandidateInit }} Signal */

const USUAL = ["a=mid:0", "a=sctp-port:5000"];
const FIELDS = ["setup:", "ice-ufrag:", "ice-pwd:", "max-message-size:", "fingerprint:sha-256 "];

/**
 * @param {Signal} signal
 * @returns {Signal | string[]}
 */
export function compress(signal) {
  const { description, candidate } = signal;
  if (candidate) {
    // Extensions and the related address are of no use to the other side.
    const [, needed] = /^candidate:(.+ typ \w+)/.exec(candidate.candidate ?? "") ?? [];
    return needed && / udp /i.test(needed) && candidate.sdpMLineIndex === 0 ? [needed] : signal;
  }
  const lines = description?.sdp?.split("\r\n") ?? [];
  const values = FIELDS.map((name) => lines.find((it) => it.startsWith(`a=${name}`))?.slice(name.length + 2) ?? "");
  if (values.includes("") || !USUAL.every((it) => lines.includes(it))) return signal;
  return [...values.slice(0, -1), values[values.length - 1].replaceAll(":", "")];
}

/**
 * @param {Signal | string[]} message
 * @returns {Signal}
 */
export function expand(message) {
  if (!Array.isArray(message)) return message;
  if (message.some((it) => /[\r\n]/.test(it))) throw new Error("a value has several lines");
  if (message.length === 1) {
    const related = message[0].endsWith("host") ? "" : " raddr 0.0.0.0 rport 0";
    return { candidate: { candidate: `candidate:${message[0]}${related}`, sdpMLineIndex: 0 } };
  }
  const values = [...message.slice(0, -1), message[message.length - 1].replace(/..(?!$)/g, "$&:")];
  const lines = [
    "v=0\r\no=- 1 1 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\na=group:BUNDLE 0",
    "m=application 9 UDP/DTLS/SCTP webrtc-datachannel\r\nc=IN IP4 0.0.0.0\r\na=ice-options:trickle",
    ...USUAL,
    ...FIELDS.map((name, at) => `a=${name}${values[at]}`),
  ];
  return { description: { type: values[0] === "actpass" ? "offer" : "answer", sdp: `${lines.join("\r\n")}\r\n` } };
}

// A message in parts, one for each connection of a pair. A part begins with a mark that begins no whole message, the message's
// number, its own place, and the count of parts.

const MARK = 0xff;
const HEAD_BYTES = 4;
export const MOST_PARTS = 4;
/** The most messages that are incomplete at once. A part that is lost is sent again long before so many more have come. */
const INCOMPLETE = 32;
/** No stripe is longer. */
const MESSAGE_BYTES = 1 << 20;

/**
 * @param {Uint8Array} message
 * @param {number} number
 * @param {number} count
 */
export function split(message, number, count) {
  const length = Math.ceil(message.length / count);
  return Array.from({ length: count }, (_, place) => {
    const body = message.subarray(place * length, (place + 1) * length);
    const part = new Uint8Array(HEAD_BYTES + body.length);
    part.set([MARK, number, place, count]);
    part.set(body, HEAD_BYTES);
    return part;
  });
}

export class Joiner {
  /** @type {Map<number, (Uint8Array | null)[]>} */
  #messages = new Map();

  /**
   * Takes a message or a part of one, and returns the message once it is whole.
   * @param {Uint8Array} bytes
   */
  take(bytes) {
    const [mark, number, place, count] = bytes;
    if (mark !== MARK) return bytes;
    if (!(place < count && count <= MOST_PARTS) || bytes.length * count > MESSAGE_BYTES)
      throw new Error("invalid part");
    const parts = this.#messages.get(number) ?? Array(count).fill(null);
    if (parts.length !== count) throw new Error("invalid part");
    parts[place] = bytes.subarray(HEAD_BYTES);
    this.#messages.set(number, parts);
    const whole = parts.filter((it) => it !== null);
    if (whole.length < count) {
      if (this.#messages.size > INCOMPLETE) this.#messages.delete([...this.#messages.keys()][0]);
      return null;
    }
    this.#messages.delete(number);
    const message = new Uint8Array(whole.reduce((sum, it) => sum + it.length, 0));
    let at = 0;
    for (const part of whole) {
      message.set(part, at);
      at += part.length;
    }
    return message;
  }
}

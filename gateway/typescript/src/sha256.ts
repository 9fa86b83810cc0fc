// SHA-256 (FIPS 180-4), for runtimes without node:crypto. It only names keys. WebCrypto is missing in pages without HTTPS.
import { joined } from "./bytes.js";

const PRIMES: number[] = [];
for (let number = 2; PRIMES.length < 64; number++) if (PRIMES.every((prime) => number % prime !== 0)) PRIMES.push(number);

const fractionOf = (root: number): number => ((root % 1) * 2 ** 32) | 0;
const rotated = (word: number, by: number): number => (word >>> by) | (word << (32 - by));
const ROUND_CONSTANTS = PRIMES.map((prime) => fractionOf(Math.cbrt(prime)));

type State = [number, number, number, number, number, number, number, number];

const FIRST_STATE = PRIMES.slice(0, 8).map((prime) => fractionOf(Math.sqrt(prime))) as State;
const schedule = new Int32Array(64);
const wordAt = (round: number): number => schedule[round] as number;

function compressed(state: State, message: DataView, at: number): State {
  let [a, b, c, d, e, f, g, h] = state;
  for (let round = 0; round < 64; round++) {
    if (round < 16) {
      schedule[round] = message.getInt32(at + 4 * round);
    } else {
      const [x, y] = [wordAt(round - 15), wordAt(round - 2)];
      schedule[round] = wordAt(round - 16) + (rotated(x, 7) ^ rotated(x, 18) ^ (x >>> 3)) +
        wordAt(round - 7) + (rotated(y, 17) ^ rotated(y, 19) ^ (y >>> 10));
    }
    const first = h + (rotated(e, 6) ^ rotated(e, 11) ^ rotated(e, 25)) + ((e & f) ^ (~e & g)) + (ROUND_CONSTANTS[round] as number) + wordAt(round);
    const second = (rotated(a, 2) ^ rotated(a, 13) ^ rotated(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
    [h, g, f, e, d, c, b, a] = [g, f, e, (d + first) | 0, c, b, a, (first + second) | 0];
  }
  return [a, b, c, d, e, f, g, h].map((word, index) => (word + (state[index] as number)) | 0) as State;
}

/** The hash of the pieces, one after another, in lowercase hex. */
export type Sha256 = (...pieces: Uint8Array[]) => string;

/** REQUIRES: under 512 MiB. */
export function sha256(...pieces: Uint8Array[]): string {
  const size = pieces.reduce((bytes, { length }) => bytes + length, 0);
  const message = new DataView(joined([...pieces, new Uint8Array(72 - ((size + 8) % 64))]).buffer);
  message.setUint8(size, 0x80);
  message.setUint32(message.byteLength - 4, 8 * size);
  let state = FIRST_STATE;
  for (let at = 0; at < message.byteLength; at += 64) state = compressed(state, message, at);
  return state.map((word) => (word >>> 0).toString(16).padStart(8, "0")).join("");
}

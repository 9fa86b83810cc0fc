// The slot of a key, as in topology/slot_vectors.json. JavaScript has no XXH3.
import { type Bytes, toBytes } from "./bytes.js";

const SLOT_COUNT = 16384n;
/** One block of XXH3, which is more than the longest key. */
const MOST_HASHED_BYTES = 1024;
const [OPENING_BRACE, CLOSING_BRACE] = [0x7b, 0x7d];

// The constants of the xxHash specification.
const [PRIME32_1, PRIME32_2, PRIME32_3] = [0x9e3779b1n, 0x85ebca77n, 0xc2b2ae3dn];
const [PRIME64_1, PRIME64_2, PRIME64_3] = [0x9e3779b185ebca87n, 0xc2b2ae3d27d4eb4fn, 0x165667b19e3779f9n];
const [PRIME64_4, PRIME64_5] = [0x85ebca77c2b2ae63n, 0x27d4eb2f165667c5n];
const [PRIME_MIX_1, PRIME_MIX_2] = [0x165667919e3779f9n, 0x9fb21c651e98df25n];
const SECRET_HEX =
  "b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671fcb79e64eccc0e578825ad07dccff7221b8084674f743248ee03590e6813a264c" +
  "3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364" +
  "eac5ac8334d3ebc3c581a0fffa1363eb170ddd51b7f0da49d316552629d4689e2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e";
const SECRET = new DataView(Uint8Array.from(SECRET_HEX.match(/../g) ?? [], (pair) => parseInt(pair, 16)).buffer);

const wrapped = (value: bigint): bigint => BigInt.asUintN(64, value);
const read32 = (view: DataView, at: number): bigint => BigInt(view.getUint32(at, true));
const read64 = (view: DataView, at: number): bigint => view.getBigUint64(at, true);
const xorShift = (hash: bigint, by: bigint): bigint => wrapped(hash) ^ (wrapped(hash) >> by);
const rotated = (hash: bigint, by: bigint): bigint => wrapped(hash << by) | (hash >> (64n - by));
const avalanche = (hash: bigint): bigint => xorShift(xorShift(hash, 37n) * PRIME_MIX_1, 32n);
const foldedProduct = (a: bigint, b: bigint): bigint => wrapped(a * b) ^ ((a * b) >> 64n);

function mixWords(a: bigint, b: bigint, secretAt: number): bigint {
  return foldedProduct(wrapped(a) ^ read64(SECRET, secretAt), wrapped(b) ^ read64(SECRET, secretAt + 8));
}

function hashUpTo16(input: DataView): bigint {
  const size = input.byteLength;
  const secret = (at: number): bigint => read64(SECRET, at) ^ read64(SECRET, at + 8);
  if (size <= 3) {
    const bytes = input.getUint8(size - 1) | (size << 8) | (input.getUint8(0) << 16) | (input.getUint8(size >> 1) << 24);
    const keyed = BigInt(bytes >>> 0) ^ read32(SECRET, 0) ^ read32(SECRET, 4);
    return xorShift(xorShift(xorShift(keyed, 33n) * PRIME64_2, 29n) * PRIME64_3, 32n);
  }
  if (size <= 8) {
    const keyed = ((read32(input, 0) << 32n) | read32(input, size - 4)) ^ secret(8);
    const mixed = wrapped((keyed ^ rotated(keyed, 49n) ^ rotated(keyed, 24n)) * PRIME_MIX_2);
    return xorShift((mixed ^ ((mixed >> 35n) + BigInt(size))) * PRIME_MIX_2, 28n);
  }
  const [low, high] = [read64(input, 0) ^ secret(24), read64(input, size - 8) ^ secret(40)];
  const reversedLow = input.getBigUint64(0) ^ SECRET.getBigUint64(24) ^ SECRET.getBigUint64(32);
  return avalanche(BigInt(size) + reversedLow + high + foldedProduct(low, high));
}

function mixStripes(input: DataView): bigint {
  const size = input.byteLength;
  const sums = [PRIME32_3, PRIME64_1, PRIME64_2, PRIME64_3, PRIME64_4, PRIME32_2, PRIME64_5, PRIME32_1].map((sum, lane) => {
    const add = (at: number, secretAt: number): void => {
      const keyed = read64(input, at + 8 * lane) ^ read64(SECRET, secretAt + 8 * lane);
      sum += read64(input, at + 8 * (lane ^ 1)) + BigInt.asUintN(32, keyed) * (keyed >> 32n);
    };
    for (let at = 0; at + 64 < size; at += 64) add(at, at / 8);
    add(size - 64, 121);
    return sum;
  });
  return [0, 2, 4, 6].reduce((hash, lane) => hash + mixWords(sums[lane] as bigint, sums[lane + 1] as bigint, 11 + 8 * lane), 0n);
}

/** The 64-bit XXH3 without a seed. REQUIRES: 1 to MOST_HASHED_BYTES bytes. */
export function xxh3(bytes: Uint8Array): bigint {
  const size = bytes.length;
  const input = new DataView(bytes.buffer, bytes.byteOffset, size);
  if (size <= 16) return hashUpTo16(input);
  const mix16 = (at: number, secretAt: number): bigint => mixWords(read64(input, at), read64(input, at + 8), secretAt);
  let hash = BigInt(size) * PRIME64_1;
  if (size <= 128) {
    for (let at = 0; 2 * at < size; at += 16) hash += mix16(at, 2 * at) + mix16(size - at - 16, 2 * at + 16);
  } else if (size <= 240) {
    for (let at = 0; at < 128; at += 16) hash += mix16(at, at);
    hash = avalanche(hash) + mix16(size - 16, 119);
    for (let at = 128; at + 16 <= size; at += 16) hash += mix16(at, at - 125);
  } else {
    hash += mixStripes(input);
  }
  return avalanche(hash);
}

const encoder = new TextEncoder();
/** A new array for each key would cost more than its hash. A UTF-16 unit takes at most three bytes. */
const scratch = new Uint8Array(3 * MOST_HASHED_BYTES);

/** REQUIRES: the key is not empty. */
export function slotOf(key: Bytes): number {
  const fits = typeof key === "string" && key.length <= MOST_HASHED_BYTES;
  const bytes = fits ? scratch.subarray(0, encoder.encodeInto(key, scratch).written) : toBytes(key);
  const start = bytes.indexOf(OPENING_BRACE) + 1;
  const end = start > 0 ? bytes.indexOf(CLOSING_BRACE, start) : -1;
  const hashed = end > start ? bytes.subarray(start, end) : bytes;
  return Number(xxh3(hashed.subarray(0, MOST_HASHED_BYTES)) % SLOT_COUNT);
}

// The slot of a key, as in topology/slot_vectors.json. JavaScript has no XXH3.
import { type Bytes, toBytes } from "./bytes.js";
import { Word } from "./word.js";

const SLOT_COUNT = 16384;
/** One block of XXH3, which is more than the longest key. */
const MOST_HASHED_BYTES = 1024;

const word = (value: bigint): Word => new Word(Number(value >> 32n), Number(value & 0xffffffffn));

// The constants of the xxHash specification.
const [PRIME32_1, PRIME32_2, PRIME32_3] = [word(0x9e3779b1n), word(0x85ebca77n), word(0xc2b2ae3dn)];
const [PRIME64_1, PRIME64_2, PRIME64_3] = [word(0x9e3779b185ebca87n), word(0xc2b2ae3d27d4eb4fn), word(0x165667b19e3779f9n)];
const [PRIME64_4, PRIME64_5] = [word(0x85ebca77c2b2ae63n), word(0x27d4eb2f165667c5n)];
const [PRIME_MIX_1, PRIME_MIX_2] = [word(0x165667919e3779f9n), word(0x9fb21c651e98df25n)];
const SECRET_HEX =
  "b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671fcb79e64eccc0e578825ad07dccff7221b8084674f743248ee03590e6813a264c" +
  "3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364" +
  "eac5ac8334d3ebc3c581a0fffa1363eb170ddd51b7f0da49d316552629d4689e2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e";
const SECRET = new DataView(Uint8Array.from(SECRET_HEX.match(/../g) ?? [], (pair) => parseInt(pair, 16)).buffer);

/** The bytes to hash. A new array for each key would cost more than its hash. */
const input = new DataView(new ArrayBuffer(MOST_HASHED_BYTES));
const inputBytes = new Uint8Array(input.buffer);

const read64 = (view: DataView, at: number): Word => new Word(view.getInt32(at + 4, true), view.getInt32(at, true));
const readReversed = (view: DataView, at: number): Word => new Word(view.getInt32(at), view.getInt32(at + 4));
const secretPair = (at: number): Word => read64(SECRET, at).xor(read64(SECRET, at + 8));
const xorShift = (hash: Word, by: number): Word => hash.xor(hash.shiftedRight(by));
const avalanche = (hash: Word): Word => xorShift(xorShift(hash, 37).times(PRIME_MIX_1), 32);
const foldedProduct = (a: Word, b: Word): Word => a.times(b).xor(a.timesUpper(b));
const mixWords = (a: Word, b: Word, secretAt: number): Word => foldedProduct(a.xor(read64(SECRET, secretAt)), b.xor(read64(SECRET, secretAt + 8)));
const mix16 = (at: number, secretAt: number): Word => mixWords(read64(input, at), read64(input, at + 8), secretAt);

function hashUpTo16(size: number): Word {
  if (size <= 3) {
    const bytes = input.getUint8(size - 1) | (size << 8) | (input.getUint8(0) << 16) | (input.getUint8(size >> 1) << 24);
    const keyed = new Word(0, bytes ^ SECRET.getInt32(0, true) ^ SECRET.getInt32(4, true));
    return xorShift(xorShift(keyed.times(PRIME64_2), 29).times(PRIME64_3), 32);
  }
  if (size <= 8) {
    const keyed = new Word(input.getInt32(0, true), input.getInt32(size - 4, true)).xor(secretPair(8));
    const mixed = keyed.xor(keyed.rotatedLeft(49)).xor(keyed.rotatedLeft(24)).times(PRIME_MIX_2);
    return xorShift(mixed.xor(mixed.shiftedRight(35).plus(new Word(0, size))).times(PRIME_MIX_2), 28);
  }
  const [low, high] = [read64(input, 0).xor(secretPair(24)), read64(input, size - 8).xor(secretPair(40))];
  const reversedLow = readReversed(input, 0).xor(readReversed(SECRET, 24)).xor(readReversed(SECRET, 32));
  return avalanche(new Word(0, size).plus(reversedLow).plus(high).plus(foldedProduct(low, high)));
}

function mixStripes(size: number): Word {
  const sums = [PRIME32_3, PRIME64_1, PRIME64_2, PRIME64_3, PRIME64_4, PRIME32_2, PRIME64_5, PRIME32_1].map((sum, lane) => {
    const add = (at: number, secretAt: number): void => {
      const keyed = read64(input, at + 8 * lane).xor(read64(SECRET, secretAt + 8 * lane));
      sum = sum.plus(read64(input, at + 8 * (lane ^ 1))).plus(Word.product(keyed.low, keyed.high));
    };
    for (let at = 0; at + 64 < size; at += 64) add(at, at / 8);
    add(size - 64, 121);
    return sum;
  });
  return [0, 2, 4, 6].reduce((hash, lane) => hash.plus(mixWords(sums[lane] as Word, sums[lane + 1] as Word, 11 + 8 * lane)), new Word(0, 0));
}

/** The 64-bit XXH3, without a seed, of the first bytes of `input`. */
function hashInput(size: number): Word {
  if (size <= 16) return hashUpTo16(size);
  let hash = new Word(0, size).times(PRIME64_1);
  if (size <= 128) {
    for (let at = 0; 2 * at < size; at += 16) hash = hash.plus(mix16(at, 2 * at)).plus(mix16(size - at - 16, 2 * at + 16));
  } else if (size <= 240) {
    for (let at = 0; at < 128; at += 16) hash = hash.plus(mix16(at, at));
    hash = avalanche(hash).plus(mix16(size - 16, 119));
    for (let at = 128; at + 16 <= size; at += 16) hash = hash.plus(mix16(at, at - 125));
  } else {
    hash = hash.plus(mixStripes(size));
  }
  return avalanche(hash);
}

/** REQUIRES: 1 to MOST_HASHED_BYTES bytes. */
function hashBytes(bytes: Uint8Array): Word {
  inputBytes.set(bytes);
  return hashInput(bytes.length);
}

/** The whole hash, for a comparison with libxxhash. */
export function xxh3(bytes: Uint8Array): bigint {
  const { high, low } = hashBytes(bytes);
  return (BigInt(high >>> 0) << 32n) | BigInt(low >>> 0);
}

/** Without a call into the runtime, which would cost more than the hash. Returns false unless the text is ASCII. */
function copiesAscii(text: string): boolean {
  let all = 0;
  for (let at = 0; at < text.length; at++) all |= inputBytes[at] = text.charCodeAt(at);
  return all <= 0x7f;
}

function indexIn(key: Bytes, character: string, from: number): number {
  return typeof key === "string" ? key.indexOf(character, from) : key.indexOf(character.charCodeAt(0), from);
}

/** REQUIRES: the key is not empty. */
export function slotOf(key: Bytes): number {
  const start = indexIn(key, "{", 0) + 1;
  const end = start > 0 ? indexIn(key, "}", start) : -1;
  const hashed = end > start ? key.slice(start, end) : key;
  const isCopied = typeof hashed === "string" && hashed.length <= MOST_HASHED_BYTES && copiesAscii(hashed);
  return (isCopied ? hashInput(hashed.length) : hashBytes(toBytes(hashed).subarray(0, MOST_HASHED_BYTES))).low & (SLOT_COUNT - 1);
}

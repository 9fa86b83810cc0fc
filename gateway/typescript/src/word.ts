// Unsigned 64-bit arithmetic that wraps around. It is several times as fast as that of bigint.

/** The upper half of the product of two unsigned 32-bit integers. */
function upperProduct(a: number, b: number): number {
  const first = (Math.imul(a >>> 16, b & 0xffff) + (Math.imul(a & 0xffff, b & 0xffff) >>> 16)) | 0;
  const second = (Math.imul(a & 0xffff, b >>> 16) + (first & 0xffff)) | 0;
  return (Math.imul(a >>> 16, b >>> 16) + (first >>> 16) + (second >>> 16)) | 0;
}

export class Word {
  declare readonly high: number;
  declare readonly low: number;

  /** Keeps 32 bits of each. */
  constructor(high: number, low: number) {
    this.high = high | 0;
    this.low = low | 0;
  }

  static product(a: number, b: number): Word {
    return new Word(upperProduct(a, b), Math.imul(a, b));
  }

  plus({ high, low }: Word): Word {
    const sum = (this.low + low) | 0;
    return new Word(this.high + high + (((this.low & low) | ((this.low | low) & ~sum)) >>> 31), sum);
  }

  xor({ high, low }: Word): Word {
    return new Word(this.high ^ high, this.low ^ low);
  }

  times({ high, low }: Word): Word {
    return new Word(upperProduct(this.low, low) + Math.imul(this.low, high) + Math.imul(this.high, low), Math.imul(this.low, low));
  }

  /** The upper half of the 128-bit product. */
  timesUpper({ high, low }: Word): Word {
    const first = Word.product(this.high, low).plus(new Word(0, upperProduct(this.low, low)));
    const second = Word.product(this.low, high).plus(new Word(0, first.low));
    return Word.product(this.high, high).plus(new Word(0, first.high)).plus(new Word(0, second.high));
  }

  /** REQUIRES: 1 to 63 bits. */
  shiftedRight(bits: number): Word {
    return bits < 32 ? new Word(this.high >>> bits, (this.low >>> bits) | (this.high << (32 - bits))) : new Word(0, this.high >>> (bits - 32));
  }

  /** REQUIRES: 1 to 63 bits, but not 32. */
  rotatedLeft(bits: number): Word {
    if (bits > 32) return new Word(this.low, this.high).rotatedLeft(bits - 32);
    return new Word((this.high << bits) | (this.low >>> (32 - bits)), (this.low << bits) | (this.high >>> (32 - bits)));
  }
}

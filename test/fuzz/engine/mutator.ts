import type { Prng } from '../../../src/base/index.js';

/** Changes inputs at random, as libFuzzer and AFL do. */
export class Mutator {
  private readonly random: Prng;
  private readonly words: readonly Uint8Array[];
  private readonly bytesMax: number;
  /** The input that is being changed, in the first `size` bytes. */
  private readonly bytes: Buffer;
  private size = 0;

  constructor(random: Prng, words: readonly (string | number)[], bytesMax: number) {
    this.random = random;
    this.words = words.flatMap(encodings);
    this.bytesMax = bytesMax;
    this.bytes = Buffer.alloc(bytesMax + 8);
  }

  /** Returns a copy of `input` with one to eight changes. Some of them insert parts of `other`. */
  mutate(input: Uint8Array, other: Uint8Array): Buffer {
    this.bytes.set(input);
    this.size = input.length;
    const changes = 1 << this.random.int(4);
    for (let left = changes; left > 0; left -= 1) this.change(other);
    return Buffer.from(this.bytes.subarray(0, this.size));
  }

  private change(other: Uint8Array): void {
    const { random, bytes, size } = this;
    const at = random.int(size + 1);
    const length = 1 + random.int(random.chance(0.5) ? 8 : 64);
    switch (size === 0 ? 8 + random.int(3) : random.int(11)) {
      case 0:
        bytes[at] = (bytes[at] as number) ^ (1 << random.int(8));
        return;
      case 1:
        bytes[at] = random.next();
        return;
      case 2:
        bytes[at] = (bytes[at] as number) + random.int(33) - 16;
        return;
      case 3:
        this.writeNumber(at);
        return;
      case 4:
        this.remove(at, length);
        return;
      case 5:
        this.insert(at, Buffer.from(bytes.subarray(at, Math.min(size, at + length))));
        return;
      case 6:
        this.replace(at, this.word());
        return;
      case 7:
        this.replace(at, partOf(other, random.int(other.length + 1), length));
        return;
      case 8:
        this.insert(at, random.bytes(length));
        return;
      case 9:
        this.insert(at, this.word());
        return;
      default:
        this.insert(at, partOf(other, random.int(other.length + 1), length));
    }
  }

  /** Numbers near the limits of their types, which lengths and counts do not expect. */
  private writeNumber(at: number): void {
    const { random, bytes } = this;
    const near = (2 ** random.int(33) + random.int(3) - 1) % 2 ** 32;
    if (at + 8 > this.size) bytes[at] = near;
    else if (random.chance(0.25)) bytes.writeDoubleLE(random.chance(0.5) ? near : -near * 2 ** 22, at);
    else if (random.chance(0.5)) bytes.writeUInt32LE(near, at);
    else bytes.writeUInt32BE(near, at);
  }

  private word(): Uint8Array {
    return this.words[this.random.int(Math.max(1, this.words.length))] ?? NOTHING;
  }

  private remove(at: number, length: number): void {
    const end = Math.min(this.size, at + length);
    this.bytes.copyWithin(at, end, this.size);
    this.size -= end - at;
  }

  private replace(at: number, part: Uint8Array): void {
    const fitting = part.subarray(0, this.bytesMax - at);
    this.bytes.set(fitting, at);
    this.size = Math.max(this.size, at + fitting.length);
  }

  private insert(at: number, part: Uint8Array): void {
    if (this.size + part.length > this.bytesMax) return;
    this.bytes.copyWithin(at + part.length, at, this.size);
    this.bytes.set(part, at);
    this.size += part.length;
  }
}

function partOf(bytes: Uint8Array, at: number, length: number): Uint8Array {
  return bytes.subarray(at, at + length);
}

/** A string has one encoding here; a number has one for each format that Flotilla uses. */
function encodings(word: string | number): Uint8Array[] {
  if (typeof word === 'string') return [Buffer.from(word)];
  const double = Buffer.alloc(8);
  double.writeDoubleLE(word);
  const whole = Buffer.alloc(4);
  whole.writeUInt32BE((word % 2 ** 32) >>> 0);
  return [double, whole, Buffer.from(whole).reverse()];
}

const NOTHING = new Uint8Array(0);

import { MalformedBytes } from '../../base/index.js';
import { etcdError } from '../errors.js';
import type { UserMemory } from '../memory.js';

/** The memory limits for a request. */
export interface BodyLimits {
  readonly memory: Pick<UserMemory, 'take' | 'give'>;
  readonly bodyBytesMax: number;
}

/** Reads the whole body. @throws GrpcError when it is too large */
export async function readBody(body: AsyncIterable<Buffer>, limits: BodyLimits): Promise<Buffer> {
  const parts = new Parts(limits);
  try {
    for await (const part of body) parts.add(part);
    return parts.take();
  } finally {
    parts.release();
  }
}

/**
 * Yields each JSON object of a body as soon as it is complete. The limit applies to each. This only finds their ends; the parser
 * validates their content.
 *
 * @throws GrpcError when one is too large; MalformedBytes
 */
export async function* readObjects(body: AsyncIterable<Buffer>, limits: BodyLimits): AsyncGenerator<Buffer, void> {
  const parts = new Parts(limits);
  const scanner = new ObjectScanner();
  try {
    for await (const part of body) {
      let from = 0;
      for (let end = scanner.endIn(part, from); end !== -1; end = scanner.endIn(part, from)) {
        parts.add(part.subarray(from, end));
        from = end;
        yield parts.take();
      }
      if (scanner.isInObject) parts.add(part.subarray(from));
    }
    if (scanner.isInObject) throw new MalformedBytes('the body ends within an object');
  } finally {
    parts.release();
  }
}

class ObjectScanner {
  private depth = 0;
  private isInText = false;
  private isEscaped = false;

  get isInObject(): boolean {
    return this.depth > 0;
  }

  /** Returns the position after the end of the current or next object, or -1 if it does not end in this part. */
  endIn(part: Buffer, from: number): number {
    for (let at = from; at < part.length; at += 1) {
      const byte = part[at] as number;
      if (this.isInText) {
        this.isInText = this.isEscaped || byte !== QUOTE;
        this.isEscaped = !this.isEscaped && byte === BACKSLASH;
      } else if (byte === OPEN) this.depth += 1;
      else if (this.depth === 0) {
        if (byte > SPACE) throw new MalformedBytes('an object is expected');
      } else if (byte === QUOTE) this.isInText = true;
      else if (byte === CLOSE) {
        this.depth -= 1;
        if (this.depth === 0) return at + 1;
      }
    }
    return -1;
  }
}

/** A partly received request, which counts against the clients' memory budget. */
class Parts {
  private readonly limits: BodyLimits;
  private parts: Buffer[] = [];
  private bytes = 0;

  constructor(limits: BodyLimits) {
    this.limits = limits;
  }

  add(part: Buffer): void {
    if (this.bytes + part.length > this.limits.bodyBytesMax) throw etcdError('requestTooLarge');
    if (!this.limits.memory.take(part.length + PART_COST_BYTES)) throw etcdError('tooManyRequests');
    this.parts.push(part);
    this.bytes += part.length;
  }

  take(): Buffer {
    const whole = Buffer.concat(this.parts);
    this.release();
    return whole;
  }

  release(): void {
    this.limits.memory.give(this.bytes + this.parts.length * PART_COST_BYTES);
    this.parts = [];
    this.bytes = 0;
  }
}

/** The memory overhead of each part. */
export const PART_COST_BYTES = 200;
const [SPACE, QUOTE, BACKSLASH, OPEN, CLOSE] = [0x20, 0x22, 0x5c, 0x7b, 0x7d];

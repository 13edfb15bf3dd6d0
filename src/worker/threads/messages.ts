/** What a worker and one of its runners (a thread or child process that runs handlers) send each other. */
import { Deserializer, Serializer } from 'node:v8';
import type { MessagePort } from 'node:worker_threads';
import { isBytes, type MethodDefinition } from '../../rpc/index.js';
import type { Reference } from './references.js';
import type { TraceCarrier } from './trace.js';
import type { ValueBytes } from './value-bytes.js';
import type { Packed, PackedError } from './values.js';

/** Messages are tuples, which are cheaper to clone than objects. */
export type ToRunner = CallStart | CallMessage | readonly [type: 'shutdown'] | readonly [type: 'exit'];

export type FromRunner =
  | CallMessage
  | readonly [type: 'loaded', implemented: Implemented]
  | readonly [type: 'unready', reason: string | undefined, names: string | undefined]
  | readonly [type: 'unreadyCause', name: string, cause: string]
  | readonly [type: 'spawned', pid: number, isDetached: boolean]
  | readonly [type: 'reaped', pid: number]
  | readonly [type: 'step', step: ShutdownStep]
  | readonly [type: 'teardownFailed', error: PackedError]
  | readonly [type: 'exiting', lastCall: number, exitCode: number, uncaught: Uncaught | undefined];

/** After the message `shutdown`, a runner runs its teardowns, writes its output, and waits for the message `exit`. */
export type ShutdownStep = 'teardown' | 'output' | 'exit';

/** The error that has crashed a runner. */
export interface Uncaught {
  readonly error: PackedError;
  readonly origin: NodeJS.UncaughtExceptionOrigin;
}

/** Plain data is sent as bytes, and any other value as a structured clone. */
export type SentValue = ValueBytes | Packed<Reference>;

export type CallStart = readonly [
  type: 'call',
  call: number,
  method: string,
  input: SentValue,
  trace: TraceCarrier | undefined,
  facts: string,
  remainingMs: number | undefined,
];

/**
 * `use` carries a `ProxyOperation`, and `resolve` and `reject` its outcome, or that of the handler. `return` is the
 * output of a handler that has used no proxy, and closes the call's channel. `yield` is one output of a stream.
 * `undecodable` replaces the outcome of a handler whose input cannot be decoded.
 */
export type CallMessage = readonly [
  type: 'use' | 'resolve' | 'reject' | 'return' | 'yield' | 'undecodable' | 'abort' | 'drop' | 'close',
  call: number,
  id: number,
  value: SentValue,
  trace: TraceCarrier | undefined,
];

/** The {@link handlerKind} of each method that a module implements, by service and method. */
export type Implemented = ReadonlyMap<string, ReadonlyMap<string, string>>;

export function handlerKind({ kind, batch, streamRequest }: MethodDefinition): string {
  if (streamRequest !== undefined) return `withRequest(${kind})`;
  return batch === undefined ? kind : 'batched';
}

/** One end of the connection between a worker and a runner. */
export interface Link<Message> {
  /** True from a worker to a thread. A thread sends copies, because its next call could change an output before that is encoded. */
  readonly sharesMemory?: boolean;
  post(message: Message): void;
  /** Only in a runner: handles new messages without the event loop, after blocking for one if `waits` is true. */
  poll?(waits: boolean): void;
}

/** The indexes of the integers that a worker shares with a thread. */
export const SHARED = { posted: 0, hasAddon: 1, systemThreadId: 2, exitChecks: 3, phase: 4 } as const;

/**
 * The values of `SHARED.phase`. An inspection and the thread's exit exclude each other, because Node.js still runs the
 * inspector's requests in a thread that it has half destroyed, and then crashes.
 */
export const PHASE = { running: 0, inspected: 1, exiting: 2 } as const;

/** The key of the global symbol under which a thread offers `assess` of `prepareThreadExit` to its worker's inspector. */
export const CAN_INTERRUPT = 'flotilla-rpc.can-interrupt';

/** Posts a message to another thread, which takes over the bytes of its value. */
export function postTo(port: MessagePort, message: readonly unknown[]): void {
  const value = message[VALUE_INDEX];
  port.postMessage(message, isBytes(value) ? [value.buffer as ArrayBuffer] : []);
}

/**
 * Encodes a message for a pipe: its length, then its structured clone. If its value is bytes, they follow the JSON of the other
 * items and a line break instead.
 */
export function encodeFrame(message: readonly unknown[]): Buffer {
  const value = message[VALUE_INDEX];
  const frame = isBytes(value)
    ? Buffer.concat([Buffer.from(`....${JSON.stringify(message.with(VALUE_INDEX, null))}\n`), value])
    : serialized(message);
  frame.writeUInt32LE(frame.length);
  return frame;
}

function decodeFrame(body: Buffer): unknown {
  if (body[0] === JSON_START) {
    const end = body.indexOf(LINE_BREAK);
    const items = (JSON.parse(body.toString(undefined, 0, end)) as unknown[]).map((item) => item ?? undefined);
    return items.with(VALUE_INDEX, body.subarray(end + 1));
  }
  const deserializer = new Deserializer(body);
  deserializer.readHeader();
  return deserializer.readValue();
}

function serialized(message: unknown): Buffer {
  const serializer = new Serializer();
  serializer.writeRawBytes(NO_LENGTH);
  serializer.writeHeader();
  serializer.writeValue(message);
  return serializer.releaseBuffer();
}

/** Splits the bytes of a pipe into messages. `receive` may call {@link push} again. */
export class FrameReader<Message> {
  private readonly receive: (message: Message) => void;
  private chunks: Buffer[] = [];
  private sizeBytes = 0;
  private neededBytes = NO_LENGTH.length;

  constructor(receive: (message: Message) => void) {
    this.receive = receive;
  }

  /** Takes ownership of `chunk`. */
  push(chunk: Buffer): void {
    this.chunks.push(chunk);
    this.sizeBytes += chunk.length;
    while (this.sizeBytes >= this.neededBytes) {
      const bytes = this.chunks.length === 1 ? (this.chunks[0] as Buffer) : Buffer.concat(this.chunks);
      const end = bytes.readUInt32LE();
      if (end > bytes.length) {
        this.neededBytes = end;
        return;
      }
      this.chunks = end === bytes.length ? [] : [bytes.subarray(end)];
      this.sizeBytes -= end;
      this.neededBytes = NO_LENGTH.length;
      this.receive(decodeFrame(bytes.subarray(NO_LENGTH.length, end)) as Message);
    }
  }
}

/** Where a {@link CallStart} or a {@link CallMessage} has its value. */
const VALUE_INDEX = 3;
const JSON_START = '['.charCodeAt(0);
const LINE_BREAK = '\n'.charCodeAt(0);
const NO_LENGTH = Buffer.alloc(4);

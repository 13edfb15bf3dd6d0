/** Generates rounds. The seed varies sizes, readers and order, but each kind of call and reader is always present. */
import type { Prng } from '../../../src/base/index.js';
import {
  CALL_STATES,
  type CallPlan,
  DIRECTIONS,
  type Direction,
  type Flow,
  KiB,
  MESSAGE_BYTES_MAX,
  MiB,
  type Round,
  sizeBytes,
} from './plan.js';
import { SOURCES, type SourceKind } from './sources.js';

type Call = Omit<CallPlan, 'id'>;

/** About 300 calls of all kinds, sizes and readers. The paused streams exceed a connection's window in each direction. */
export function mixedRound(random: Prng): Round {
  const extremes = DIRECTIONS.flatMap((direction) => [
    unaryCall(direction, 0),
    unaryCall(direction, MESSAGE_BYTES_MAX),
    ...times(3, () => unaryCall(direction, between(random, MiB, MESSAGE_BYTES_MAX))),
    streamCall(direction, { messages: 0, messageBytes: 0 }),
    streamCall(direction, { messages: 100, messageBytes: 0 }),
    streamCall(direction, { messages: 2, messageBytes: MESSAGE_BYTES_MAX }),
    streamCall(direction, chunks(random, between(random, 20 * MiB, 32 * MiB))),
  ]);
  const paused = DIRECTIONS.flatMap((direction) => pausedCalls(random, direction, 16));
  const ordinary = times(220, (index) => anyCall(random, index, 512 * KiB));
  const cancelled = times(24, (index): Call => {
    const call = anyCall(random, index, 2 * MiB);
    return { ...call, cancel: { afterBytes: random.int(sizeBytes(call.request) + sizeBytes(call.reply) + 1) } };
  });
  return { calls: named('mixed', random.shuffle([...extremes, ...paused, ...ordinary, ...cancelled])) };
}

/** A drain with slow and paused readers. The downloads fit in the buffers, so their handlers can end before the callers read. */
export function drainRound(random: Prng): Round {
  const paused = DIRECTIONS.flatMap((direction) =>
    [128 * KiB, 512 * KiB, 2 * MiB].map((bytes) =>
      streamCall(direction, { ...slow(chunks(random, bytes)), pauseAfter: 1 }),
    ),
  );
  const ordinary = times(40, (index) => anyCall(random, index, 256 * KiB));
  return { calls: named('drain', [...paused, ...ordinary]), drains: true };
}

/** `count` paused streams, and other calls in both directions. */
export function pausedRound(random: Prng, direction: Direction, count: number): Round {
  const large = DIRECTIONS.flatMap((each) => [
    unaryCall(each, MESSAGE_BYTES_MAX),
    streamCall(each, chunks(random, 8 * MiB)),
  ]);
  const ordinary = times(40, (index) => anyCall(random, index, 256 * KiB));
  return { calls: named(`paused-${direction}`, [...pausedCalls(random, direction, count), ...large, ...ordinary]) };
}

/** `count` unary calls with a request or reply of 1 to 2 MiB. */
export function largeUnaryRound(random: Prng, direction: Direction, count: number): Round {
  return {
    calls: named(
      `unary-${direction}`,
      times(count, () => unaryCall(direction, between(random, MiB, 2 * MiB))),
    ),
  };
}

/** `count` streams of 1 to 2 MiB with fast readers. */
export function fastStreamsRound(random: Prng, direction: Direction, count: number): Round {
  const calls = times(count, () => streamCall(direction, chunks(random, between(random, MiB, 2 * MiB))));
  return { calls: named(`fast-${direction}`, calls) };
}

/** Few enough bytes that the round lasts about `durationMs` on a busy machine too. So do its slow and paused streams. */
export function lastingRound(random: Prng, durationMs: number): Round {
  const lasting = DIRECTIONS.flatMap((direction): Call[] => [
    streamCall(direction, { messages: 10, messageBytes: 32 * KiB, readDelayMs: durationMs / 10 }),
    streamCall(direction, { ...chunks(random, MiB), pauseAfter: 1 }),
    { ...streamCall(direction, { ...chunks(random, MiB), pauseAfter: 1 }), cancel: 'while paused' },
    unaryCall(direction, between(random, 300 * KiB, MiB)),
  ]);
  const ordinary = times(40, (index) => anyCall(random, index, 128 * KiB));
  return { calls: named('lasting', random.shuffle([...lasting, ...ordinary])) };
}

/** One round for each call state, with every kind of source. */
export function sourceRounds(random: Prng): Round[] {
  return CALL_STATES.map((state) => {
    const calls = (Object.keys(SOURCES) as SourceKind[])
      .flatMap((source) => sourceCalls(random, source))
      .map((call) => ({ ...call, isLimited: state === 'queued' }));
    return { calls: named(state, random.shuffle(calls)), state };
  });
}

/** Calls that occupy the slot of each limited streaming method until they are cancelled. */
export function slotHolders(): CallPlan[] {
  const upload = streamCall('request', { ...single(0), pauseAfter: 0 });
  const uploads = named('holder', [upload, { ...upload, kind: 'bidiStream' }]);
  return [...uploads, liveFeed('holder-feed')].map((plan) => ({ ...plan, isLimited: true }));
}

/** A subscription to small messages, which lasts until it is cancelled. */
export function liveFeed(id: string): CallPlan {
  return { id, ...streamCall('reply', { messages: 1e9, messageBytes: 100, produceDelayMs: 20 }) };
}

/** A small source fits in a stream's buffer, so it can end while its call waits. A large one meets backpressure. */
function sourceCalls(random: Prng, source: SourceKind): Call[] {
  const small = { source, messages: between(random, 1, 8), messageBytes: between(random, 1, KiB) };
  const large = { source, ...chunks(random, between(random, 200 * KiB, 400 * KiB)) };
  return random
    .shuffle([small, large])
    .flatMap((flow, index): Call[] => [
      streamCall('request', flow),
      { ...streamCall('request', flow), kind: 'bidiStream' },
      { ...streamCall('reply', flow), kind: index === 0 ? 'serverStream' : 'bidiStream' },
    ]);
}

/** Streams that exceed a stream's window and buffers. To keep the run short, 3 are resumed, and the others cancelled. */
function pausedCalls(random: Prng, direction: Direction, count: number): Call[] {
  return times(count, (index) => {
    const flow = { ...chunks(random, 7 * MiB), pauseAfter: between(random, direction === 'reply' ? 1 : 0, 2) };
    const call: Call = { ...streamCall(direction, flow), ...(index % 4 === 0 && { kind: 'bidiStream' }) };
    return index < 3 ? call : { ...call, cancel: 'while paused' };
  });
}

/** A call whose kind follows from `index`, with up to `bytesMax` in each direction. 25 % of the stream readers are slow. */
function anyCall(random: Prng, index: number, bytesMax: number): Call {
  // Each order of magnitude is equally likely.
  const anySize = () => Math.floor(bytesMax ** random.float()) - 1;
  const stream = (): Flow => {
    const messageBytes = anySize();
    const flow = {
      messages: between(random, 1, Math.min(50, Math.floor(bytesMax / (messageBytes + 1)))),
      messageBytes,
    };
    return random.chance(0.25) ? slow(flow) : flow;
  };
  switch (index % 4) {
    case 0:
      return { kind: 'unary', request: single(anySize()), reply: single(anySize()) };
    case 1:
      return { kind: 'serverStream', request: single(anySize()), reply: stream() };
    case 2:
      return { kind: 'clientStream', request: stream(), reply: single(anySize()) };
    default:
      return { kind: 'bidiStream', request: stream(), reply: stream() };
  }
}

function unaryCall(direction: Direction, bytes: number): Call {
  return { kind: 'unary', request: single(0), reply: single(0), [direction]: single(bytes) };
}

function streamCall(direction: Direction, flow: Flow): Call {
  const kind = direction === 'request' ? 'clientStream' : 'serverStream';
  return { kind, request: single(0), reply: single(0), [direction]: flow };
}

function single(messageBytes: number): Flow {
  return { messages: 1, messageBytes };
}

function chunks(random: Prng, bytes: number): Flow {
  const messageBytes = between(random, 16 * KiB, 64 * KiB);
  return { messages: Math.ceil(bytes / messageBytes), messageBytes };
}

/** Makes the reader need about 0.5 s. */
function slow(flow: Flow): Flow {
  return { ...flow, readDelayMs: Math.ceil(500 / flow.messages) };
}

function named(prefix: string, calls: readonly Call[]): CallPlan[] {
  return calls.map((call, index) => ({ id: `${prefix}-${index}`, ...call }));
}

function between(random: Prng, min: number, max: number): number {
  return min + random.int(max - min + 1);
}

function times<T>(count: number, create: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => create(index));
}

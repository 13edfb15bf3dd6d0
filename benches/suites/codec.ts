import v8 from 'node:v8';
import { Packr } from 'msgpackr';
// @ts-expect-error: this build has no type declarations
import noEvalBuild from 'msgpackr/index-no-eval';
import { LIMITS } from '../../src/base/index.js';
import { DIALECT, encodeFor, joinedMessage, readPayload } from '../../src/rpc/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { needsRound } from '../harness/spread.js';
import { type Suite, selected } from '../harness/suite.js';

/** Measures message formats: the time to encode and decode an object of about 10 KB, and its encoded size. */
export const codecSuite: Suite = {
  cases: ['records', 'texts', 'bytes'],
  systems: ['flotilla', 'messagepack', 'bundled', 'records', 'json', 'v8'],
  plotted: ['encodeUs', 'decodeUs', 'sizeBytes'],
  goals: [],
  describe: ({ rounds, seconds }) =>
    `${rounds} rounds of ${seconds} s, formats interleaved; one process. flotilla is the packed format, messagepack its fallback; ` +
    'bundled is msgpackr with records and bundleStrings, records is msgpackr with shared structures, both without checks',
  datagrams: () => 'none are sent, so --datagram has no effect',
  run: runCodec,
};

interface Codec {
  encode(value: unknown): Uint8Array;
  decode(bytes: Buffer): unknown;
}

const records = new Packr({ structures: [] });
/** From the build that generates no code from a peer's keys. */
const bundled: Packr = new noEvalBuild.Packr({ bundleStrings: true });

function flotillaCodec(dialect: typeof DIALECT.PACKED | typeof DIALECT.TYPED_ARRAYS): Codec {
  const method = { name: 'bench.echo' };
  const receiver = { dialect, messageBytesMax: LIMITS.messageBytesDefault };
  return {
    encode: (value) => joinedMessage(encodeFor(receiver, value, method, 'input')),
    decode: (bytes) => readPayload(0, bytes, 0, bytes.length, receiver.messageBytesMax),
  };
}

const CODECS: Readonly<Record<string, Codec>> = {
  flotilla: flotillaCodec(DIALECT.PACKED),
  messagepack: flotillaCodec(DIALECT.TYPED_ARRAYS),
  bundled: { encode: (value) => bundled.pack(value), decode: (bytes) => bundled.unpack(bytes) },
  records: { encode: (value) => records.pack(value), decode: (bytes) => records.unpack(bytes) },
  json: { encode: (value) => Buffer.from(JSON.stringify(value)), decode: (bytes) => JSON.parse(String(bytes)) },
  v8: { encode: (value) => v8.serialize(value), decode: (bytes) => v8.deserialize(bytes) },
};

/** JSON has no binary type, so bytes are encoded as text. */
const OBJECTS: Readonly<Record<string, (name: string) => unknown>> = {
  records: () =>
    Array.from({ length: 100 }, (_, id) => ({
      id,
      name: `user ${id}`,
      email: `user${id}@example.com`,
      active: id % 3 === 0,
      score: id * 1.5,
      tags: ['a', 'b'],
      address: { city: 'Berlin', zip: 10_000 + id },
    })),
  texts: () => ({ title: 'words', lines: Array.from({ length: 100 }, (_, i) => `${i} ${'some words '.repeat(9)}`) }),
  bytes: (name) => {
    const bytes = Buffer.alloc(10_000, 0xa5);
    return { name: 'image.png', bytes: name === 'json' ? bytes.toString('base64') : new Uint8Array(bytes) };
  },
};

async function runCodec(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const rows: Row[] = [];
  for (const name of selected(codecSuite.cases, options.cases)) {
    const systems = selected(codecSuite.systems, options.systems);
    const rounds = new Map<string, Figure[][]>(systems.map((system) => [system, []]));
    for (let round = 0; needsRound(round, options, rounds.values(), ['encodeUs', 'decodeUs']); round += 1) {
      for (const system of systems) {
        const figures = measure(system, name, (options.seconds * 1_000) / systems.length);
        // The first round warms up.
        if (round > 0) rounds.get(system)?.push(figures);
      }
      progress.show(`${name} round ${round}/${options.rounds}`);
    }
    for (const [system, figures] of rounds) rows.push(...medianRows({ suite: 'codec', case: name, system }, figures));
  }
  return rows;
}

function measure(system: string, name: string, durationMs: number): Figure[] {
  const codec = CODECS[system];
  const value = OBJECTS[name]?.(system);
  if (codec === undefined) throw new Error(`unknown format ${system}`);
  // The encoder reuses its buffer.
  const bytes = Buffer.from(codec.encode(value));
  return [
    { metric: 'encodeUs', value: timeOf(() => codec.encode(value), durationMs / 2), unit: 'us' },
    { metric: 'decodeUs', value: timeOf(() => codec.decode(bytes), durationMs / 2), unit: 'us' },
    { metric: 'sizeBytes', value: bytes.length, unit: 'bytes' },
  ];
}

/** Returns the time of the fastest of many short batches, in microseconds, which limits noise from other processes. */
function timeOf(run: () => void, durationMs: number): number {
  const endMs = performance.now() + durationMs;
  let fastestMs = Number.POSITIVE_INFINITY;
  while (performance.now() < endMs) {
    const startMs = performance.now();
    for (let i = 0; i < SERIES; i += 1) run();
    fastestMs = Math.min(fastestMs, performance.now() - startMs);
  }
  return (fastestMs * 1_000) / SERIES;
}

const SERIES = 20;

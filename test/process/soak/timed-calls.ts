import type { ClusterCallOptions, ClusterClient } from '../../../src/index.js';
import { chunkOf, consume, produce, type Sequence, Work } from './service.js';

export interface Timing {
  readonly durationMs: number;
  /** The approximate time between the chunks of a stream. */
  readonly intervalMs: number;
}

/** Each kind of call by its name. A call lasts for the given time, and rejects unless all its content has arrived. */
export function timedCalls(
  client: ClusterClient,
  { durationMs, intervalMs }: Timing,
  routing: ClusterCallOptions = {},
): Map<string, () => Promise<void>> {
  const work = client.service(Work);
  const options = { ...routing, timeoutMs: durationMs + LATENESS_MS_MAX };
  const intervals = Math.ceil(durationMs / intervalMs);
  const shape = { from: 0, count: intervals + 1, intervalMs: durationMs / intervals, chunkBytes: 2_000 };

  const unary = (sizeBytes: number) => async (): Promise<void> => {
    await consume([await work.hold({ chunk: chunkOf(0, sizeBytes), untilMs: Date.now() + durationMs }, options)]);
  };
  const stream = (transfer: (sequence: Sequence) => Promise<number>) => async (): Promise<void> => {
    const count = await transfer({ ...shape, startMs: Date.now() });
    if (count !== shape.count) throw new Error(`ended after ${count} of ${shape.count} chunks`);
  };
  return new Map([
    ['small call', unary(100)],
    ['call of 300 KB', unary(300_000)],
    ['server stream', stream((sequence) => consume(work.download(sequence, options)))],
    ['stream with resume', stream((sequence) => consume(work.follow(sequence, options)))],
    ['upload', stream((sequence) => work.upload(produce(sequence), options))],
    ['bidirectional stream', stream((sequence) => consume(work.echo(produce(sequence), options)))],
  ]);
}

const LATENESS_MS_MAX = 60_000;

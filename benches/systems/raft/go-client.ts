import { Child } from '../../harness/child.js';
import { LatencyRecorder } from '../../harness/latency.js';
import type { LoadResult } from '../../harness/load.js';
import { goProgram } from '../../harness/programs.js';
import type { TlsMaterial } from '../types.js';
import type { RaftSystem } from './types.js';

/** The data that a Go client needs to connect. */
export interface StoreTarget {
  /** The client ports of the members. */
  readonly ports: readonly number[];
  readonly tls: TlsMaterial;
}

/** The reply of a Go client to `measure`. */
export interface GoLoad extends Pick<LoadResult, 'elapsedMs' | 'cpuUs'> {
  readonly latenciesMs: readonly number[];
}

/**
 * Builds the client process that uses the Go client of etcd or NATS.
 *
 * @throws Error with the reason for skipping the system
 */
export async function goClient(kind: 'etcd' | 'jetstream'): Promise<RaftSystem['startClient']> {
  const program = await goProgram('benches/peers/stores');
  return (name, number) => new Child(name, { program }, '', [kind, String(number)]);
}

export function loadResultOf({ elapsedMs, cpuUs, latenciesMs }: GoLoad): LoadResult {
  const recorder = new LatencyRecorder();
  for (const ms of latenciesMs) recorder.record(ms);
  return { calls: recorder.count, elapsedMs, cpuUs, latency: recorder.figures(), histogram: recorder.encode() };
}

import type { Clock } from '../../../src/base/index.js';
import type { Director } from '../../../src/index.js';
import { sumOf } from './totals.js';

/** The work of a director since it started. */
export interface DirectorCounts {
  readonly isLeader: boolean;
  readonly logEntries: number;
  readonly calls: number;
  /** Sent and received. */
  readonly bytes: number;
  readonly packets: number;
  /** The highest sample of the incoming connections. */
  readonly connectionsPeak: number;
  readonly cpuUs: number;
}

/** Starts to sample a director's connections, and returns a function that reads its counts. */
export function countDirector(director: Director, clock: Clock, cpuUs: () => number): () => DirectorCounts {
  let connectionsPeak = 0;
  const sample = (): void => {
    connectionsPeak = Math.max(connectionsPeak, director.nodeStats().connections);
    clock.setTimer(SAMPLE_INTERVAL_MS, sample);
  };
  sample();
  return () => {
    const metrics = director.metrics();
    const read = (name: string): number => {
      const metric = metrics.find((candidate) => candidate.name === name);
      if (metric === undefined) throw new Error(`the director has no metric ${name}`);
      return sumOf(metric.samples, ({ value }) => value);
    };
    return {
      isLeader: read('raft_is_leader') === 1,
      logEntries: read('raft_commit_index'),
      calls: read('calls_started_total'),
      bytes: read('bytes_sent_total') + read('bytes_received_total'),
      packets: read('datagrams_sent_total') + read('datagrams_received_total'),
      connectionsPeak,
      cpuUs: cpuUs(),
    };
  };
}

const SAMPLE_INTERVAL_MS = 100;

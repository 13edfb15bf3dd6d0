import { sumOf } from '../fleet/totals.js';
import type { ClientState, DirectorState, ProbeState, WorkerState } from './messages.js';
import { PROBE_PAUSE_MS, PROBE_TIMEOUT_MS } from './probe.js';

/** The latest reports of the nodes that should be running; `undefined` for one that is not. */
export interface ClusterState {
  readonly directors: readonly (DirectorState | undefined)[];
  readonly workers: readonly (WorkerState | undefined)[];
  readonly client: ClientState | undefined;
}

/** Decides since when a cluster has been healthy without interruption. */
export class Health {
  /** `undefined` while the cluster is unhealthy. */
  healthySinceMs: number | undefined;
  /** Why the cluster is unhealthy. */
  problem: string | undefined;
  private readonly triggerAtMs: number;
  private failures = 0;

  /** Requests that started before `triggerAtMs` are no evidence of health. */
  constructor(triggerAtMs: number) {
    this.triggerAtMs = triggerAtMs;
  }

  update(state: ClusterState, nowMs: number): void {
    this.problem = serverProblem(state) ?? clientProblem(state, Math.max(this.triggerAtMs, nowMs - PROBE_AGE_MS_MAX));
    // The counters reveal an interruption that began and ended between two reports.
    const failures = failuresOf(state);
    if (this.problem !== undefined) this.healthySinceMs = undefined;
    else if (this.healthySinceMs === undefined || failures > this.failures) this.healthySinceMs = nowMs;
    this.failures = failures;
  }
}

function serverProblem({ directors, workers }: ClusterState): string | undefined {
  for (const director of directors) {
    if (director === undefined) return 'a director has not started';
    if (director.problem !== undefined) return `a director is not ready: ${director.problem}`;
  }
  const leader = directors.find((director) => director?.isLeader);
  if (leader === undefined) return 'no leader';
  if (!workers.every((worker) => worker?.isRegistered)) return 'a worker is not registered';
  if (leader.registeredWorkers !== workers.length) return `the leader lists ${leader.registeredWorkers} workers`;
  return undefined;
}

function clientProblem({ client, workers }: ClusterState, notBeforeMs: number): string | undefined {
  if (client === undefined) return 'the client has not connected';
  if (client.knownWorkers !== workers.length) return `the client lists ${client.knownWorkers} workers`;
  return probeProblem('call', client.calls, notBeforeMs) ?? probeProblem('write', client.writes, notBeforeMs);
}

function probeProblem(kind: string, { latest }: ProbeState, notBeforeMs: number): string | undefined {
  if (latest?.error !== undefined) return `a ${kind} failed: ${latest.error}`;
  if (latest === undefined || latest.startedAtMs < notBeforeMs) return `no recent ${kind} has succeeded`;
  return undefined;
}

function failuresOf({ workers, client }: ClusterState): number {
  const failedRequests = client === undefined ? 0 : client.calls.failures + client.writes.failures;
  return failedRequests + sumOf(workers, (worker) => worker?.lostLeases ?? 0);
}

/** By then, a request and its successor must both have ended. */
const PROBE_AGE_MS_MAX = 2 * (PROBE_TIMEOUT_MS + PROBE_PAUSE_MS);

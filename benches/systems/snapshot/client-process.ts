/** Entry point of a client of the suite `links`. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterClient } from '../../../src/index.js';
import { serveRequests } from '../../harness/child.js';
import { benchTransport, useTransportOf } from '../flotilla/transport.js';
import type { TlsMaterial } from '../types.js';
import type { Outcome, RepeatJob } from './types.js';

interface ClientStart {
  readonly system: string;
  readonly directors: string;
  readonly tls: TlsMaterial;
}

let client: ClusterClient;

serveRequests({
  connect: async ({ system, directors, tls }: ClientStart) => {
    useTransportOf(system);
    client = await ClusterClient.connect({ directors, tls, transport: benchTransport() });
  },
  repeat: async (job: RepeatJob): Promise<Outcome[]> => {
    const call = await callOf(job);
    const outcomes: Promise<Outcome>[] = [];
    for (const endMs = performance.now() + job.durationMs; performance.now() < endMs; await sleep(job.intervalMs)) {
      outcomes.push(outcomeOf(call));
      if (job.operation === 'writeLarge') await outcomes.at(-1);
    }
    return await Promise.all(outcomes);
  },
});

async function callOf({ operation, valueBytes, timeoutMs }: RepeatJob): Promise<() => Promise<unknown>> {
  const { metadata } = client;
  const value = randomBytes(valueBytes);
  if (operation !== 'renew') return () => metadata.put(operation, value, { timeoutMs });
  const lease = await metadata.lease(LEASE_MS);
  return () => lease.sendRenewal(timeoutMs);
}

async function outcomeOf(call: () => Promise<unknown>): Promise<Outcome> {
  const startMs = performance.now();
  const [{ status }] = await Promise.allSettled([call()]);
  return { latencyMs: performance.now() - startMs, hasFailed: status === 'rejected' };
}

const LEASE_MS = 10_000;

/**
 * Entry point of Flotilla's client processes in the raft suite. The argument is the process number. Each client is a
 * `ClusterClient` with default options: it finds the leader automatically, and applies each write exactly once.
 */
import { randomBytes } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import { setTimeout } from 'node:timers/promises';
import { ClusterClient } from '../../../src/index.js';
import { serveRequests } from '../../harness/child.js';
import { closedLoop, type LoadResult } from '../../harness/load.js';
import type { FlotillaTarget } from '../flotilla/raft-cluster.js';
import { benchTransport, useTransportOf } from '../flotilla/transport.js';
import { KEY_COUNT, keySequence, textOf, VALUE } from './keys.js';
import type { RaftJob } from './types.js';

const number = Number(process.argv[2]);
const nextKey = keySequence(number);
let target: FlotillaTarget;
let shared: ClusterClient;
/** Further clients, for jobs in which each caller has its own. */
const separate: ClusterClient[] = [];

serveRequests({
  connect: async (given: FlotillaTarget) => {
    target = given;
    useTransportOf(target.system);
    shared = await connect();
  },
  /** Other clients reconnect to restarted members, and find the leader. */
  refresh: () => undefined,
  /** Writes every key once, so that reads find them. */
  fill: async () => {
    let next = 0;
    const writer = async () => {
      while (next < KEY_COUNT) await shared.metadata.put(textOf(next++), VALUE);
    };
    await Promise.all(Array.from({ length: FILL_CONCURRENCY }, writer));
  },
  measure: (job: RaftJob, emit) => measure(job, () => emit('measuring')),
  closeSeparate: async () => {
    await Promise.all(separate.splice(0).map((client) => client.close()));
  },
  /** Kills a member, and resolves to the milliseconds until the next successful write. */
  killAndWrite,
});

function connect(): Promise<ClusterClient> {
  const tls = target.tls[number];
  if (tls === undefined) throw new Error(`expected: a certificate for client ${number}`);
  return ClusterClient.connect({ directors: target.directors, tls, transport: benchTransport() });
}

async function measure(job: RaftJob, onMeasuring: () => void): Promise<LoadResult> {
  const call = await operationOf(job);
  if (job.clients !== 'separate') return await closedLoop(() => call(shared), { ...job, onMeasuring });
  while (separate.length < job.concurrency) separate.push(await connect());
  const idle = [...separate];
  const callIdle = async () => {
    const client = idle.pop() as ClusterClient;
    await call(client);
    idle.push(client);
  };
  return await closedLoop(callIdle, { ...job, onMeasuring });
}

async function operationOf({ operation, largeBytes }: RaftJob): Promise<(client: ClusterClient) => Promise<unknown>> {
  if (operation === 'watch') throw new Error('only etcd clients measure watches');
  const key = largeBytes === undefined ? () => textOf(nextKey()) : () => `large-${number}`;
  const value = largeBytes === undefined ? VALUE : randomBytes(largeBytes);
  if (operation === 'write') return ({ metadata }) => metadata.put(key(), value);
  if (largeBytes !== undefined) await shared.metadata.put(key(), value);
  return async ({ metadata }) => {
    const entry = await metadata.get(key(), { consistency: operation });
    if (entry === undefined) throw new Error('a key of the benchmark does not exist');
  };
}

function write({ metadata }: ClusterClient): Promise<unknown> {
  return metadata.put(textOf(nextKey()), VALUE);
}

/**
 * Kills the member under a steady load of writes. From then on a new write starts every few milliseconds, whether or not earlier ones
 * have ended. So the retries and pauses of a client do not affect the result.
 */
async function killAndWrite(pid: number): Promise<number> {
  const loadUntilMs = performance.now() + LOAD_MS;
  const load = async () => {
    while (performance.now() < loadUntilMs) await write(shared);
  };
  // A write that is in progress at the kill may fail late or never.
  for (let writer = 0; writer < LOAD_CONCURRENCY; writer += 1) load().catch(() => undefined);
  await setTimeout(LOAD_MS / 2);
  const startMs = performance.now();
  process.kill(pid, 'SIGKILL');
  return await new Promise<number>((resolve, reject) => {
    const timer = setInterval(() => {
      if (performance.now() - startMs > GIVE_UP_MS) {
        clearInterval(timer);
        reject(new Error('no write succeeded within half a minute after a member was killed'));
        return;
      }
      write(shared).then(
        () => {
          clearInterval(timer);
          resolve(performance.now() - startMs);
        },
        () => undefined, // A later attempt may succeed.
      );
    }, ATTEMPT_EVERY_MS);
  });
}

const FILL_CONCURRENCY = 64;
/** The load of {@link killAndWrite}. It ends about when the next leader is there. */
const LOAD_CONCURRENCY = 64;
const LOAD_MS = 2_000;
const ATTEMPT_EVERY_MS = 5;
const GIVE_UP_MS = 30_000;

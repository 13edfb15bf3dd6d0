import { readFileSync, writeFileSync } from 'node:fs';
import { expect } from 'chai';
import { LIMITS, RpcError } from '../../../../src/base/index.js';
import {
  type AnyMethod,
  type ClusterCallOptions,
  expiredError,
  type SlotRequest,
  shedError,
  unreadyError,
} from '../../../../src/rpc/index.js';
import { type FakeChannel, FakeCluster } from '../fake-cluster.js';

const FAILURES: Record<string, RpcError> = {
  'not connected': RpcError.of('CONNECT_FAILED', 'fake'),
  'connection lost': RpcError.of('CONNECTION_LOST', 'fake'),
  'channel closed': RpcError.of('CLOSED', 'fake'),
  starting: RpcError.of('STARTING', 'fake'),
  draining: RpcError.of('DRAINING', 'fake'),
  unready: unreadyError('fake'),
  'early data': RpcError.of('EARLY_DATA_REFUSED', 'fake'),
  'no call id': RpcError.of('CALLS_EXHAUSTED', 'fake'),
  'no stream': RpcError.of('STREAM_LIMIT', 'fake'),
  'at a limit': RpcError.of('OVERLOADED', 'fake'),
  'no slot': RpcError.of('OVERLOADED', 'fake', { details: { concurrency: 1 } }),
  shed: shedError('the worker is', 'kv.put'),
  'mailbox full': RpcError.of('OVERLOADED', 'fake', { details: { limit: 'mailbox' } }),
  redirect: RpcError.of('ACTOR_MOVED', 'fake', { details: { worker: 'w1' } }),
  'unknown method': RpcError.of('METHOD_UNKNOWN', 'fake'),
  expired: expiredError(),
  'rejected by the handler': new RpcError('UNAVAILABLE', 'fake', { retryable: true, maybeExecuted: false }),
  'retryable error of the handler': new RpcError('UNAVAILABLE', 'fake', { retryable: true }),
  'nested call at a limit': RpcError.of('OVERLOADED', 'fake', { maybeExecuted: true }),
  'nested call shed': shedError('the worker is', 'other').asMaybeExecuted(),
  'failed handler': RpcError.of('HANDLER_FAILED', 'fake'),
};

interface Kind {
  readonly definition?: Partial<AnyMethod>;
  readonly options?: ClusterCallOptions;
  /** The error of the first attempt. */
  readonly first?: RpcError;
}

const MODES: Record<string, Kind> = {
  ordinary: {},
  stream: { definition: { kind: 'serverStream' } },
  waitForReady: { options: { waitForReady: true } },
  queued: { definition: { concurrency: 1 } },
  actor: { definition: { shardOf: () => 0 } },
};

const KINDS = Object.entries(MODES).flatMap(([name, mode]): [string, Kind][] => {
  const idempotent = { ...mode, definition: { ...mode.definition, idempotent: true } };
  return [
    [name, mode],
    ['  idempotent', idempotent],
    ['  after a failed connect', { ...idempotent, first: FAILURES['not connected']! }],
  ];
});

const TIMEOUT_MS = 10_000;
const ROUND_TRIP_MS = 10;
const COLUMNS = ['sent', 'tokens', 'retries', 'denied', 'shed', 'ms'];
const PATH = new URL('../../../../../test/unit/client/calls/transcript.txt', import.meta.url);

/**
 * Three workers fail every attempt of one call in the same way. `UPDATE_SCENARIOS=1` writes what happens instead; read the
 * difference before committing it.
 */
describe('what follows a failed attempt', () => {
  it('matches the transcript for every failure and kind of call', async () => {
    const lines: string[] = [];
    for (const [failure, error] of Object.entries(FAILURES)) {
      lines.push(row(`# ${failure}`, COLUMNS, 'final error'));
      for (const [name, kind] of KINDS) lines.push(await transcribe(name, kind, error));
      lines.push('');
    }
    if (process.env.UPDATE_SCENARIOS === '1') writeFileSync(PATH, lines.join('\n'));
    expect(lines).to.deep.equal(readFileSync(PATH, 'utf8').split('\n'));
  });
});

async function transcribe(name: string, { definition, options, first }: Kind, failure: RpcError): Promise<string> {
  const cluster = new FakeCluster({ workers: 3 });
  const { client, clock, env } = cluster;
  // Without jitter, the transcript does not depend on the order in which random numbers are drawn.
  Object.assign(env.random, { float: () => 0.5, int: () => 0 });
  let sent = 0;
  const roundTrip = () => new Promise<void>((resolve) => clock.setTimer(ROUND_TRIP_MS, resolve));
  const attempt = async (): Promise<never> => {
    sent += 1;
    await roundTrip();
    throw (sent === 1 && first) || failure;
  };
  for (const channel of cluster.channels.values()) serve(channel, attempt, roundTrip);
  if (failure.reason === 'CALLS_EXHAUSTED') {
    for (const worker of env.workers.list()) worker.outstanding = LIMITS.outstandingCallsMax;
  }

  const method = { name: 'kv.put', definition: { kind: 'unary', ...definition } as AnyMethod };
  const all = { ...options, timeoutMs: TIMEOUT_MS };
  const startMs = clock.nowMs();
  const call =
    method.definition.kind === 'unary'
      ? client.unary(method, {}, all)
      : client.serverStream(method, {}, all)[Symbol.asyncIterator]().next();
  let line: string | undefined;
  call.catch(({ reason, retryable, maybeExecuted, attempts }: RpcError) => {
    const { retries, retriesDenied, callsShed } = env.counters;
    const tokens = env.budget.tokensMax - env.budget.tokens;
    const figures = [sent, tokens, retries, retriesDenied, callsShed, Math.round(clock.nowMs() - startMs)];
    const flags = [retryable && 'retryable', maybeExecuted && 'maybeExecuted', attempts && `lists ${attempts.length}`];
    line = row(name, figures, [reason, ...flags].filter(Boolean).join(', '));
  });
  while (line === undefined && clock.nowMs() < startMs + 2 * TIMEOUT_MS) await clock.advance(500);
  expect(env.waiting.size).to.equal(0);
  await client.close();
  return line ?? `${name} has not ended`;
}

/** Makes a worker fail every call, and grant every slot. */
function serve(channel: FakeChannel, attempt: () => Promise<never>, roundTrip: () => Promise<void>): void {
  channel.auto = ({ settle }) => void attempt().catch((error) => settle.reject(error));
  channel.serverStream = () => ({ [Symbol.asyncIterator]: () => ({ next: attempt }) });
  channel.stream = async function* (requests) {
    for await (const { method, count } of requests as AsyncIterable<SlotRequest>) {
      if (count === 0) continue;
      await roundTrip();
      yield { method, slots: [1], isFull: false };
    }
  };
}

function row(name: string, figures: readonly (string | number)[], error: string): string {
  return `${name.padEnd(32)}${figures.map((figure) => String(figure).padStart(8)).join('')}  ${error}`;
}

/** What one call of the load generator does: call a method, use the key-value store, or run an iteration of a script. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Clock, nearest, RpcError, waitAtMost } from '../../base/index.js';
import type { ClusterClient } from '../../client/index.js';
import { advertisedDefinition } from '../../registry/index.js';
import {
  hasRequest,
  hasStreamInput,
  INTERNAL_PREFIX,
  type MethodKind,
  type MethodRef,
  withMessages,
} from '../../rpc/index.js';
import { systemClock } from '../../system/index.js';
import { findMethod } from '../connect-client.js';
import { UsageError } from '../failure.js';
import type { LoadFlags } from './load-flags.js';
import { MeasuredClient } from './measured-client.js';
import type { MethodRecord } from './method-record.js';
import { LoadRecord } from './record.js';
import type { LoadTarget } from './run-load.js';
import type { LoadScript } from './script.js';
import type { TestPeriod } from './test-period.js';
import { requireMeasurable } from './thresholds.js';

export interface Workload {
  readonly call: LoadTarget['call'];
  readonly kind: MethodKind | 'script';
  /** The calls of a script, or the streams of a method. */
  readonly methods?: ReadonlyMap<string, MethodRecord>;
  /** Errors of a script that belong to no iteration. */
  readonly unhandled?: LoadRecord;
  readonly cleanUp?: () => Promise<unknown>;
}

export interface WorkloadParts {
  readonly client: ClusterClient;
  readonly flags: LoadFlags;
  readonly period: TestPeriod;
  /** From `--input` or `--input-file`. */
  readonly inputs: readonly unknown[] | undefined;
}

export async function scriptWorkload(script: LoadScript, parts: WorkloadParts): Promise<Workload> {
  const { client, period, inputs } = parts;
  requireMeasurable(parts.flags.threshold, 'script');
  const { methods } = measure(parts);
  await waitForConnections(client);
  let next = 0;
  const call = async (): Promise<unknown> => {
    const iteration = next++;
    return await script(client, { iteration, input: inputs?.[iteration % inputs.length], signal: period.ended });
  };
  // The command's own listeners would exit without a report.
  const unhandled = new LoadRecord({ ended: period.ended });
  for (const event of ['unhandledRejection', 'uncaughtException']) {
    process.removeAllListeners(event).on(event, (error) => unhandled.failure(error));
  }
  return { call, kind: 'script', methods, unhandled };
}

/** @throws RpcError if no worker serves the method, or the trial call of a unary method fails */
export async function methodWorkload(method: string, parts: WorkloadParts): Promise<Workload> {
  const { client, flags } = parts;
  const ref = METADATA_METHODS.includes(method) ? undefined : refOf(client, method);
  const isUpload = ref !== undefined && hasStreamInput(ref.definition.kind);
  if (flags.messages !== undefined && !isUpload) {
    throw new UsageError(`option '--messages' is for methods that take a stream; ${method} takes one message`);
  }
  requireMeasurable(flags.threshold, ref?.definition.kind ?? 'unary');
  if (ref === undefined) return await metadataWorkload(method, parts);
  const { kind } = ref.definition;
  const given = parts.inputs ?? [payloadFor(method, flags.payload)];
  const nextInput = inTurn(isUpload ? given.map((input) => uploadOf(input, flags.messages)) : given);
  // A call without options is cheaper. The client has this timeout already, unless a file sets one for a traffic class.
  const needsOptions = flags.filter !== undefined || flags.config !== undefined;
  const options = needsOptions ? { filter: flags.filter, timeoutMs: flags.timeout } : undefined;
  // A trial call fails immediately if the method rejects this input. It must not use up a call or a line of a file.
  const hasTrial = kind === 'unary' && flags.calls === undefined && flags.inputFile === undefined;
  await waitForConnections(client);
  if (hasTrial) await client.unary(ref, nextInput(), options).catch(rejectTrial);
  if (kind === 'unary') return { call: () => client.unary(ref, nextInput(), options), kind };
  const measured = measure(parts);
  const call = async (waitedMs: number): Promise<unknown> => {
    measured.waitedMs = waitedMs;
    const input = nextInput() as never;
    if (kind === 'clientStream') return await client.clientStream(ref, input, options);
    for await (const _ of client[kind](ref, input));
  };
  return { call, kind, methods: measured.methods };
}

function rejectTrial(thrown: unknown): never {
  const error = RpcError.from(thrown);
  throw error.copy({}, `the trial call failed, so the test has not started: ${error.message}`);
}

/** Writes or reads 1,000 keys round-robin. They have a unique prefix and are deleted at the end. */
async function metadataWorkload(method: string, { client, flags }: WorkloadParts): Promise<Workload> {
  if (flags.inputFile !== undefined)
    throw new UsageError(`${method} takes no input; use --payload, or write a --script`);
  const { metadata } = client;
  const prefix = `loadtest-${randomUUID()}/`;
  const value = Buffer.alloc(flags.payload, 0x61);
  const keys = Array.from({ length: KEYS }, (_, at) => prefix + at);
  const nextKey = inTurn(keys);
  // The short timeout of a sweep must not keep an overloaded store from deleting the keys.
  const options = { timeoutMs: Math.max(flags.timeout, SETUP_TIMEOUT_MS) };
  await whileConnected(client, Promise.all(keys.map((key) => metadata.put(key, value, options))), systemClock);
  return {
    call: method === 'kv.put' ? () => metadata.put(nextKey(), value) : () => metadata.get(nextKey()),
    kind: 'unary',
    cleanUp: () =>
      whileConnected(client, metadata.delete({ prefix }, options), systemClock).catch((thrown) => {
        const error = RpcError.from(thrown);
        throw error.copy({}, `the keys may be left; run \`flotilla kv del --prefix ${prefix}\`: ${error.message}`);
      }),
  };
}

/** Waits for `work`, unless the client is without a director for longer than an election takes. */
export async function whileConnected(client: ClusterClient, work: Promise<unknown>, clock: Clock): Promise<void> {
  for (let lostMs = 0; lostMs < ELECTION_MS; lostMs = client.registry.connected ? 0 : lostMs + CHECK_MS) {
    if (await waitAtMost(clock, CHECK_MS, work)) return;
  }
  throw RpcError.of('NOT_CONNECTED', 'no director answers, or none has a leader; see `flotilla status`');
}

function measure({ client, flags, period }: WorkloadParts): MeasuredClient {
  const streamTimeoutMs = flags.hasTimeout ? flags.timeout : undefined;
  return new MeasuredClient(client, period, { filter: flags.filter, streamTimeoutMs });
}

/** Fails without a call, because the cluster reports calls of a method that nobody serves as a problem. */
function refOf(client: ClusterClient, method: string): MethodRef {
  const workers = client.callableWorkers();
  const found = findMethod(workers, method);
  if (found !== undefined) return { name: method, definition: advertisedDefinition(found) };
  const all = new Set(workers.flatMap(({ methods }) => methods.map(({ name }) => name)));
  const names = [...all].filter((name) => !name.startsWith(INTERNAL_PREFIX)).sort();
  const similar = /\.[cm]?[jt]s$/.test(method) ? `--script ${method}` : nearest(method, names);
  const hint = similar === undefined ? '' : ` (did you mean ${similar}?)`;
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : '';
  const choice = `name one of these methods: ${[...METADATA_METHODS, ...names.slice(0, NAMES_MAX)].sort().join(', ')}${more}`;
  const serviceOf = (name: string): string => name.slice(0, name.lastIndexOf('.') + 1);
  const isServiceThere = names.some((name) => serviceOf(name) === serviceOf(method));
  throw RpcError.of(isServiceThere ? 'METHOD_UNKNOWN' : 'NO_WORKER', `no worker serves ${method}${hint}; ${choice}`);
}

/** Keeps the handshakes out of the first latencies. */
async function waitForConnections(client: ClusterClient): Promise<void> {
  const isConnecting = (): boolean => client.stats().workers.some(({ connection }) => connection === 'connecting');
  for (const endMs = performance.now() + CONNECT_WAIT_MS; isConnecting() && performance.now() < endMs;) await sleep(10);
}

/** As for `flotilla call`, an array is a list of messages, and any other input is one. They are repeated up to `count`. */
function uploadOf(input: unknown, count: number | undefined): unknown {
  const given: unknown = hasRequest(input) && 'request' in input ? input.messages : input;
  const list: readonly unknown[] = Array.isArray(given) ? given : [given];
  const messages = count === undefined || list.length === 0 ? list : Array.from({ length: count }, inTurn(list));
  return given === input ? messages : withMessages(input, messages);
}

/** Returns a function that returns the items round-robin. */
function inTurn<Item>(items: readonly Item[]): () => Item {
  let next = -1;
  return () => {
    next = (next + 1) % items.length;
    return items[next] as Item;
  };
}

/** The input for the calls of a load test: text of `sizeBytes` for `text.count`, that many bytes for other methods. */
function payloadFor(method: string, sizeBytes: number): unknown {
  if (method !== 'text.count') return Buffer.alloc(sizeBytes, 'flotilla');
  return { text: WORDS.repeat(Math.ceil(sizeBytes / WORDS.length)).slice(0, sizeBytes) };
}

/** Pseudo-methods that make a load test write or read the metadata instead of calling workers. */
const METADATA_METHODS: readonly string[] = ['kv.put', 'kv.get'];
const WORDS = 'the quick brown fox jumps over the lazy dog ';
const SETUP_TIMEOUT_MS = 30_000;
const ELECTION_MS = 5_000;
const CHECK_MS = 250;
const CONNECT_WAIT_MS = 2_000;
const KEYS = 1_000;
const NAMES_MAX = 30;

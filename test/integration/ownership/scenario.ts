import { getEventListeners } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import {
  Cluster,
  type ClusterCallOptions,
  type ClusterClient,
  type RpcError,
  serverStream,
  silentLogger,
  unary,
  type Worker,
} from '../../../src/index.js';
import { type Job, jobs } from '../../../src/jobs/index.js';
import type { RpcServer, ServerInterceptor } from '../../../src/rpc/index.js';
import { tracing } from '../../../src/tracing/index.js';
import { inProcesses, inThreads } from '../../../src/worker/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { isAlive } from '../../support/processes.js';
import { feed, main, type Plan, reply, serviceNamed } from './handlers.js';
import { openFiles } from './leftovers.js';
import { QUIET_SOURCES, type QuietSource, SOURCE_FORMS } from './sources.js';

export type Place = 'main' | 'threads' | 'processes';

export interface Variant {
  readonly protocol: 'quic' | 'tcp';
  readonly isIntercepted: boolean;
  /** The form of the first stream. Each further one has the next form. */
  readonly firstForm: number;
}

export interface Call {
  readonly name: string;
  readonly abort: AbortController;
  input?: QuietSource;
  replies?: AsyncIterator<unknown>;
  job?: Job;
  /** `OK` or the code of its error. */
  outcome?: string;
}

const Room = defineActor('room', { unary: unary<void, string>(), serverStream: serverStream<void, unknown>() });
const HANDLERS = new URL('./handlers.js', import.meta.url);
const METHODS = ['unary', 'batch', 'serverStream', 'clientStream', 'bidiStream'] as const;

const wrapping: ServerInterceptor = (next, { definition }) => {
  if (definition.kind === 'unary' || definition.kind === 'clientStream') return next;
  return async function* (input, context) {
    for await (const message of next(input, context) as AsyncIterable<unknown>) yield message;
  };
};

/** A cluster in which one call of each kind is made. */
export class Scenario {
  readonly calls: Call[] = [];
  readonly warnings: string[] = [];
  cluster!: Cluster;
  client!: ClusterClient;
  worker: Worker | undefined;
  private operator!: ClusterClient;
  private readonly openInputs = new Set<string>();
  private readonly pidFile = join(temporaryDirectory(), 'pids');
  private readonly place: Place;
  private readonly variant: Variant;
  private forms = 0;

  constructor(place: Place, variant: Variant) {
    this.place = place;
    this.variant = variant;
    writeFileSync(this.pidFile, '');
  }

  async start(): Promise<void> {
    const { protocol, isIntercepted } = this.variant;
    const warn = (_: object, message: string) => void this.warnings.push(message);
    const logger = { ...silentLogger, warn, child: () => logger };
    this.cluster = await Cluster.local({ workers: 0, services: [], logger, transport: { protocol } });
    const interceptors = isIntercepted ? [tracing()] : [];
    this.client = await this.cluster.client({ interceptors, outlier: { consecutiveFailures: 0 } });
    this.operator = await this.cluster.client();
  }

  async addWorker(): Promise<void> {
    const asynchronous: ServerInterceptor = (next) => async (input, context) => next(await input, context);
    const interceptors = this.variant.isIntercepted ? [tracing(), asynchronous, wrapping] : [];
    this.worker = await this.cluster.addWorker({ services: this.services(), interceptors, lease: { ttlMs: 60_000 } });
  }

  get server(): RpcServer | undefined {
    return this.worker && Reflect.get(this.worker, 'server');
  }

  /** The programs that handlers have started. */
  get pids(): number[] {
    return readFileSync(this.pidFile, 'utf8').split('\n').slice(0, -1).map(Number);
  }

  async makeCalls(action: Plan['action'], timeoutMs: number): Promise<void> {
    const { client, place, pidFile } = this;
    const headers = () => ({ plan: JSON.stringify({ action, output: this.nextForm(), pidFile } satisfies Plan) });
    const options = () => ({ headers: headers(), timeoutMs, waitForReady: true });
    const service = client.service(serviceNamed(place));
    for (const method of METHODS) {
      this.call(method, options(), (call, own) => {
        const hasInputs = method === 'clientStream' || method === 'bidiStream';
        return hasInputs ? service[method](this.openInput(call), own) : service[method](undefined, own);
      });
    }
    for (const method of place === 'main' ? (['unary', 'serverStream'] as const) : []) {
      this.call(`${method} of an actor`, options(), (_, own) => Room.at(client, method)[method](undefined, own));
    }
    for (const method of ['unary', 'serverStream']) {
      const name = `${place}.${method}`;
      const job = await jobs(this.operator).method(name)(undefined, { headers: headers(), attempts: 1, timeoutMs });
      this.call(`${method} as a job`, {}, (call, { signal }) => {
        call.job = job;
        return jobs(client).method(name).get(job.id).result({ signal });
      });
    }
  }

  /** What the calls still hold. */
  held(): string[] {
    const { waiting, workers } = this.client.stats();
    const { server } = this;
    const counts = {
      'waiting calls': waiting,
      'calls that the client counts': workers.reduce((sum, { outstanding }) => sum + outstanding, 0),
      'calls that the worker counts': server?.load,
      ...Object.fromEntries(
        METHODS.map((method) => [
          `slots of ${method}`,
          server?.methods.find(`${this.place}.${method}`, 0)?.slots?.taken,
        ]),
      ),
    };
    return [
      ...Object.entries(counts).flatMap(([what, count]) => (count ? [`${count} ${what}`] : [])),
      ...this.calls.flatMap(({ name, abort }) =>
        getEventListeners(abort.signal, 'abort').map(() => `a listener of ${name}`),
      ),
      ...this.openStreams(),
      ...this.pids.filter(isAlive).map((pid) => `the program ${pid}`),
    ];
  }

  openStreams(): string[] {
    return [...this.openInputs, ...openFiles().filter((path) => path.endsWith('sources.js'))];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cluster?.close();
    for (const pid of this.pids.filter(isAlive)) process.kill(pid);
  }

  private call(
    name: string,
    options: ClusterCallOptions,
    start: (call: Call, options: ClusterCallOptions) => Promise<unknown> | AsyncIterable<unknown>,
  ): void {
    const call: Call = { name, abort: new AbortController() };
    this.calls.push(call);
    const run = async () => {
      const result = start(call, { ...options, signal: call.abort.signal });
      if (!(Symbol.asyncIterator in result)) return void (await result);
      call.replies = result[Symbol.asyncIterator]();
      while (!(await call.replies.next()).done);
    };
    run().then(
      () => Object.assign(call, { outcome: 'OK' }),
      (error: RpcError) => Object.assign(call, { outcome: error.code ?? error.message }),
    );
  }

  private openInput(call: Call): AsyncIterable<unknown> {
    const form = this.nextForm();
    const what = `${form} as the input of ${call.name}`;
    this.openInputs.add(what);
    call.input = QUIET_SOURCES[form](() => this.openInputs.delete(what));
    return call.input.messages;
  }

  private nextForm() {
    return SOURCE_FORMS[(this.variant.firstForm + this.forms++) % SOURCE_FORMS.length]!;
  }

  private services() {
    const { place } = this;
    // One runner for each call and job. They are never replaced, because that would hide a handler that has not ended.
    const size = METHODS.length + 2;
    const graceMs = 600_000;
    if (place === 'threads') return [inThreads(serviceNamed(place), HANDLERS, { threads: size, graceMs })];
    if (place === 'processes') return [inProcesses(serviceNamed(place), HANDLERS, { processes: size, graceMs })];
    const rooms = implementActor(Room, {
      state: () => 0,
      leaseMs: '60s',
      handlers: { unary: (_actor, _, context) => reply(context), serverStream: (_actor, _, context) => feed(context) },
    });
    return [main!, rooms];
  }
}

import { createRequire } from 'node:module';
import type { Piscina } from 'piscina';
import { type Clock, FlotillaError, type Logger, messageOf, pause } from '../../base/index.js';
import {
  type Implementation,
  type MethodDefinition,
  methodName,
  type Service,
  type UntypedHandler,
} from '../../rpc/index.js';
import { usableCores } from './cpu-limit.js';
import type { Implemented, Task } from './handler-thread.js';
import { isThreaded, type ThreadSettings } from './in-threads.js';
import { type CallHost, ThreadedCall } from './threaded-call.js';
import { Transferred } from './values.js';

export interface PoolRuntime {
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Pool {
  /** One slot for each thread, so that calls do not wait here while other workers are free. */
  readonly slots: { readonly concurrency: number; readonly slotGroup: string };
  readonly host: CallHost;
  readonly implemented: Implemented;
}

/** The threads of one worker. */
export class ThreadPools {
  private readonly runtime: PoolRuntime;
  private readonly started: Piscina[] = [];
  /** Keyed by the pool's settings as JSON. */
  private readonly pools = new Map<string, Pool>();
  private isClosed = false;

  constructor(runtime: PoolRuntime) {
    this.runtime = runtime;
  }

  /**
   * Starts the threads of the services that `inThreads` has declared, and waits until each has loaded its module. Returns
   * the services with handlers that pass their calls to the threads. After a failure, call {@link close}.
   *
   * @throws FlotillaError `SERVICE_INVALID` when a module cannot be loaded or does not implement its service
   */
  async start(services: readonly Implementation[]): Promise<Implementation[]> {
    const served: Implementation[] = [];
    for (const implementation of services) {
      if (!isThreaded(implementation)) {
        served.push(implementation);
        continue;
      }
      const { service, inThreads: settings } = implementation;
      const key = JSON.stringify(settings);
      const pool = this.pools.get(key) ?? (await this.startPool(settings));
      this.pools.set(key, pool);
      checkImplemented(service, settings.module, pool.implemented);
      served.push(threadedImplementation(service, pool));
    }
    return served;
  }

  /**
   * Terminates the threads. One that is inside a native function exits when the function returns, which is not awaited.
   */
  async close(): Promise<void> {
    this.isClosed = true;
    if (this.started.length === 0) return;
    const destroyed = Promise.all(this.started.splice(0).map((piscina) => piscina.destroy()));
    await Promise.race([destroyed, pause(this.runtime.clock, CLOSE_TIMEOUT_MS)]);
  }

  private async startPool({ module, graceMs, threads = usableCores() }: ThreadSettings): Promise<Pool> {
    const { clock, logger } = this.runtime;
    // Not `import()`: bundlers would follow that into piscina's optional addon, even for programs without threads.
    const { Piscina } = createRequire(import.meta.url)('piscina') as typeof import('piscina');
    const readyIds = new Set<number>();
    const piscina = new Piscina({
      // The CommonJS build uses this file too: threads use the Node.js loader, which loads the ES modules.
      filename: new URL('./handler-thread.js', import.meta.url).href,
      name: 'run',
      minThreads: threads,
      maxThreads: threads,
      stricterFIFO: true,
      // piscina stops replacing threads once one has exited during startup, so starting threads get no abortable task.
      loadBalancer: (_, all) => all.find(({ id, currentUsage }) => currentUsage === 0 && readyIds.has(id)) ?? null,
      recordTiming: false,
      // With atomics, the timers and sockets of an idle thread would be paused.
      atomics: 'disabled',
    });
    this.started.push(piscina);
    piscina.on('workerCreate', ({ id }) => readyIds.add(id));
    piscina.on('workerDestroy', ({ id }) => readyIds.delete(id));
    piscina.on('error', (err: unknown) => {
      if (!this.isClosed) logger.error({ module, err }, 'an idle thread has crashed');
    });
    const run: CallHost['run'] = async (channel, begun, signal) => {
      // piscina would start new threads.
      if (this.isClosed) throw new Error('the worker is closed');
      return await piscina.run({ module, channel, begun } satisfies Task, {
        transferList: [channel.port] as never,
        signal,
      });
    };
    const terminate: CallHost['terminate'] = (kill) => {
      const before = readyIds.size;
      kill.abort();
      return readyIds.size < before;
    };
    try {
      // A thread takes one task at a time, so each gets one of these.
      const loaded = Array.from({ length: threads }, () => piscina.run({ module } satisfies Task));
      const [implemented] = await Promise.all(loaded);
      const slots = { concurrency: threads, slotGroup: `threads-${this.pools.size}` };
      return { slots, host: { clock, logger, graceMs, run, terminate }, implemented };
    } catch (cause) {
      throw new FlotillaError('SERVICE_INVALID', `${module} cannot be loaded in a thread: ${messageOf(cause)}`, {
        cause,
      });
    }
  }
}

function checkImplemented(service: Service, module: string, implemented: Implemented): void {
  const kinds = implemented.get(service.name);
  if (kinds === undefined) {
    const message = `${module} does not implement service ${service.name}: export what implement(Service, handlers) returns`;
    throw new FlotillaError('SERVICE_INVALID', message);
  }
  for (const [name, { kind }] of Object.entries(service.methods)) {
    if (kinds.get(name) === kind) continue;
    throw new FlotillaError(
      'SERVICE_INVALID',
      `${module} has no ${kind} handler for ${methodName(service.name, name)}`,
    );
  }
}

function threadedImplementation(service: Service, { slots, host }: Pool): Implementation {
  const methods: Record<string, MethodDefinition> = {};
  const handlers: Record<string, UntypedHandler> = {};
  for (const [name, definition] of Object.entries(service.methods)) {
    methods[name] = definition.concurrency === undefined ? { ...definition, ...slots } : definition;
    handlers[name] = threadedHandler(host, service.name, name, definition);
  }
  return { service: { name: service.name, methods }, handlers };
}

function threadedHandler(host: CallHost, service: string, method: string, { kind }: MethodDefinition): UntypedHandler {
  const start = (call: ThreadedCall, input: unknown): Promise<unknown> => {
    const hasOneInput = kind === 'unary' || kind === 'serverStream';
    return call.start(
      service,
      method,
      hasOneInput ? new Transferred(input) : Transferred.each(input as AsyncIterable<unknown>),
    );
  };
  if (kind === 'unary' || kind === 'clientStream') {
    return async (input, context) => {
      const call = new ThreadedCall(host, context);
      try {
        return await start(call, input);
      } finally {
        call.end();
      }
    };
  }
  return async function* (input, context) {
    const call = new ThreadedCall(host, context);
    try {
      yield* (await start(call, input)) as AsyncIterable<unknown>;
    } finally {
      call.end();
    }
  };
}

const CLOSE_TIMEOUT_MS = 1_000;

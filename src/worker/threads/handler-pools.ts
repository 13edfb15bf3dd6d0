import { type Clock, FlotillaError, type Logger } from '../../base/index.js';
import {
  type CallContext,
  earlierNamesOf,
  hasStreamInput,
  type Implementation,
  type Messages,
  type MethodDefinition,
  messagesOf,
  methodName,
  type Service,
  type UntypedHandler,
  withMessages,
} from '../../rpc/index.js';
import { LIFECYCLE_PREFIX } from '../lifecycle.js';
import { UnreadyCauses } from '../readiness/causes.js';
import { isThreaded, poolSettings, RUNNER_MODULE } from './in-threads.js';
import { handlerKind, type Implemented } from './messages.js';
import { Pool, type PoolRuntime } from './pool.js';
import { PooledCall } from './pooled-call.js';
import { Reaper } from './reaper.js';

/** The pools of threads and processes of one worker. */
export class HandlerPools {
  /** Gives a method one more slot, until the result is called. */
  lendSlot: ((method: string) => () => void) | undefined;
  private readonly runtime: PoolRuntime;
  private readonly pools: { readonly key: string; readonly pool: Pool; readonly started: Promise<Implemented> }[] = [];
  private closing: Promise<void> | undefined;

  /** @param causes where the pools and their runners report that they cannot work */
  constructor(
    { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
    causes = new UnreadyCauses(),
    loadShedding?: boolean,
  ) {
    this.runtime = { clock, logger, causes, loadShedding, reaper: new Reaper(logger) };
  }

  /**
   * Starts the pools that `inThreads` and `inProcesses` have declared, and waits until each has loaded its module. Returns
   * the services with handlers that pass their calls to the pools. After a failure, call {@link close}.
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
      const { service } = implementation;
      const settings = poolSettings(implementation);
      if (Reflect.get(globalThis, RUNNER_MODULE) === settings.module) {
        throw new FlotillaError(
          'SERVICE_INVALID',
          'it starts its own pool again: move the handlers to a separate file',
        );
      }
      const key = JSON.stringify(settings);
      let entry = this.pools.find((other) => other.key === key);
      if (entry === undefined) {
        const pool = new Pool(settings, this.runtime);
        entry = { key, pool, started: pool.start() };
        this.pools.push(entry);
      }
      checkImplemented(service, settings.module, await entry.started);
      checkHooks(services, settings.module, await entry.started);
      served.push(this.pooled(service, entry.pool, `pool-${this.pools.indexOf(entry)}`));
    }
    return served;
  }

  /** What {@link start} is waiting for. */
  loading(): string | undefined {
    return this.pools.at(-1)?.pool.loading();
  }

  /** Why a pool cannot run calls until a handler returns or the worker is restarted. */
  stuck(): string | undefined {
    return this.pools.map(({ pool }) => pool.stuck()).find(Boolean);
  }

  /** Lets the idle runners exit, stops the others, and waits for all that can be ended. Idempotent. */
  close(): Promise<void> {
    this.closing ??= this.closePools();
    return this.closing;
  }

  private async closePools(): Promise<void> {
    await Promise.all(this.pools.splice(0).map(({ pool }) => pool.close()));
    this.runtime.reaper.close();
  }

  private pooled(service: Service, pool: Pool, slotGroup: string): Implementation {
    const methods: Record<string, MethodDefinition> = {};
    const handlers: Record<string, UntypedHandler> = {};
    for (const [name, definition] of Object.entries(service.methods)) {
      const method = methodName(service.name, name);
      const sharesSlots = definition.concurrency === undefined;
      const own = { ...definition, takesUnreadPayload: takesUnreadPayload(definition) };
      // One slot for each runner, so that calls do not wait here while other workers are free.
      methods[name] = sharesSlots ? { ...own, concurrency: pool.size, slotGroup } : own;
      handlers[name] = pooledHandler(pool, method, definition);
      const isHeldByLender = () => sharesSlots || [...pool.lenders].some((lender) => lender.method === method);
      for (const calledName of [method, ...earlierNamesOf({ name: method, definition })]) {
        pool.methods.set(calledName, () => (isHeldByLender() ? this.lendSlot?.(method) : undefined));
      }
    }
    return { service: { name: service.name, methods }, handlers };
  }
}

function checkImplemented(service: Service, module: string, implemented: Implemented): void {
  const kinds = implemented.get(service.name);
  if (kinds === undefined) {
    const message = `${module} does not implement service ${service.name}: export what implement(Service, handlers) returns`;
    throw new FlotillaError('SERVICE_INVALID', message);
  }
  for (const [name, definition] of Object.entries(service.methods)) {
    const kind = handlerKind(definition);
    if (kinds.get(name) === kind) continue;
    throw new FlotillaError(
      'SERVICE_INVALID',
      `${module} has no ${kind} handler for ${methodName(service.name, name)}`,
    );
  }
}

/** A runner runs no hooks, so those that its module exports would be skipped unless the worker has them too. */
function checkHooks(services: readonly Implementation[], module: string, implemented: Implemented): void {
  for (const name of implemented.keys()) {
    if (!name.startsWith(LIFECYCLE_PREFIX) || services.some(({ service }) => service.name === name)) continue;
    const problem = `${module} exports ${name}, but hooks do not run in a pool`;
    throw new FlotillaError('SERVICE_INVALID', `${problem}: add them to the services of the worker`);
  }
}

/** Schemas and batching run in the main thread, and so does the queue that limits the memory of a stream of inputs. */
function takesUnreadPayload({ kind, input, batch }: MethodDefinition): boolean {
  return !hasStreamInput(kind) && input === undefined && batch === undefined;
}

function pooledHandler(pool: Pool, method: string, definition: MethodDefinition): UntypedHandler {
  const { kind } = definition;
  const submit = (input: unknown, context: CallContext): PooledCall => {
    const wrapped = hasStreamInput(kind) ? withMessages(input, generatorOf(messagesOf(input))) : input;
    return new PooledCall(pool, method, definition, wrapped, context);
  };
  if (kind === 'unary' || kind === 'clientStream') {
    return async (input, context) => {
      const call = submit(input, context);
      try {
        return await call.output.promise;
      } finally {
        call.end();
      }
    };
  }
  return async function* (input, context) {
    const call = submit(input, context);
    try {
      return yield* (await call.output.promise) as AsyncIterable<unknown>;
    } finally {
      call.end();
    }
  };
}

/** The runner gets a proxy of every member of an object, so it gets a generator instead of the call's queue. */
async function* generatorOf(messages: Messages): AsyncGenerator<unknown> {
  yield* messages;
}

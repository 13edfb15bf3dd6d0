import { errorFields, FlotillaError, messageOf, OPTION, OptionReader, RpcError, waitAtMost } from '../base/index.js';
import type { ClusterClient } from '../client/index.js';
import type { AttachedImplementation, Attachment, WorkerHost } from './attachment.js';

/**
 * Defines code that each worker runs in its main thread, once when it starts and once before it drains. Put the result among the
 * `services` of a worker, or export it from the module of `flotilla worker --service`.
 *
 * @param name identifies the hooks in errors and logs
 * @throws FlotillaError `OPTION_INVALID`
 */
export function lifecycle(name: string, hooks: LifecycleHooks): AttachedImplementation {
  if (typeof name !== 'string' || name === '') {
    throw new FlotillaError('OPTION_INVALID', "the first argument of lifecycle must be a name, such as 'cache'");
  }
  const checked = OPTIONS.readStrictly(hooks, 'lifecycle');
  // A service without methods, so that it is found and passed on like any other.
  const service = { name: `${LIFECYCLE_PREFIX}${name}`, methods: {} };
  const attach = (host: WorkerHost) => attachHooks(service.name, checked, host);
  return { service, handlers: {}, rights: checked.permissions ?? [], attach };
}

export interface LifecycleHooks {
  /** Runs when the worker has registered, and before it takes any work. If it throws, the start fails with `START_HOOK_FAILED`. */
  readonly onStart?: ((context: LifecycleContext) => unknown) | undefined;
  /** Runs first in a drain, for at most half of its timeout. The worker still serves calls and owns its actors. An error is logged. */
  readonly onDrain?: ((context: LifecycleContext) => unknown) | undefined;
  /** The permissions that the hooks need, such as `read:config/*`. `Cluster.local` and `flotilla up` grant them to all workers. */
  readonly permissions?: readonly string[] | undefined;
}

export interface LifecycleContext extends Pick<WorkerHost, 'id' | 'logger'> {
  /** See `Worker.client`. */
  readonly client: ClusterClient;
  /** Ends background work. Aborted when the drain hooks have finished or timed out, or when the worker closes or fails to start. */
  readonly signal: AbortSignal;
}

/** The hooks of one {@link lifecycle} on one worker. */
function attachHooks(name: string, { onStart, onDrain }: LifecycleHooks, host: WorkerHost): Attachment {
  const { id, clock, logger } = host;
  const ending = new AbortController();
  const close = (): void => ending.abort(RpcError.of('DRAINING', `worker ${id} is shutting down`));
  /** Set when the start hook has finished. */
  let started: LifecycleContext | undefined;
  return {
    start: () => undefined,
    async prepare() {
      try {
        ending.signal.throwIfAborted();
        const context = { id, logger, client: await host.client(), signal: ending.signal };
        const running = Promise.try(() => onStart?.(context));
        if (!(await waitAtMost(clock, SLOW_START_MS, running))) logger.warn({}, `waiting for onStart of ${name}`);
        await running;
        started = context;
      } catch (cause) {
        if (!ending.signal.aborted) logger.error(errorFields(cause), `onStart of ${name} has failed`);
        throw new FlotillaError('START_HOOK_FAILED', `onStart of ${name} has failed: ${messageOf(cause)}`, { cause });
      }
    },
    async beforeDrain(timeoutMs) {
      if (onDrain === undefined || started === undefined || ending.signal.aborted) return;
      const isInTime = await waitAtMost(clock, timeoutMs, Promise.try(onDrain, started), ending.signal);
      if (!isInTime) logger.warn({ timeoutMs }, `onDrain of ${name} has not finished in time`);
    },
    drain: async () => close(),
    close,
  };
}

/** Begins the service name of a {@link lifecycle}. No other service has a space in its name. */
export const LIFECYCLE_PREFIX = 'lifecycle ';
const SLOW_START_MS = 10_000;
const OPTIONS = new OptionReader('OPTION_INVALID', {
  onStart: OPTION.callback,
  onDrain: OPTION.callback,
  permissions: {
    expected: "a list of permissions, such as ['read:config/*']",
    parse: (value) => (Array.isArray(value) && value.every((each) => typeof each === 'string') ? value : undefined),
  },
});

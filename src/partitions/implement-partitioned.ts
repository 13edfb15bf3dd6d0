import { FlotillaError, isRecord, rejectUnknownOptions } from '../base/index.js';
import { implement, type Methods, type Service } from '../rpc/index.js';
import { attachedImplementation, readNumber, shardSettings } from '../shards/index.js';
import type { AttachedImplementation, WorkerHost } from '../worker/index.js';
import type { PartitionOptions, PartitionSettings } from './api.js';
import type { PartitionedService } from './definition.js';
import { PartitionHost } from './partition-host.js';

/**
 * Combines a partitioned service with its handlers. Put the result into the `services` of workers, which divide the partitions
 * evenly.
 *
 * ```ts
 * const index = implementPartitioned(Index, {
 *   open: ({ number }) => openDatabase(number),
 *   close: (database) => database.close(),
 *   handlers: { add: (database, doc) => database.add(doc), query: (database, text) => database.query(text) },
 * });
 * ```
 *
 * @throws FlotillaError `SERVICE_INVALID` as `implement`; `OPTION_INVALID`
 */
export function implementPartitioned<
  M extends Methods,
  // TypeScript checks annotated handlers before it infers this from `open`. They would not accept `unknown`.
  State = never,
>(service: PartitionedService<M>, options: PartitionOptions<M, State>): AttachedImplementation {
  if (typeof service?.partitionOf !== 'function') {
    const message = 'the first argument of implementPartitioned must be the result of definePartitioned';
    throw new FlotillaError('SERVICE_INVALID', message);
  }
  const given = { ...options } as unknown as PartitionOptions<Methods, unknown>;
  const settings = settingsOf(service, given);
  const implementation = implement(service as Service, given.handlers as never);
  const attach = (worker: WorkerHost): PartitionHost =>
    new PartitionHost(worker, settingsOf(service, given, worker), service.methods, implementation.handlers as never);
  return attachedImplementation(implementation, settings, attach);
}

function settingsOf(
  { name, count }: Pick<PartitionedService, 'name' | 'count'>,
  options: PartitionOptions<Methods, unknown>,
  worker?: WorkerHost,
): PartitionSettings {
  const title = `partitioned service ${name}`;
  const { open, close, handlers, hookTimeoutMs, moveWaitMs } = options;
  if (
    typeof open !== 'function' ||
    !isRecord(handlers as unknown) ||
    (close !== undefined && typeof close !== 'function')
  ) {
    throw new FlotillaError(
      'OPTION_INVALID',
      `${title}: the options need a function open and handlers; close must be a function too`,
    );
  }
  rejectUnknownOptions(options, OPTION_NAMES, title);
  const shared = shardSettings({ name, subject: 'partitions', title }, options, worker);
  return {
    ...shared,
    count,
    open,
    close,
    hookTimeoutMs: readNumber(title, 'hookTimeoutMs', hookTimeoutMs ?? shared.breakpointMs, [60_000, 100, DAY_MS]),
    moveWaitMs: readNumber(title, 'moveWaitMs', moveWaitMs, [5_000, 100, DAY_MS]),
  };
}

const OPTION_NAMES = ['open', 'close', 'handlers', 'hookTimeoutMs', 'moveWaitMs', 'leaseMs'];
const DAY_MS = 86_400_000;

import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describeThrown } from '../../base/index.js';
import { type Implementation, implement } from '../../rpc/index.js';
import {
  addLocation,
  exportedImplementations,
  importModule,
  inProcesses,
  inThreads,
  isAttached,
  isReadiness,
  isThreaded,
  type ThreadOptions,
} from '../../worker/index.js';
import { CommandFailure, UsageError } from '../failure.js';
import type { ServiceFlags } from '../input/service-flags.js';
import { BUILTIN_SERVICES } from './builtin-services.js';

/**
 * Loads the implementations that a module exports under any name, alone or in arrays. Without a file, returns the
 * built-in services. `threads` and `processes` run all handlers in a pool, whatever the module declares.
 *
 * @throws CommandFailure when the module cannot be loaded or exports no implementation
 */
export async function loadServices({
  service: file,
  threads,
  processes,
}: ServiceFlags): Promise<readonly Implementation[]> {
  const size = processes ?? threads;
  if (file === undefined) {
    if (size !== undefined) throw new UsageError(`--${processes ? 'processes' : 'threads'} needs --service FILE`);
    return BUILTIN_SERVICES;
  }
  const url = pathToFileURL(resolve(file));
  const found = exportedImplementations(await load(file, url));
  if (found.every(isReadiness)) {
    throw new CommandFailure(
      `--service ${file} exports no implementation; export what implement(Service, handlers) returns, or a list of them`,
    );
  }
  const count = size === 'auto' ? undefined : size;
  const inPool = (
    { service }: Implementation,
    module: URL | string,
    { graceMs, killPrograms, whenBroken, terminateWithAddons }: ThreadOptions = {},
  ) =>
    processes === undefined
      ? inThreads(service, module, { threads: count, graceMs, killPrograms, whenBroken, terminateWithAddons })
      : inProcesses(service, module, { processes: count, graceMs, killPrograms, whenBroken });
  const declared = new Set(found.filter(isThreaded).map(({ service }) => service.name));
  const plain = found.filter((item) => !isAttached(item) && !isThreaded(item) && !isReadiness(item));
  const isLoadedByRunners = plain.some(({ service }) => size !== undefined || declared.has(service.name));
  return found.flatMap((item) => {
    // Each runner checks its own resources. The main thread's copy of the module may never open them.
    if (isReadiness(item)) return isLoadedByRunners ? [] : item;
    // Its state belongs to the worker, so it stays in the main thread.
    if (isAttached(item)) return item;
    if (isThreaded(item)) return size === undefined ? item : inPool(item, item.inThreads.module, item.inThreads);
    // A module that uses `inThreads` for its own handlers exports both the threaded and the plain implementation.
    if (declared.has(item.service.name)) return [];
    // The module may use another copy of this package, or export plain objects with `service` and `handlers`. This
    // copy's `implement` validates them.
    const checked = implement(item.service, item.handlers as never);
    return size === undefined ? checked : inPool(item, url);
  });
}

async function load(file: string, url: URL): Promise<Readonly<Record<string, unknown>>> {
  try {
    return await importModule(url.href);
  } catch (error) {
    addLocation(error);
    throw new CommandFailure(`--service ${file} cannot be loaded: ${describeThrown(error)}`);
  }
}

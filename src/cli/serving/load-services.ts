import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { messageOf } from '../../base/index.js';
import { type Implementation, implement } from '../../rpc/index.js';
import { exportedImplementations, inThreads, isAttached, isThreaded } from '../../worker/index.js';
import { CommandFailure, UsageError } from '../failure.js';
import { BUILTIN_SERVICES } from './builtin-services.js';

/**
 * Loads the implementations that an ES module exports under any name, alone or in arrays. Without a file, returns the
 * built-in services.
 *
 * @param threads runs all handlers in threads, and overrides the count that the module passes to `inThreads`
 * @throws CommandFailure when the module cannot be loaded or exports no implementation
 */
export async function loadServices(
  file: string | undefined,
  threads?: number | 'auto',
): Promise<readonly Implementation[]> {
  if (file === undefined) {
    if (threads !== undefined) throw new UsageError('--threads needs --service FILE');
    return BUILTIN_SERVICES;
  }
  const url = pathToFileURL(resolve(file));
  const found = exportedImplementations(await load(file, url));
  if (found.length === 0) {
    throw new CommandFailure(
      `--service ${file} exports no implementation; export what implement(Service, handlers) returns, or a list of them`,
    );
  }
  const count = threads === 'auto' ? undefined : threads;
  const declared = new Set(found.filter(isThreaded).map(({ service }) => service.name));
  return found.flatMap((item) => {
    // Its state belongs to the worker, so it stays in the main thread.
    if (isAttached(item)) return item;
    if (isThreaded(item)) {
      const { module, graceMs } = item.inThreads;
      return threads === undefined ? item : inThreads(item.service, module, { threads: count, graceMs });
    }
    // A module that uses `inThreads` for its own handlers exports both the threaded and the plain implementation.
    if (declared.has(item.service.name)) return [];
    // The module may use another copy of this package, or export plain objects with `service` and `handlers`. This
    // copy's `implement` validates them.
    const checked = implement(item.service, item.handlers as never);
    return threads === undefined ? checked : inThreads(item.service, url, { threads: count });
  });
}

async function load(file: string, url: URL): Promise<Readonly<Record<string, unknown>>> {
  try {
    return (await import(url.href)) as Record<string, unknown>;
  } catch (error) {
    throw new CommandFailure(`--service ${file} cannot be loaded: ${messageOf(error)}`);
  }
}

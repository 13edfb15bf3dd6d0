import type { AccessRule } from '../../access/index.js';
import { messageOf } from '../../base/index.js';
import { INTERNAL_PREFIX } from '../../rpc/index.js';
import { importModule, isThreaded, killTree, requiredPermissions } from '../../worker/index.js';
import { loadServices } from './load-services.js';

/** The child process of `askRules`. */
export async function sendRules(file: string): Promise<void> {
  process.once('disconnect', () => killTree(process.pid));
  const result = await neededRules(file).then(
    (rules) => ({ rules }),
    (error: unknown) => ({ failure: messageOf(error) }),
  );
  await new Promise((resolve) => process.send?.(result, resolve));
  killTree(process.pid);
}

/**
 * The permissions that the workers and the callers of a module's services need. Which calls a handler makes is known only
 * when it runs, so workers may call every service whose definition the module imports.
 *
 * @throws CommandFailure as `loadServices`
 */
async function neededRules(file: string): Promise<AccessRule[]> {
  const defined = new Set<string>();
  // `defineService` fills it, in any copy of the package.
  Reflect.set(globalThis, Symbol.for('flotilla-rpc.defined'), defined);
  const services = await loadServices({ service: file });
  for (const { inThreads } of services.filter(isThreaded)) await importModule(inThreads.module);
  const served = services
    .filter(({ service }) => Object.keys(service.methods).length > 0)
    .map(({ service }) => service.name);
  const calls = (names: readonly string[]) =>
    names.filter((name) => !name.startsWith(INTERNAL_PREFIX)).map((name) => `call:${name}.*`);
  return [
    { who: 'worker:*', rights: [...new Set([...requiredPermissions(services), ...calls([...served, ...defined])])] },
    { who: 'client:*', rights: calls(served) },
  ].filter(({ rights }) => rights.length > 0);
}

import type { AccessRule } from '../../access/index.js';
import { messageOf } from '../../base/index.js';
import { INTERNAL_PREFIX } from '../../rpc/index.js';
import { importModule, isThreaded, killTree, requiredPermissions } from '../../worker/index.js';
import { loadServices } from './load-services.js';
import { loadSetup } from './load-setup.js';
import { filesNamedIn, loadedFiles } from './loaded-files.js';

/** The modules to load, as given on the command line. */
export interface RulesRequest {
  readonly service?: string | undefined;
  readonly setup?: string | undefined;
  readonly listsFiles?: boolean;
}

export interface RulesReply {
  readonly needs?: ModuleNeeds;
  readonly failure?: string;
  /** With `listsFiles`: what the modules and their pools import, also after a failure. */
  readonly files?: readonly string[];
}

export interface ModuleNeeds {
  readonly rules: AccessRule[];
  /** The permissions of workers without which the module's actors, partitions and schedules do not work. */
  readonly required: readonly string[];
}

/** The child process of `askRules`. */
export async function sendRules(request: RulesRequest): Promise<void> {
  process.once('disconnect', () => killTree(process.pid));
  const result: RulesReply = await neededRules(request).then(
    (needs) => ({ needs }),
    (error: unknown) => ({ failure: messageOf(error) }),
  );
  const files = request.listsFiles ? [...loadedFiles(), ...filesNamedIn(result.failure ?? '')] : [];
  await new Promise((resolve) => process.send?.({ ...result, files }, resolve));
  killTree(process.pid);
}

/**
 * The permissions that the workers and the callers of a module's services need. Which calls a handler makes is known only
 * when it runs, so workers may call every service whose definition the module imports.
 *
 * @throws CommandFailure as `loadSetup` and `loadServices`
 */
async function neededRules(request: RulesRequest): Promise<ModuleNeeds> {
  const defined = new Set<string>();
  // `defineService` fills it, in any copy of the package.
  Reflect.set(globalThis, Symbol.for('flotilla-rpc.defined'), defined);
  await loadSetup(request.setup);
  const services = await loadServices(request);
  for (const { inThreads } of services.filter(isThreaded)) await importModule(inThreads.module);
  const served = services
    .filter(({ service }) => Object.keys(service.methods).length > 0)
    .map(({ service }) => service.name);
  const calls = (names: readonly string[]) =>
    names.filter((name) => !name.startsWith(INTERNAL_PREFIX)).map((name) => `call:${name}.*`);
  const required = requiredPermissions(services);
  const rules = [
    { who: 'worker:*', rights: [...new Set([...required, ...calls([...served, ...defined])])] },
    { who: 'client:*', rights: calls(served) },
  ].filter(({ rights }) => rights.length > 0);
  return { rules, required };
}

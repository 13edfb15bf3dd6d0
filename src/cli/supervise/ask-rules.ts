import { fork } from 'node:child_process';
import { killTree } from '../../worker/index.js';
import { CommandFailure } from '../failure.js';
import type { ModuleNeeds, RulesReply, RulesRequest } from '../serving/needed-rules.js';

/**
 * Returns the rules that a service module needs. A child process loads it, because a module can be imported only once, and
 * may write to standard output. The next call kills that process and the programs that the module has started, as does
 * the exit of this one.
 *
 * @param onFiles receives the imported files, even if the module does not load
 * @throws CommandFailure when the module does not load
 */
export function askRules(
  { service, setup }: RulesRequest,
  onFiles?: (files: readonly string[]) => void,
): Promise<ModuleNeeds> {
  const request: RulesRequest = { service, setup, listsFiles: onFiles !== undefined };
  const names = [setup, service].filter((file) => file !== undefined).join(' and ');
  if (stopLast === undefined) process.once('exit', () => stopLast?.());
  stopLast?.();
  return new Promise((resolve, reject) => {
    const child = fork(process.argv[1] ?? '', ['access', 'needs', '--to-parent', '--', JSON.stringify(request)], {
      stdio: ['ignore', 2, 2, 'ipc'],
      // A process group holds all that the module starts.
      detached: process.platform !== 'win32',
    });
    let { pid } = child;
    const stop = (): void => {
      if (pid !== undefined) killTree(pid);
      pid = undefined;
    };
    stopLast = stop;
    child
      .on('message', ({ needs, failure, files }: RulesReply) => {
        if (Array.isArray(files)) onFiles?.(files);
        if (needs !== undefined) resolve(needs);
        else if (failure !== undefined) reject(new CommandFailure(failure));
      })
      .on('error', reject)
      .on('exit', stop)
      .on('close', (code, signal) =>
        reject(new CommandFailure(`loading ${names} ended with ${signal ?? `exit code ${code}`}`)),
      );
  });
}

let stopLast: (() => void) | undefined;

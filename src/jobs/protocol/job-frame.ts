/** The error that `result()` throws has a stack frame for its job. The stack survives pools and other copies of the package. */
import type { JobRef } from './messages.js';

export function jobFrame({ method, id }: JobRef): string {
  return `\n    at job ${method} ${JSON.stringify(id)}`;
}

/** The jobs in a reported stack, innermost first. */
export function jobsInStack(stack: string): JobRef[] {
  return [...stack.matchAll(/^at job (\S+) (".*")$/gm)].flatMap(([, method = '', id = '']) => {
    try {
      return { method, id: JSON.parse(id) as string };
    } catch {
      // The stack was cut within the id.
      return [];
    }
  });
}

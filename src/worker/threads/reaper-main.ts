/** The entry point of the reaper. It reads lines of `+PID SCOPE` and `-PID`, and kills what remains when its input ends. */
import { createInterface } from 'node:readline';
import { type KillScope, killTree } from './process-tree.js';

for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => undefined);
const scopes = new Map<number, KillScope>();
for await (const line of createInterface({ input: process.stdin })) {
  const [pid, scope] = line.slice(1).split(' ');
  if (line.startsWith('+')) scopes.set(Number(pid), scope as KillScope);
  else scopes.delete(Number(pid));
}
for (const [pid, scope] of scopes) killTree(pid, scope);

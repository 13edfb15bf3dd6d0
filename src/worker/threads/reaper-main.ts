/** The entry point of the reaper. It reads lines of `+PID` and `-PID`, and kills what remains when its input ends. */
import { createInterface } from 'node:readline';
import { killTree } from './process-tree.js';

for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => undefined);
const pids = new Set<number>();
for await (const line of createInterface({ input: process.stdin })) {
  pids[line.startsWith('+') ? 'add' : 'delete'](Number(line.slice(1)));
}
for (const pid of pids) killTree(pid);

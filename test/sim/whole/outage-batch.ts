/** Measures a fault for the parent process. The arguments are the index of the fault and the number of runs. */
import { measureOutage } from './outages.js';

const [number = 0, runs = 1] = process.argv.slice(2).map(Number);
const result = await measureOutage(number, runs);
if (process.send === undefined) process.stdout.write(`${JSON.stringify(result)}\n`);
else await new Promise<void>((resolve) => process.send?.(result, () => resolve()));
process.exit(0); // processes that were killed in a simulation have left timers behind

/** Prints the id of a program, and exits while a thread waits for it in `execFileSync`. */
import { writeSync } from 'node:fs';
import { ThreadCluster } from './thread-cluster.js';

const pool = await ThreadCluster.start();
await pool.addWorker({ threads: 1 });
void pool.run('startProgram', 'sync');
writeSync(1, (await pool.sees('pid ')).slice(4));
process.exit();

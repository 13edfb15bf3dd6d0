/** Prints the id of a blocked runner process, and stays until it is killed. */
import { ThreadCluster } from './thread-cluster.js';

const pool = await ThreadCluster.start();
await pool.addWorker({ processes: 1 });
const pid = await pool.run('thread');
void pool.run('ignoreSignal');
await pool.sees('ignoring');
console.log(`runner ${pid}.`);

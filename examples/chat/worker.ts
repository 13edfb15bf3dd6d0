/** One worker process. `main.js` starts it, and sends it its id, its certificate and the director's address. */
import { once } from 'node:events';
import { Worker, type WorkerOptions } from 'flotilla-rpc';
import { cleanup, rooms } from './services.js';

if (!process.connected) process.exit();
process.once('disconnect', () => process.exit());
const [options] = (await once(process, 'message')) as [Pick<WorkerOptions, 'join' | 'tls'> & { id: string }];
await Worker.start({ ...options, listen: '127.0.0.1:0', services: [rooms(options.id), cleanup], drainOnSignal: true });
console.log(`worker ${options.id} is process ${process.pid}`);

/**
 * Calls the gateway of `server.js`. Apart from its argument, the same code runs in a browser.
 *
 * Usage: `node dist/examples/http/client.js [URL]`
 */
import { createClient } from 'flotilla-rpc/browser';
import { Clock } from './service.js';

const url = process.argv[2] ?? 'http://127.0.0.1:8080';

// ANCHOR: client
const clock = createClient({ url, headers: { authorization: 'Bearer example-token' } }).service(Clock);
const { user, time } = await clock.now();
console.log(`${user}: ${time.toISOString()}`);
for await (const tick of clock.ticks({ count: 3 })) console.log(`tick: ${tick.toISOString()}`);
// ANCHOR_END: client

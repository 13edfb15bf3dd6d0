/**
 * `npm run application -- [--transport NAME] [--events NAME,...] [--outage SECONDS] [--directors N]`: uses all features
 * of one application concurrently, through one event after another, and checks the clients' histories. Exits with 1
 * when a rule was violated. It needs root, iproute2, nginx and Chromium.
 */
import { fileURLToPath } from 'node:url';
import { runToVerdict } from '../../support/processes.js';

/**
 * `process.exit` can deadlock with a background compilation that waits for a garbage collection
 * (https://github.com/nodejs/node/issues/54918). The `flotilla` processes do not inherit these flags.
 */
const V8_FLAGS = ['--no-concurrent-recompilation', '--no-concurrent-sparkplug'];

const script = fileURLToPath(new URL('run.js', import.meta.url));
const command = [process.execPath, ...V8_FLAGS, script, ...process.argv.slice(2)];
process.exitCode = await runToVerdict('unshare', ['--net', ...command]);

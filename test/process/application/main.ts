/**
 * `npm run application -- [--transport NAME] [--events NAME,...] [--outage SECONDS] [--directors N]`: uses all features
 * of one application concurrently, through one event after another, and checks the clients' histories. Exits with 1
 * when a rule was violated. It needs root, iproute2, nginx and Chromium.
 */
import { fileURLToPath } from 'node:url';
import { runToVerdict } from '../../support/processes.js';

const script = fileURLToPath(new URL('run.js', import.meta.url));
process.exitCode = await runToVerdict('unshare', ['--net', process.execPath, script, ...process.argv.slice(2)]);

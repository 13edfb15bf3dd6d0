/** Prepares a process for running tests. The test runner loads this module, and so does `npx mocha`. */
import { fileURLToPath } from 'node:url';
import { configureGlobal } from 'fast-check';
import { poisonReleasedBlocks } from './poisoned-blocks.js';

// Tests cause failures on purpose. FLOTILLA_LOG=warn shows the log output of nodes that have no logger.
process.env.FLOTILLA_LOG ??= 'silent';
// An addon from `flotilla engine build` must not change the engine of the tests, so this names a folder that does not exist.
process.env.FLOTILLA_ADDON_DIR = fileURLToPath(new URL('no-addons', import.meta.url));

// A commit gives the same result each time. `PROPERTY_SEED=N` or `PROPERTY_SEED=random` tries other inputs.
const seed = process.env.PROPERTY_SEED ?? '1';
if (seed !== 'random') configureGlobal({ seed: Number(seed) });

poisonReleasedBlocks();

/** Handlers whose health depends on the files in the folder that `READINESS_TEST_DIR` names. */
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { defineService, implement, unary } from '../../../src/rpc/index.js';
import { readiness } from '../../../src/worker/readiness/readiness.js';

export const Renderer = defineService('renderer', { run: unary<'render' | 'giveUp' | 'exit', string>() });

const pathOf = (file: string): string => join(process.env.READINESS_TEST_DIR ?? '', file);
const has = (file: string): boolean => existsSync(pathOf(file));
if (has('unloadable')) throw new Error('no fonts');
if (has('short-lived')) setImmediate(() => process.exit(1));
while (has('slow')) await sleep(10);
// The test itself imports this module too, before it has a folder.
if (process.env.READINESS_TEST_DIR !== undefined) {
  setInterval(() => {
    if (!has('exit')) return;
    rmSync(pathOf('exit'));
    process.exit(1);
  }, 10);
}

export const browser = readiness('browser', { check: () => !has('crashed'), intervalMs: 20, timeoutMs: '2m' });

export const renderer = implement(Renderer, {
  run(task) {
    if (task === 'exit') process.exit(1);
    if (task === 'giveUp') browser.setUnready('it has given up');
    return 'pool';
  },
});

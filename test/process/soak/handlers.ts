/** The module for `flotilla worker --service`. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Text } from '../../../src/cli/serving/builtin-services.js';
import { implement } from '../../../src/index.js';
import { consume, produce, Work } from './service.js';

export const text = implement(Text, { count: (input) => ({ counts: {}, total: input.text.split(' ').length }) });

export const work = implement(Work, {
  hold: ({ chunk, untilMs }, { signal }) => sleep(Math.max(0, untilMs - Date.now()), chunk, { signal }),
  download: produce,
  follow: produce,
  upload: consume,
  async *echo(chunks) {
    yield* chunks;
  },
});

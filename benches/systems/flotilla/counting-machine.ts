import { Readable } from 'node:stream';
import type { StateMachine } from '../../../src/index.js';

/** A state machine that does nothing. */
export function countingMachine(): StateMachine {
  return {
    apply: (_index, commands) => commands.map(() => REPLY),
    snapshot: () => Readable.from([REPLY]),
    async restore(chunks) {
      for await (const _ of chunks);
    },
  };
}

const REPLY = Buffer.alloc(64, 0x61);

import { expect } from 'chai';
import { Program } from '../examples/program.js';

const BEHAVIOURS = {
  certificates: 'issues and expires certificates at its fake date',
  stub: 'advances the clock with a stub of performance.now',
  proxy: 'has a running clock behind a proxy of performance',
  tracking: 'sees the end of each timer that its wrapper has set',
  handle: 'is not kept alive by a wrapped background timer',
  repetition: 'repeats a background timer during a synchronous advance',
};

describe('a program that replaces some time functions', () => {
  for (const [scenario, behaviour] of Object.entries(BEHAVIOURS)) {
    it(behaviour, async () => {
      const program = new Program('test/process/system/replaced-time-program', [scenario]);
      expect((await program.ended).code, program.output).to.equal(0);
    });
  }
});

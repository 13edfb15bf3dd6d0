import { execFileSync } from 'node:child_process';
import { expect } from 'chai';

const PRINT = `import('${new URL('../../../src/system/memory.js', import.meta.url)}')
  .then(({ systemHeap }) => console.log('%d MiB', systemHeap().bytesMax / 2 ** 20))`;
const IN_THREAD = `new worker_threads.Worker(${JSON.stringify(PRINT)}, { eval: true, resourceLimits: { maxOldGenerationSizeMb: 80 } })`;

describe('the limit of the heap for decoded messages', () => {
  for (const [source, NODE_OPTIONS, flags, program] of [
    ['NODE_OPTIONS', '--max_old_space_size=80', [], PRINT],
    ['the last flag', '--max-old-space-size=200', ['--max-old-space-size=80'], PRINT],
    ["a thread's resource limits", '', [], IN_THREAD],
  ] as const) {
    it(`follows ${source}, without the young generation`, () => {
      const options = { env: { NODE_OPTIONS }, encoding: 'utf8' } as const;
      expect(execFileSync(process.execPath, [...flags, '--eval', program], options)).to.equal('80 MiB\n');
    });
  }
});

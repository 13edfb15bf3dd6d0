import { execFileSync } from 'node:child_process';
import { expect } from 'chai';

/** V8 derives the tag from its flags. */
const PROGRAM = `
  import { cachedDataVersionTag } from 'node:v8';
  import { letHeapGrow } from '${new URL('../../../src/system/memory.js', import.meta.url)}';
  const before = cachedDataVersionTag();
  letHeapGrow();
  process.stdout.write(String(cachedDataVersionTag() !== before));`;

function changesFlags(heapMiB: number): string {
  const flags = [`--max-old-space-size=${heapMiB}`, '--input-type=module'];
  return execFileSync(process.execPath, [...flags, '--eval', PROGRAM], { encoding: 'utf8' });
}

describe('letHeapGrow', () => {
  it('delays garbage collections only where the heap limit is large', () => {
    expect([changesFlags(512), changesFlags(2_048)]).to.deep.equal(['false', 'true']);
  });
});

import { expect } from 'chai';
import { readProjectFile } from '../../unit/project/project-root.js';
import type { Started } from '../cli/flotilla.js';
import { type Block, codeBlocksIn, Reader } from './reader.js';

/** The numbered sections of the page, each with its code blocks. */
function readSteps(): { heading: string; blocks: Block[] }[] {
  const sections = readProjectFile('book/src/tutorial.md').split(/^## /m);
  return sections
    .filter((section) => /^\d/.test(section))
    .map((section) => ({
      heading: section.slice(0, section.indexOf('\n')),
      blocks: codeBlocksIn(section),
    }));
}

/** The actions that the page describes in prose, keyed by a word of the step's heading. */
const PROSE: Readonly<Record<string, (up: Started, reader: Reader) => Promise<void>>> = {
  async Kill(up) {
    const [, id] = await up.sees(/worker (w\d) .*SIGKILL/, 'stderr');
    await up.sees(new RegExp(`role=cluster .*ready role=worker id=${id} `, 's'));
  },
  async dashboard(up) {
    const [, url = ''] = await up.sees(/role=cluster .* dashboard=(\S+)/);
    expect(await (await fetch(url)).text()).to.include('dashboard/page.js');
    const snapshot = await (await fetch(new URL('dashboard/live', url))).text();
    for (const name of ['d3', 'w3', 'primes.count']) expect(snapshot).to.include(`"${name}"`);
  },
  async Stop(up, reader) {
    const [, url = ''] = await up.sees(/role=cluster .* dashboard=(\S+)/);
    await reader.signal(up, 'SIGINT');
    expect(await fetch(url).catch(() => 'refused')).to.equal('refused');
  },
};

describe('the tutorial', function () {
  this.timeout(300_000);
  const steps = readSteps();
  let reader: Reader;

  before(() => {
    reader = new Reader();
    const unused = Object.keys(PROSE).filter((word) => !steps.some(({ heading }) => heading.includes(word)));
    expect(unused).to.deep.equal([]);
  });

  after(() => reader.close());

  for (const { heading, blocks } of steps) {
    it(heading, async () => {
      const check = Object.entries(PROSE).find(([word]) => heading.includes(word))?.[1];
      expect(blocks.length > 0 || check !== undefined, 'the step has something to check').to.equal(true);
      for (const block of blocks) await reader.follow(block);
      await check?.(reader.up ?? expect.fail('the cluster was not started'), reader);
    });
  }
});

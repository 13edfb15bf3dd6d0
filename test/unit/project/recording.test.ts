import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect } from 'chai';
import { PROJECT_ROOT, readProjectFile } from './project-root.js';

describe('the recording of the demo', () => {
  async function draw(...texts: string[]): Promise<string> {
    const { terminalSvg } = await import(pathToFileURL(join(PROJECT_ROOT, 'scripts/book/terminal-svg.mjs')).href);
    return terminalSvg(
      'title',
      texts.map((text, at) => ({ atMs: 500 * at, text })),
    );
  }

  function linesIn(svg: string): string[] {
    return [...svg.matchAll(/<text y="(\d+)" class="(\w+)".*?>(.*)</g)].map((match) => match.slice(1).join('|'));
  }

  it('replaces progress in its row, and escapes the text', async () => {
    const svg = await draw('Step\n', '\r\x1b[K  1 of 2', '\r\x1b[K', '  <done> &\n');
    expect(linesIn(svg)).to.deep.equal(['13|heading|Step', '30|cleared|  1 of 2', '30|output|  &lt;done&gt; &amp;']);
  });

  it('wraps a long line', async () => {
    expect(linesIn(await draw('x'.repeat(150)))).to.have.length(2);
  });

  it('in the README shows a successful run, and no absolute path', () => {
    const lines = linesIn(readProjectFile('book/src/demo.svg'));
    expect(lines.at(-1)).to.match(/demo: ok$/);
    expect(lines.filter((line) => / (\.\.)?\/\w/.test(line))).to.deep.equal([]);
  });
});

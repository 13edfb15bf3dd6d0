import { join } from 'node:path';
import { expect } from 'chai';
import { PROJECT_ROOT, readProjectFile } from './project-root.js';
import { filesBelow } from './tracked-files.js';

/** The lines of the product's code. Comments are omitted, because users never see them. */
function codeLines(): string[] {
  return filesBelow(join(PROJECT_ROOT, 'src'))
    .filter((path) => path.endsWith('.ts'))
    .flatMap((path) => readProjectFile(path).split('\n'))
    .filter((line) => !/^\s*(?:\/\/|\/?\*)/.test(line));
}

describe('the troubleshooting page', () => {
  it('quotes only messages that occur in the code', () => {
    const cells = readProjectFile('book/src/guide/troubleshooting.md').match(/^\| `.*?` \|/gm) ?? [];
    const messages = cells.flatMap((cell) => [...cell.matchAll(/`([^`]+)`/g)].map(([, message = '']) => message));
    const lines = codeLines();
    const missing = messages.filter((message) => {
      const parts = message.split(/\s*\.\.\.\s*/);
      return !lines.some((line) => parts.every((part) => line.includes(part)));
    });
    expect(messages).to.include('ADDRESS_IN_USE');
    expect(missing).to.deep.equal([]);
  });
});

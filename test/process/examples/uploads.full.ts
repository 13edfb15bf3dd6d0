import { expect } from 'chai';
import { readProjectFile } from '../../unit/project/project-root.js';
import { codeBlocksIn, Reader } from './reader.js';

describe('the guide to uploads', () => {
  let reader: Reader;

  before(() => {
    reader = new Reader();
  });

  after(() => reader.close());

  it('uploads a file, and prints the result of its job', async () => {
    const [service, client, startCluster, runClient] = codeBlocksIn(readProjectFile('book/src/guide/uploads.md'));
    expect(runClient?.text, 'the expected output').to.match(/^# .*words: 3/m);
    // The client's file needs the address of the running cluster.
    for (const block of [service, startCluster, client, runClient]) await reader.follow(block!);
  });
});

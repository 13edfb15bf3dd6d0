import { expect } from 'chai';
import { PROJECT_ROOT, readProjectFile } from '../../unit/project/project-root.js';
import { codeBlocksIn, Reader } from './reader.js';

const USES = ['Start a director and a worker', 'Call the workers', 'Run a load test'];

describe('the README', () => {
  const sections = readProjectFile('README.md').split(/^## /m);
  const headingOf = (section: string): string => section.slice(0, section.indexOf('\n'));
  let reader: Reader;
  const enter = (text: string) => reader.follow({ language: 'sh', text });

  before(async () => {
    reader = new Reader();
    await enter('npm install flotilla-rpc');
  });

  after(() => reader.close());

  for (const heading of USES) {
    it(heading, async () => {
      const blocks = codeBlocksIn(sections.find((section) => headingOf(section) === heading) ?? '');
      expect(blocks).to.not.deep.equal([]);
      for (const block of blocks) await reader.follow(block);
    });
  }

  it('writes the report that it names', async () => {
    await enter('grep -q text.count load.html');
  });

  it('has code that passes the type check', async () => {
    const options = '--noEmit --strict --skipLibCheck --module nodenext --types node --allowImportingTsExtensions';
    await enter(`"${PROJECT_ROOT}/node_modules/.bin/tsc" ${options} client.mts`);
  });

  it('has no other commands than those that the steps of CI run', () => {
    const others = sections.filter((section) => !USES.includes(headingOf(section))).flatMap(codeBlocksIn);
    const commands = others.map(({ text }) => text);
    expect(commands).to.deep.equal(['npm ci && npm run demo', 'npm ci && npm test', 'npm run book']);
    const steps = readProjectFile('.ci/steps.sh');
    for (const command of commands.flatMap((line) => line.split(' && '))) {
      expect(steps).to.match(new RegExp(`(?:check|run_tests) ${command}(?:;|$)`, 'm'));
    }
  });
});

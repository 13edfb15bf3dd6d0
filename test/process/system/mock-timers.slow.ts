import { expect } from 'chai';
import { PUBLIC_API } from '../cli/flotilla.js';
import { endPrograms, Program } from '../examples/program.js';
import type { Scenario } from './mock-timers-program.js';

/** What a module of Node.js loads, and which timers it keeps, differs between versions, so the gate runs these on several. */
const SCENARIOS: readonly Omit<Scenario, 'api'>[] = [
  { when: 'before', loader: 'import', protocol: 'auto' },
  { when: 'before', loader: 'require', protocol: 'tcp' },
  { when: 'before', loader: 'import', protocol: 'tcp', apis: ['setImmediate'] },
  { when: 'before', loader: 'require', protocol: 'auto', apis: ['setTimeout', 'setInterval', 'Date'] },
  { when: 'after', loader: 'import', protocol: 'tcp' },
  { when: 'after', loader: 'require', protocol: 'auto' },
];

describe('a cluster during and after the mock timers of node:test', () => {
  afterEach(endPrograms);

  for (const scenario of SCENARIOS) {
    const { when, loader, protocol, apis = ['all'] } = scenario;
    it(`works with protocol ${protocol} if ${apis.join(', ')} are mocked ${when} the ${loader}`, async () => {
      const argument = JSON.stringify({ ...scenario, api: PUBLIC_API });
      const program = new Program('test/process/system/mock-timers-program', [argument]);
      expect((await program.ended).code, program.output).to.equal(0);
    });
  }
});

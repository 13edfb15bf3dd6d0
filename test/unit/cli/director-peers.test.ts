import { expect } from 'chai';
import { peersOf } from '../../../src/cli/commands/director.js';

describe('the peers of flotilla director, without which its first start waits for a former cluster', () => {
  const given = (flags: object) =>
    peersOf({ id: 'd1', listen: '127.0.0.1:7401', ...flags } as Parameters<typeof peersOf>[0]);

  for (const listen of ['127.0.0.1:7401', '[::1]:7401', 'localhost:7401']) {
    it(`are the director itself at ${listen} with the default directory`, async () => {
      const peers = given({ listen }) as (own: string) => Promise<unknown>;
      expect(await peers('127.0.0.1:7401')).to.deep.equal({ d1: '127.0.0.1:7401' });
    });
  }

  for (const flags of [
    { listen: '10.0.0.1:7401' },
    { listen: '0.0.0.0:7401' },
    { advertise: '10.0.0.1:7401' },
    { data: 'data' },
    { join: ['127.0.0.1:7402'] },
  ]) {
    it(`are absent with ${JSON.stringify(flags)}`, () => {
      expect(given(flags)).to.equal(undefined);
    });
  }

  it('are those of --peers', () => {
    const peers = { d1: '127.0.0.1:7401', d2: '127.0.0.1:7402' };
    expect(given({ peers })).to.equal(peers);
  });
});

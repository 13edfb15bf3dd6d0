import { expect } from 'chai';
import { endPrograms, Program } from './program.js';

describe('the HTTP example', () => {
  afterEach(endPrograms);

  it('serves its client, and nobody without the token', async () => {
    const [, url = ''] = await new Program('examples/http/server', ['0']).until(/client\.js (\S+)\n/);
    const client = new Program('examples/http/client', [url]);
    expect(await client.ended, client.output).to.deep.equal({ code: 0, signal: null });
    expect(client.stdout).to.match(/^guest: \S+Z\n(?:tick: \S+Z\n){3}$/);
    const headers = { 'content-type': 'application/json' };
    expect((await fetch(`${url}/clock/now`, { method: 'POST', headers })).status).to.equal(401);
  });
});

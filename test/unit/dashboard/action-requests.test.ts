import type { IncomingHttpHeaders } from 'node:http';
import { expect } from 'chai';
import { authorizeAction, parseAction } from '../../../src/dashboard/action-requests.js';

const TOKEN = 'the-action-token-of-this-test';

describe("the dashboard's action requests", () => {
  const sending = (headers: IncomingHttpHeaders) => () =>
    authorizeAction({ host: 'd1.test:9100', 'x-flotilla-action-token': TOKEN, ...headers }, TOKEN);

  it('accepts its own page, also behind a proxy, and programs', () => {
    expect(sending({})).to.not.throw();
    expect(sending({ origin: 'http://d1.test:9100' })).to.not.throw();
    expect(sending({ origin: 'https://proxy.test', 'sec-fetch-site': 'same-origin' })).to.not.throw();
  });

  it('rejects another origin even if it has the token', () => {
    for (const origin of ['null', '', 'http://d1.test', 'http://d1.test:91000', 'http://other.test:9100'])
      expect(sending({ origin }), origin).to.throw('own page');
    for (const site of ['same-site', 'cross-site', 'none'])
      expect(sending({ 'sec-fetch-site': site }), site).to.throw('own page');
  });

  it('rejects a missing or wrong token, and every request if actions are disabled', () => {
    for (const token of [undefined, '', TOKEN.slice(1), `${TOKEN}x`])
      expect(sending({ 'x-flotilla-action-token': token })).to.throw('missing or wrong');
    expect(() => authorizeAction({}, undefined)).to.throw('start the director with --http-action-token');
  });

  it('rejects other actions, and those that do not say which job was shown', () => {
    const parsing = (query: string) => () => parseAction(new URLSearchParams(`method=a.b&id=1&${query}`));
    expect(parsing('action=remove')).to.throw('action must be');
    expect(parsing('action=retry&atMs=soon')).to.throw('atMs must be');
    expect(parsing('action=cancel')).to.throw('submittedAtMs must be');
  });
});

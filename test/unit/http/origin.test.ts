import { expect } from 'chai';
import { admitOrigin } from '../../../src/http/origin.js';

const APP = 'https://app.test';

/** `rejected`, or the origin that may read the response, and whether it may send credentials. */
function outcomeOf(origins: string[], headers: Record<string, string>): string {
  const request = { url: new URL('http://api.test/a/b'), method: 'POST', headers: new Headers(headers) };
  const settings = { hosts: ['api.test'], origins, responseHeaders: [], jobs: [] };
  const response = new Map<string, string>();
  try {
    admitOrigin(request, settings as never, response);
  } catch (error) {
    expect(error).to.have.property('reason', 'FORBIDDEN');
    return 'rejected';
  }
  const reader = response.get('access-control-allow-origin') ?? 'own';
  return response.has('access-control-allow-credentials') ? `${reader} with credentials` : reader;
}

describe("the gateway's check of a request's origin", () => {
  const cases: [origins: string[], headers: Record<string, string>, outcome: string][] = [
    [[], {}, 'own'],
    [['*'], {}, 'own'],
    [[], { origin: 'http://api.test' }, 'own'],
    [[], { origin: 'https://api.test' }, 'own'],
    [[], { origin: 'https://api.test.other.test' }, 'rejected'],
    [[], { origin: 'http://api.test:81' }, 'rejected'],
    [[], { origin: 'null' }, 'rejected'],
    [[], { origin: APP, 'sec-fetch-site': 'same-origin' }, 'own'],
    [[], { 'sec-fetch-site': 'none' }, 'own'],
    [[], { 'sec-fetch-site': 'same-site' }, 'rejected'],
    [[], { origin: 'http://api.test', 'sec-fetch-site': 'cross-site' }, 'rejected'],
    [[APP], { origin: APP, 'sec-fetch-site': 'cross-site' }, `${APP} with credentials`],
    [[APP], { origin: `${APP}.other.test` }, 'rejected'],
    [[APP, '*'], { origin: APP }, `${APP} with credentials`],
    [[APP, '*'], { origin: 'https://other.test' }, '*'],
    [['*'], { host: 'api.test.other.test' }, 'rejected'],
    [[], { host: 'API.test:8080' }, 'own'],
  ];
  for (const [origins, headers, outcome] of cases) {
    it(`answers ${JSON.stringify(headers)} with "${outcome}" if it allows [${origins}]`, () => {
      expect(outcomeOf(origins, headers)).to.equal(outcome);
    });
  }
});

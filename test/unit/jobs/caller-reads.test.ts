import { expect } from 'chai';
import { isForOtherUser, otherHeaders } from '../../../src/jobs/broker/job-access.js';
import { DENIAL, withReads } from '../../../src/jobs/protocol/caller-reads.js';
import { ALL_HEADERS, type CallerFacts, IDENTITY, observedCaller, unobserved } from '../../../src/rpc/index.js';

describe('an observed caller', () => {
  const USES: [string, (caller: CallerFacts) => unknown, string[]][] = [
    ['a field of the peer, once', ({ peer }) => [peer.id, peer.role], [IDENTITY]],
    ['no check of a permission', ({ peer }) => [peer.may('a'), peer.demand('a')], []],
    ['an absent header', ({ headers }) => headers.other, ['other']],
    ['a test with in', ({ headers }) => 'tenant' in headers, ['tenant']],
    ['a test with hasOwn', ({ headers }) => Object.hasOwn(headers, 'tenant'), ['tenant']],
    ['a copy of the headers', ({ headers }) => ({ ...headers }), [ALL_HEADERS, 'tenant']],
    ["the gateway's user", ({ headers }) => headers['flotilla-user'], ['flotilla-user']],
    ["a program's header that looks like Flotilla's", ({ headers }) => headers['flotilla-tenant'], ['flotilla-tenant']],
    ['no other header of Flotilla', ({ headers }) => headers['flotilla-job'], []],
    [
      'no tracing header',
      ({ headers }) => ['traceparent', 'x-b3-traceid', 'x-request-id'].map((name) => headers[name]),
      [],
    ],
    ['a header that only resembles one', ({ headers }) => headers['x-requester-id'], ['x-requester-id']],
    ['no unobserved read', ({ peer, headers }) => [unobserved(peer).id, unobserved(headers).tenant], []],
  ];
  for (const [name, use, expected] of USES) {
    it(`reports ${name}`, () => {
      const peer = { id: 'ann', role: 'client', may: () => true, demand() {} } as unknown as CallerFacts['peer'];
      const reads: string[] = [];
      use(observedCaller({ peer, headers: { tenant: 'a' } }, (read) => reads.push(read)));
      expect(reads).to.deep.equal(expected);
    });
  }
});

describe('the reads of a job', () => {
  it('count as all headers if they are too many or too long, and stay personal', () => {
    const many = Array.from({ length: 17 }, (_, at) => `h${at}`);
    expect(withReads(['a'], ['b', 'a'])).to.deep.equal(['a', 'b']);
    expect(withReads(undefined, many)).to.deep.equal([ALL_HEADERS]);
    expect(withReads([DENIAL], many)).to.deep.equal([DENIAL, ALL_HEADERS]);
    expect(withReads([IDENTITY], ['h'.repeat(200)])).to.deep.equal([IDENTITY, ALL_HEADERS]);
  });

  const headers = { tenant: 'a', 'x-request-id': '1' };
  for (const [reads, askedWith, expected] of [
    [['tenant'], { tenant: 'b' }, true],
    [['tenant'], { tenant: 'a' }, false],
    [['tenant'], { tenant: null }, true],
    [['tenant'], {}, false],
    [['locale'], { tenant: 'b' }, false],
    [['locale'], { locale: 'de' }, false],
    [['locale'], { locale: null }, true],
    [[ALL_HEADERS], { tenant: 'b' }, true],
    [[ALL_HEADERS], { 'x-request-id': '2' }, false],
  ] as const) {
    it(`${reads} ${expected ? 'exclude' : 'admit'} a request with ${JSON.stringify(askedWith)}`, () => {
      expect(isForOtherUser({ headers, reads }, askedWith)).to.equal(expected);
    });
  }

  it('are compared with the headers that a submit changes, adds or omits', () => {
    const own = { changed: '2', added: '1', same: '1', traceparent: '2' };
    const others = otherHeaders({ headers: { changed: '1', omitted: '1', same: '1', traceparent: '1' } }, own);
    expect(others).to.deep.equal({ changed: null, added: null, omitted: null });
    expect(otherHeaders({ headers: own }, own)).to.equal(undefined);
  });
});

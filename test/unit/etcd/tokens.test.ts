import { expect } from 'chai';
import type { EtcdAccounts } from '../../../src/access/index.js';
import { silentLogger } from '../../../src/base/index.js';
import { Callers } from '../../../src/etcd/auth/callers.js';
import { Passwords } from '../../../src/etcd/auth/passwords.js';
import { Tokens } from '../../../src/etcd/auth/tokens.js';
import type { EtcdContext, EtcdHost } from '../../../src/etcd/context.js';
import { RejectionLog } from '../../../src/etcd/rejections.js';
import { ALLOW_ALL } from '../../../src/rpc/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';

const ANNA = { name: 'anna', password: 'hash', enabledAt: 3 };
const USERS = new Map(['anna', 'root'].map((name) => [name, { password: 'hash', roles: [] }]));
const ACCOUNTS: EtcdAccounts = { isEnabled: true, revision: 3, enabledAt: 3, users: USERS, roles: new Map() };

/** A director whose store has the signing key. */
function director(clock: SimulatedClock, key = 'key') {
  const machine = { revision: 10, get: () => ({ value: Buffer.from(key) }) };
  const state = { accounts: ACCOUNTS, machine };
  const host = { store: { machine }, clock, accounts: () => state.accounts } as unknown as EtcdHost;
  return { state, host, tokens: new Tokens(host) };
}

describe('etcd: a token', () => {
  it('is valid at every director, until it has not been used there for five minutes', async () => {
    const clock = new SimulatedClock();
    const [first, second] = [director(clock).tokens, director(clock).tokens];
    const token = await first.issue(ANNA, 1_000);
    for (let round = 0; round < 3; round += 1) {
      await clock.advance(299_000);
      second.forgetExpired();
      expect(second.use(token)).to.include(ANNA);
    }
    expect(first.use(token)).to.equal(undefined);
    await clock.advance(300_000);
    expect(second.use(token)).to.equal(undefined);
  });

  it('expires while the director’s machine is suspended', async () => {
    const clock = new SimulatedClock();
    const { tokens } = director(clock);
    const token = await tokens.issue(ANNA, 1_000);
    expect(tokens.use(token)).to.include(ANNA);
    const wokeMs = clock.wallMs() + 300_000;
    clock.wallMs = () => wokeMs;
    expect(tokens.use(token)).to.equal(undefined);
  });

  it('is extended by use although another user has filled the table', async () => {
    const clock = new SimulatedClock();
    const tokens = new Tokens(director(clock).host, 4);
    const logIn = async (name: string): Promise<string> => {
      await clock.advance(1);
      const token = await tokens.issue({ ...ANNA, name }, 1_000);
      tokens.use(token);
      return token;
    };
    for (let count = 0; count < 5; count += 1) await logIn('root');
    const token = await logIn('anna');
    for (let count = 0; count < 5; count += 1) await logIn('root');
    for (let round = 0; round < 2; round += 1) {
      await clock.advance(200_000);
      expect(tokens.use(token)).to.include(ANNA);
    }
  });

  it('is not valid with another name or in another cluster', async () => {
    const clock = new SimulatedClock();
    const { tokens } = director(clock);
    const token = await tokens.issue(ANNA, 1_000);
    expect(tokens.use(token.replace(/^[^.]*/, Buffer.from('root').toString('base64url')))).to.equal(undefined);
    expect(director(clock, 'other').tokens.use(token)).to.equal(undefined);
  });

  it('is revoked with the password, with the user, and when authentication is disabled, even if that is undone', async () => {
    const changed = new Map([['anna', { password: 'other', roles: [] }]]);
    for (const change of [{ users: changed }, { users: new Map() }, { isEnabled: false }, { enabledAt: 4 }]) {
      const { state, host, tokens } = director(new SimulatedClock());
      const token = await tokens.issue(ANNA, 1_000);
      expect(tokens.use(token)).to.include(ANNA);
      state.accounts = { ...ACCOUNTS, ...change };
      expect([tokens.use(token), new Tokens(host).use(token)]).to.deep.equal([undefined, undefined]);
    }
  });

  it('makes a director that lags behind its issuer catch up first', async () => {
    const clock = new SimulatedClock();
    const token = await director(clock).tokens.issue(ANNA, 1_000);
    const { state, host } = director(clock);
    state.accounts = { ...ACCOUNTS, isEnabled: false, users: new Map() };
    state.machine.revision = 9;
    const barrier = async (): Promise<void> => {
      state.accounts = ACCOUNTS;
      state.machine.revision = 10;
    };
    const callers = new Callers(
      { host, barrier } as unknown as EtcdContext,
      ALLOW_ALL,
      new RejectionLog(clock, silentLogger),
    );
    const identity = { role: 'client', id: 'etcd' as never, notAfterMs: 0, fingerprint: '' } as const;
    const caller = callers.ofRequest(
      callers.ofConnection(identity, { host: '', port: 0 }),
      new Map([['token', token]]),
    );
    await callers.admit(caller, '/etcdserverpb.KV/Put');
    expect(caller.id).to.equal('etcd:anna');
  });
});

describe('etcd: password checks', () => {
  it('have a bounded queue for each requester, and are dropped when it disconnects', async () => {
    const passwords = new Passwords();
    const flood = Array.from({ length: 200 }, () =>
      passwords.matches('a', '', { name: 'flood', signal: AbortSignal.abort() }).catch(({ message }) => message),
    );
    const hash = passwords.hash('a', { name: 'other', signal: new AbortController().signal });
    expect([...new Set(await Promise.all(flood))]).to.deep.equal([
      'the client has cancelled the call',
      'etcdserver: too many requests',
    ]);
    expect(await hash).to.match(/^\$scrypt\$/);
  });
});

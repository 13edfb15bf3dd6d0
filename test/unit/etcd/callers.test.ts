import { expect } from 'chai';
import type { EtcdAccounts } from '../../../src/access/index.js';
import { type PeerIdentity, silentLogger } from '../../../src/base/index.js';
import { ANONYMOUS, Callers, type EtcdCaller } from '../../../src/etcd/auth/callers.js';
import { RejectionLog } from '../../../src/etcd/rejections.js';
import { SimulatedClock, testIdentity } from '../../../src/testing/index.js';

const CERTIFIED = testIdentity('client', 'c1');
const IDS = ['c1', ANONYMOUS.id, 'etcd:ann', 'etcd:bob'];
const usersWith = (password: string) => new Map(['ann', 'bob'].map((name) => [name, { password, roles: [] }]));

/** A connection to a director at which each identity has one permission: its own id. */
function connect(identity: PeerIdentity, isEnabled = true) {
  const clock = new SimulatedClock();
  const accounts = { isEnabled, revision: 3, enabledAt: 3, users: usersWith('hash'), roles: new Map() };
  const machine = { revision: 10, get: () => ({ value: Buffer.from('key') }) };
  const host = { store: { machine }, clock, accounts: (): EtcdAccounts => accounts };
  const callers = new Callers(
    { host, hasCaughtUp: true } as never,
    { version: 0, may: ({ id }, permission) => id === permission },
    new RejectionLog(clock, silentLogger),
  );
  const connection = callers.ofConnection(identity, { host: '127.0.0.1', port: 1 });
  /** The caller of a request with the token of a user, which is not valid if there is no such user. */
  const request = async (name?: string): Promise<EtcdCaller> => {
    if (name === undefined) return callers.ofRequest(connection, new Map());
    const token = await callers.tokens.issue({ name, password: 'hash', enabledAt: 3 }, 1_000);
    return callers.ofRequest(connection, new Map([['token', token]]));
  };
  return { accounts, callers, request };
}

function permissionsOf(caller: EtcdCaller): string[] {
  const granted = IDS.filter((id) => caller.may(id));
  for (const id of IDS) if (!granted.includes(id)) expect(() => caller.demand(id), id).to.throw();
  return granted;
}

describe('etcd: a caller', () => {
  const cases: [string, PeerIdentity, isEnabled: boolean, user: string | undefined, permissions: string[]][] = [
    ["has its certificate's permissions without a token", CERTIFIED, true, undefined, ['c1']],
    ["has only its user's permissions with a token", CERTIFIED, true, 'ann', ['etcd:ann']],
    ["has its user's permissions without a certificate", ANONYMOUS, true, 'ann', ['etcd:ann']],
    ['has no permissions with an invalid token, despite its certificate', CERTIFIED, true, 'nobody', []],
    ['has no permissions without credentials', ANONYMOUS, true, undefined, []],
    ['is anonymous while authentication is disabled', ANONYMOUS, false, undefined, [ANONYMOUS.id]],
    ['gains nothing from a token while authentication is disabled', CERTIFIED, false, 'ann', ['c1']],
  ];
  for (const [name, identity, isEnabled, user, permissions] of cases) {
    it(name, async () => {
      const { callers, request } = connect(identity, isEnabled);
      const caller = await request(user);
      expect(permissionsOf(caller)).to.eql(permissions);
      const admit = () => callers.admit(caller, '/etcdserverpb.KV/Range');
      if (permissions.length === 0) expect(admit).to.throw('etcdserver:');
      else expect(admit()).to.equal(undefined);
    });
  }

  it('is the user of each request, if several share a connection', async () => {
    const { request } = connect(CERTIFIED);
    const permissions: string[][] = [];
    for (const user of ['ann', 'bob', undefined, 'ann', 'nobody']) permissions.push(permissionsOf(await request(user)));
    expect(permissions).to.eql([['etcd:ann'], ['etcd:bob'], ['c1'], ['etcd:ann'], []]);
  });

  for (const [name, change, permissions] of [
    ['its password is changed', { users: usersWith('other') }, []],
    ['its user is deleted', { users: new Map() }, []],
    ['authentication is disabled and enabled again', { enabledAt: 5 }, []],
    ['authentication is disabled', { isEnabled: false }, [ANONYMOUS.id]],
  ] as const) {
    it(`loses its user's permissions within a stream when ${name}`, async () => {
      const { accounts, request } = connect(ANONYMOUS);
      const caller = await request('ann');
      expect([permissionsOf(caller), caller.hasCredentials]).to.eql([['etcd:ann'], true]);
      Object.assign(accounts, change);
      expect([permissionsOf(caller), caller.hasCredentials]).to.eql([permissions, false]);
    });
  }
});

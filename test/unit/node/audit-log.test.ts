import { expect } from 'chai';
import { RpcError, silentLogger } from '../../../src/base/index.js';
import { type AuditEntry, AuditLog } from '../../../src/node/index.js';
import { type CallContext, defineService, forbidden, implement, unary } from '../../../src/rpc/index.js';
import { SimulatedClock, testIdentity } from '../../../src/testing/index.js';

const REMOTE = { host: '10.0.0.7', port: 40_000 };

function start() {
  const clock = new SimulatedClock();
  const entries: AuditEntry[] = [];
  const write = (entry: AuditEntry): void => void entries.push(entry);
  const log = new AuditLog({ node: 'director:d1', write, clock, logger: silentLogger });
  const deny = (id: string, right = 'administer'): void => {
    const peer = testIdentity('client', id);
    log.denied({ peer, remote: REMOTE, method: 'flotilla.access.setRule', error: forbidden(peer, right) });
  };
  return { clock, entries, log, deny };
}

describe('node: the audit log', () => {
  it('logs a denied call: who, from where, what, and the missing permission', () => {
    const { entries, deny } = start();
    deny('web');
    const [{ time, fingerprint, ...rest } = {} as AuditEntry] = entries;
    expect(rest).to.deep.equal({
      node: 'director:d1',
      who: 'client:web',
      from: '10.0.0.7:40000',
      what: 'flotilla.access.setRule',
      result: 'denied',
      right: 'administer',
    });
    expect(time).to.match(/^\d{4}-.*Z$/);
    expect(fingerprint).to.have.length(64);
  });

  it('counts equal calls that are denied within a second instead of repeating the line', async () => {
    const { clock, entries, deny } = start();
    for (let call = 0; call < 1_000; call += 1) deny('web');
    deny('other');
    expect(entries.map(({ who }) => who)).to.deep.equal(['client:web', 'client:other']);
    await clock.advance(1_000);
    expect(entries.slice(2).map(({ who, times }) => [who, times])).to.deep.equal([['client:web', 999]]);
    deny('web');
    expect(entries).to.have.length(4);
  });

  it('does not let anybody hide the denied calls of others behind many different ones', async () => {
    const { clock, entries, deny } = start();
    for (let call = 0; call < 5_000; call += 1) deny('loud', `read:${call}`.padEnd(4_000, 'x'));
    deny('thief', 'read:secrets');
    expect(entries.map(({ who }) => who)).to.deep.equal([...Array(11).fill('client:loud'), 'client:thief']);
    expect(entries[10]).to.include({ what: 'other calls' });
    expect(JSON.stringify(entries).length).to.be.below(10_000);
    await clock.advance(1_000);
    expect(entries.at(-1)).to.include({ who: 'client:loud', what: 'other calls', times: 4_989 });
  });

  it('logs each action with its result, but not again when a director forwards it', async () => {
    const { entries, log } = start();
    const Keys = defineService('keys', {
      rotate: unary<{ fails: boolean; isForwarded?: boolean }, string>(),
      show: unary<object, string>(),
    });
    const { handlers } = log.watch(
      implement(Keys, {
        rotate: async ({ fails }) => {
          if (fails) throw RpcError.of('NO_LEADER', 'none');
          return 'rotated';
        },
        show: () => 'shown',
      }),
      ['rotate'],
    );
    const context = (role: 'client' | 'director') =>
      ({ peer: testIdentity(role, 'x'), remote: REMOTE, method: 'keys.rotate' }) as unknown as CallContext;
    expect(await handlers.rotate?.({ fails: false }, context('client'))).to.equal('rotated');
    const error = await Promise.resolve(handlers.rotate?.({ fails: true }, context('client'))).catch(
      (thrown) => thrown,
    );
    expect(error).to.have.property('reason', 'NO_LEADER');
    await handlers.rotate?.({ fails: false }, context('director'));
    await handlers.rotate?.({ fails: false, isForwarded: true }, context('director'));
    await handlers.rotate?.({ fails: false, isForwarded: true }, context('client'));
    expect(handlers.show?.({}, context('client'))).to.equal('shown');
    expect(entries.map(({ who, input, result }) => [who, input, result])).to.deep.equal([
      ['client:x', { fails: false }, 'ok'],
      ['client:x', { fails: true }, 'NO_LEADER'],
      ['director:x', { fails: false }, 'ok'],
      ['client:x', { fails: false, isForwarded: true }, 'ok'],
    ]);
  });
});

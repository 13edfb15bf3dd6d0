import { expect } from 'chai';
import { silentLogger } from '../../../src/base/index.js';
import { ResumptionState } from '../../../src/director/keys/resumption-state.js';
import { SimulatedClock } from '../../../src/testing/index.js';
import { sessionKey } from '../../../src/transport/tls/session-cache.js';
import { readProjectFile } from '../project/project-root.js';

describe('the stored TLS sessions of a director', () => {
  const captured = JSON.parse(readProjectFile('test/compat/formats/resumption-1.json'));
  const peer = sessionKey('director', { host: '10.0.0.2', port: 7_400 });

  async function open(read: () => unknown, isDiskFull = false) {
    const clock = Object.assign(new SimulatedClock(), { wallMs: () => captured.savedAtMs });
    const [written, warnings]: [object[], object[]] = [[], []];
    const write = async (value: object): Promise<void> => {
      if (isDiskFull) throw new Error('disk full');
      written.push(value);
    };
    const record = { read: async () => ({ cluster: { id: 'c1' } }), write };
    const logger = { ...silentLogger, warn: (fields: object) => void warnings.push(fields) };
    const state = new ResumptionState();
    await state.open({ record, resumption: { read: async () => read(), write } }, { clock, logger });
    return { state, clock, written, warnings };
  }

  it('are read and written in version 1', async () => {
    const { state, written } = await open(() => captured);
    expect(state.ticketKey).to.deep.equal({ clusterId: 'c1', revision: 7, key: Buffer.alloc(48) });
    state.set(peer, state.get(peer)!);
    state.close();
    expect(written).to.deep.equal([captured]);
  });

  it('are found for a bulk port that has changed', async () => {
    const { state } = await open(() => captured);
    expect(state.get(sessionKey('director', { host: '10.0.0.2', port: 50_123 }, 7_400))).to.deep.equal(Buffer.of(2));
  });

  it('are ignored when they are corrupt, old, or of another version or cluster', async () => {
    const changes = [{ version: 2 }, { clusterId: 'c2' }, { savedAtMs: 0 }, { ticketKey: 'AAAA' }, { sessions: 1 }];
    for (const read of [() => JSON.parse('{'), ...changes.map((change) => () => ({ ...captured, ...change }))]) {
      const { state } = await open(read);
      expect([state.ticketKey, state.get(peer)]).to.deep.equal([undefined, undefined]);
    }
  });

  it('are neither evicted nor written because of workers', async () => {
    const { state, written } = await open(() => captured);
    for (let port = 1; port < 1_000; port += 1) state.set(sessionKey('worker', { host: '::1', port }), Buffer.of(9));
    state.close();
    expect([state.get(peer), written]).to.deep.equal([Buffer.of(1), []]);
  });

  it('cause one warning when they cannot be written', async () => {
    const { state, clock, warnings } = await open(() => captured, true);
    for (const session of [8, 9]) {
      state.set(peer, Buffer.of(session));
      await clock.advance(1_000);
    }
    expect(warnings).to.have.length(1);
  });
});

import { expect } from 'chai';
import * as fc from 'fast-check';
import { RpcError } from '../../../src/base/index.js';
import { decodeLeaseReply, decodeWatchMessage } from '../../../src/registry/messages.js';

const METHODS = [{ name: 'a.b', kind: 'unary', idempotent: true }];

function rowOf({ id = 'w1', host = '127.0.0.1', port = 7 } = {}): unknown[] {
  return [4, id, 'i1', host, port, null, METHODS, { zone: 'a' }, { state: 'active', leaseMs: 3_000 }];
}

const SNAPSHOT = {
  type: 'compactSnapshot',
  epoch: 'e',
  revision: 4,
  settledInMs: 0,
  heartbeatMs: 500,
  workers: [rowOf()],
  lapsed: [],
  more: false,
};

const LEASE = { leaseMs: 1, renewInMs: 0 };

function reasonOf(decode: () => unknown): string {
  try {
    decode();
  } catch (error) {
    return error instanceof RpcError ? error.reason : String(error);
  }
  return 'decoded';
}

describe('registry messages', () => {
  it('are decoded to what was sent, without unknown fields', () => {
    expect(decodeWatchMessage({ ...SNAPSHOT, extra: 1 })).to.deep.equal(SNAPSHOT);
  });

  it('have the directors of the cluster, if they are known', () => {
    const directors = ['127.0.0.1:7401', '[::1]:7402'];
    for (const message of [
      { ...SNAPSHOT, directors },
      { type: 'resumed', epoch: 'e', revision: 4, settledInMs: 0, heartbeatMs: 500, directors },
      { type: 'directors', directors },
    ]) {
      expect(decodeWatchMessage(message)).to.have.deep.property('directors', directors);
    }
    expect(decodeLeaseReply({ ...LEASE, directors })).to.deep.equal({ ...LEASE, directors });
    const tooMany = Array.from({ length: 65 }, () => 'a:1');
    expect(reasonOf(() => decodeLeaseReply({ ...LEASE, directors: tooMany }))).to.equal('PEER_VIOLATION');
    expect(reasonOf(() => decodeWatchMessage({ type: 'directors', directors: ['a'.repeat(301)] }))).to.equal(
      'PEER_VIOLATION',
    );
  });

  it('count as heartbeats when their type is unknown', () => {
    expect(decodeWatchMessage({ type: 'from the future' })).to.deep.equal({ type: 'heartbeat', revision: 0 });
  });

  it('are rejected with PEER_VIOLATION and the reason when they are malformed', () => {
    for (const wrong of [
      { ...SNAPSHOT, heartbeatMs: 0 },
      { ...SNAPSHOT, revision: -1 },
      { ...SNAPSHOT, workers: [rowOf({ id: '../etc' })] },
      { ...SNAPSHOT, workers: [rowOf({ host: '' })] },
      { ...SNAPSHOT, workers: [rowOf({ port: 70_000 })] },
      [[3, rowOf()]],
      { type: 'heartbeat' },
      { type: 7 },
      null,
      'snapshot',
    ]) {
      expect(
        reasonOf(() => decodeWatchMessage(wrong)),
        JSON.stringify(wrong),
      ).to.equal('PEER_VIOLATION');
    }
    expect(reasonOf(() => decodeLeaseReply({ ...LEASE, leaseMs: 0 }))).to.equal('PEER_VIOLATION');
    expect(reasonOf(() => decodeLeaseReply({ leaseMs: 1 }))).to.equal('PEER_VIOLATION');
    const short = { id: 'k', key: new Uint8Array(47) };
    expect(reasonOf(() => decodeLeaseReply({ ...LEASE, ticketKey: short }))).to.equal('PEER_VIOLATION');
  });

  it('never throw anything else, whatever a peer sends', async () => {
    await fc.assert(
      fc.property(fc.anything(), fc.anything(), (anything, other) => {
        const messages = [anything, { ...SNAPSHOT, workers: anything }, { ...SNAPSHOT, epoch: other }];
        for (const message of messages) {
          expect(reasonOf(() => decodeWatchMessage(message))).to.be.oneOf(['decoded', 'PEER_VIOLATION']);
        }
        expect(reasonOf(() => decodeLeaseReply({ ...LEASE, leaseMs: other, ticketKey: anything }))).to.be.oneOf([
          'decoded',
          'PEER_VIOLATION',
        ]);
      }),
    );
  });
});

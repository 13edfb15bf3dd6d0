import { randomBytes } from 'node:crypto';
import { expect } from 'chai';
import { CoalescedDatagrams } from '../../../../../src/transport/quic/socket/coalesced-datagrams.js';

describe('CoalescedDatagrams', () => {
  const id = randomBytes(20);

  it('separates packets of a connection by its id, also when their length changes', () => {
    const joined = new CoalescedDatagrams();
    for (const bytes of [1_350, 1_200, 60]) {
      const datagrams = [short(id, bytes), short(id, bytes), short(id, bytes), short(id, 45)];
      expect(lengths(joined, datagrams), `${bytes} bytes`).to.deep.equal([bytes, bytes, bytes, 45]);
    }
  });

  it('leaves a single datagram whole', () => {
    const joined = new CoalescedDatagrams();
    for (const bytes of [1, 41, 1_350, 65_507]) {
      expect(lengths(joined, [short(id, bytes)])).to.deep.equal([bytes]);
    }
  });

  it('separates packets of different connections that come between others', () => {
    const datagrams = [short(id, 500), short(id, 500), short(randomBytes(20), 500), short(id, 500)];
    expect(lengths(new CoalescedDatagrams(), datagrams)).to.deep.equal([500, 500, 500, 500]);
    const last = [short(id, 500), short(id, 500), short(randomBytes(20), 100)];
    expect(lengths(new CoalescedDatagrams(), last)).to.deep.equal([500, 500, 100]);
  });

  it('ends a run at a datagram of another connection, protocol or header form', () => {
    const similar = Buffer.concat([id.subarray(0, 19), Buffer.of((id[19] as number) ^ 1)]);
    const foreign = short(id, 500).fill(1, 0, 1);
    for (const [next, runBytes] of [
      [short(id, 500), 1_500],
      [short(id, 45), 1_045],
      [short(id, 10), 1_000],
      [short(similar, 500), 1_000],
      [short(id, 500).fill(0xe1, 0, 1), 1_000],
      [foreign, 1_000],
    ] as const) {
      const joined = new CoalescedDatagrams();
      const message = Buffer.concat([short(id, 500), short(id, 500), next]);
      expect(joined.runEnd(message, 0, joined.end(message, 0))).to.equal(runBytes);
    }
  });

  it('keeps the packets of a handshake together, and cuts off those that follow', () => {
    const flight = Buffer.concat([long(id, 700), long(id, 500)]);
    const joined = new CoalescedDatagrams();
    expect(lengths(joined, [flight])).to.deep.equal([1_200]);
    expect(lengths(joined, [Buffer.concat([flight, short(id, 80)])])).to.deep.equal([1_280]);
    expect(lengths(joined, [flight, long(id, 300), short(id, 900), short(id, 50)])).to.deep.equal([1_500, 900, 50]);
  });

  it('separates foreign datagrams by their prefix', () => {
    const joined = new CoalescedDatagrams();
    const prefix = Buffer.concat([Buffer.from([5, 1]), randomBytes(16)]);
    const foreign = (bytes: number) => Buffer.concat([prefix, randomBytes(bytes - prefix.length)]);
    const datagrams = [foreign(300), foreign(300), foreign(120)];
    expect(lengths(joined, datagrams), 'without a known prefix').to.deep.equal([720]);
    joined.foreignPrefixBytes = prefix.length;
    expect(lengths(joined, datagrams)).to.deep.equal([300, 300, 120]);
  });
});

function lengths(joined: CoalescedDatagrams, datagrams: readonly Buffer[]): number[] {
  const message = Buffer.concat(datagrams);
  const found: number[] = [];
  for (let start = 0; start < message.length;) {
    const end = joined.end(message, start);
    found.push(end - start);
    start = end;
  }
  return found;
}

/** A packet with a short header: flags, connection id, and what is encrypted. */
function short(id: Buffer, bytes: number): Buffer {
  return Buffer.concat([Buffer.from([0x41]), id, randomBytes(Math.max(0, bytes - 21))]).subarray(0, bytes);
}

/** A packet with a long header: flags, version 1, connection id with its length, and the rest. */
function long(id: Buffer, bytes: number): Buffer {
  return Buffer.concat([Buffer.from([0xe1, 0, 0, 0, 1, 20]), id, randomBytes(bytes - 26)]);
}

import { expect } from 'chai';
import { MessageAssembler } from '../../../src/etcd/grpc/framing.js';
import { ClientMemory, StalledClients } from '../../../src/etcd/memory.js';

describe('etcd: the memory of clients', () => {
  const part = Buffer.alloc(1024 * 1024);
  part.writeUInt32BE(2 * 1024 * 1024 - 5, 1);

  it('has a limit for incomplete requests', () => {
    const limits = { messageBytesMax: 2 * 1024 * 1024, memory: new ClientMemory(() => 0) };
    const messages: Buffer[] = [];
    const assembler = () => new MessageAssembler(limits, (message) => messages.push(message));
    const begun = Array.from({ length: 128 }, assembler);
    for (const one of begun) one.add(part);
    expect(() => assembler().add(part)).to.throw('too many requests');
    begun[0]!.release();
    const later = assembler();
    later.add(part);
    expect(() => assembler().add(part)).to.throw('too many requests');
    // A complete message no longer counts against this limit.
    later.add(Buffer.alloc(part.length));
    expect(messages.map(({ length }) => length)).to.deep.equal([2 * 1024 * 1024 - 5]);
    assembler().add(part);
  });

  it('rejects large and compressed messages at their first bytes', () => {
    const limits = { messageBytesMax: 10, memory: new ClientMemory(() => 0) };
    const assembler = new MessageAssembler(limits, () => undefined);
    expect(() => assembler.add(Buffer.from([0, 0, 0, 0, 11]))).to.throw('larger than max (11 vs. 10)');
    const other = new MessageAssembler(limits, () => undefined);
    expect(() => other.add(Buffer.from([1, 0, 0, 0, 1]))).to.throw('compressed');
  });

  it('is full when clients do not read their replies', () => {
    let waiting = 0;
    const memory = new ClientMemory(() => waiting);
    expect(memory.isFull).to.equal(false);
    waiting = 2 ** 30;
    expect(memory.isFull).to.equal(true);
  });

  it('is shared by requests and replies, whose sum stays within what the node may keep', () => {
    let waiting = 500;
    const memory = new ClientMemory(() => waiting, 1_000);
    expect([memory.take(500), memory.isFull]).to.deep.equal([true, false]);
    waiting += 1;
    expect([memory.take(1), memory.isFull]).to.deep.equal([false, true]);
  });
});

describe('etcd: clients that do not read their replies', () => {
  let closed: string[];

  beforeEach(() => {
    closed = [];
  });

  function client(name: string, waitingBytes: number) {
    const socket = { bytesWritten: waitingBytes, writableLength: waitingBytes, destroy: () => void closed.push(name) };
    return { socket: socket as never, waitingBytes, written: socket };
  }

  it('are disconnected when others need the memory, starting with those that hold the most', () => {
    const clients = [client('little', 1_000), client('most', 3_000), client('much', 2_000)];
    const stalled = new StalledClients();
    stalled.look(clients, 4_000);
    expect(closed).to.deep.equal([]);
    stalled.look(clients, 4_000);
    expect(closed).to.deep.equal(['most', 'much']);
  });

  it('stay connected while there is capacity, and as long as they read something', () => {
    const slow = client('slow', 3_000);
    const silent = client('silent', 1_000);
    const stalled = new StalledClients();
    stalled.look([slow, silent], 0);
    stalled.look([slow, silent], 0);
    slow.written.bytesWritten += 1;
    stalled.look([slow, silent], 4_000);
    expect(closed).to.deep.equal(['silent']);
  });
});

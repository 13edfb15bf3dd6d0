import { expect } from 'chai';
import { MessageAssembler } from '../../../src/etcd/grpc/framing.js';
import { ClientMemory, StalledClients } from '../../../src/etcd/memory.js';

describe('etcd: the memory of clients', () => {
  const part = Buffer.alloc(1024 * 1024);
  part.writeUInt32BE(2 * 1024 * 1024 - 5, 1);

  it('has a limit for incomplete requests', () => {
    const limits = { messageBytesMax: 2 * 1024 * 1024, memory: memoryWith(new Map()).of('anna') };
    const messages: Buffer[] = [];
    const assembler = () => new MessageAssembler(limits, (message) => messages.push(message));
    const begun = Array.from({ length: 64 }, assembler);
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
    const limits = { messageBytesMax: 10, memory: memoryWith(new Map()).of('anna') };
    const assembler = new MessageAssembler(limits, () => undefined);
    expect(() => assembler.add(Buffer.from([0, 0, 0, 0, 11]))).to.throw('larger than max (11 vs. 10)');
    const other = new MessageAssembler(limits, () => undefined);
    expect(() => other.add(Buffer.from([1, 0, 0, 0, 1]))).to.throw('compressed');
  });

  it('leaves request memory for others when one user has taken all that it can', () => {
    const memory = memoryWith(new Map(), 2_000);
    let takenBytes = 0;
    while (memory.of('greedy').take(100)) takenBytes += 100;
    expect([takenBytes, memory.of('other').take(100)]).to.deep.equal([500, true]);
  });

  it('keeps a reserve for others when one user has filled the reply memory, however far', () => {
    const unread = new Map([['slow', 800]]);
    const memory = memoryWith(unread, 1_600);
    const areFull = () => ['slow', 'other'].map((user) => memory.of(user).isFull());
    expect(areFull()).to.deep.equal([false, false]);
    memory.of('slow').prepare(700);
    expect(areFull()).to.deep.equal([true, false]);
    unread.set('other', 50);
    expect(areFull()).to.deep.equal([true, true]);
    unread.set('third', 50);
    expect(memory.of('fourth').isFull()).to.equal(true);
    memory.of('slow').prepare(-700);
    unread.delete('slow');
    expect(areFull()).to.deep.equal([false, false]);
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
    stalled.check(clients, 4_000);
    expect(closed).to.deep.equal([]);
    stalled.check(clients, 4_000);
    expect(closed).to.deep.equal(['most', 'much']);
  });

  it('stay connected while there is capacity, and as long as they read something', () => {
    const slow = client('slow', 3_000);
    const silent = client('silent', 1_000);
    const stalled = new StalledClients();
    stalled.check([slow, silent], 0);
    stalled.check([slow, silent], 0);
    slow.written.bytesWritten += 1;
    stalled.check([slow, silent], 4_000);
    expect(closed).to.deep.equal(['silent']);
  });
});

function memoryWith(unread: ReadonlyMap<string, number>, bytesMax?: number): ClientMemory {
  const bytes = (): number => [...unread.values()].reduce((sum, one) => sum + one, 0);
  return new ClientMemory({ bytes, byUser: () => unread }, bytesMax);
}

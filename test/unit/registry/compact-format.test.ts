import { expect } from 'chai';
import { nodeId } from '../../../src/base/index.js';
import { WatchDecoder } from '../../../src/registry/client/watch-decoder.js';
import { type WorkerRecord, WorkerTable } from '../../../src/registry/index.js';
import type { LoggedChange } from '../../../src/registry/server/registered-workers.js';
import { CompactEncoder } from '../../../src/registry/server/watch-encoder.js';
import { decodeMessage, encodeMessage, joinedMessage } from '../../../src/rpc/index.js';

const methodsOf = (count: number) =>
  Array.from({ length: count }, (_, at) => ({ name: `a.m${at}`, kind: 'unary', idempotent: true }) as const);

/** Both ends of a watch. */
class Link {
  readonly table = new WorkerTable();
  readonly decoder = new WatchDecoder(this.table);
  private readonly encoder = new CompactEncoder();
  private readonly records = new Map<string, WorkerRecord>();
  private revision = 1_000_000;

  constructor() {
    this.table.reset({ epoch: 'e', revision: 0, workers: [] }, 0, 0);
  }

  put(id: string, fields: Partial<WorkerRecord> = {}): LoggedChange {
    const previous = this.records.get(id);
    const revision = ++this.revision;
    const worker: WorkerRecord = {
      id: nodeId(id),
      instance: '0123456789abcdef',
      address: { host: '10.244.12.34', port: 7_500 },
      bulkPort: undefined,
      tags: { zone: 'a' },
      methods: methodsOf(1),
      state: 'active',
      leaseMs: 3_000,
      revision,
      ...fields,
    };
    this.records.set(id, worker);
    return { revision, previous, change: { type: 'put', revision, worker } };
  }

  remove(name: string): LoggedChange {
    const previous = this.records.get(name)!;
    const { id, instance } = previous;
    const revision = ++this.revision;
    this.records.delete(id);
    return { revision, previous, change: { type: 'removed', revision, id, instance, cause: 'replaced' } };
  }

  /** Checks that the changes arrive intact, and returns the size of their message. */
  send(...logged: LoggedChange[]): number {
    const bytes = Buffer.from(joinedMessage(encodeMessage(this.encoder.changes(logged))));
    const message = this.decoder.decode(decodeMessage(bytes, 0, bytes.length));
    expect(message).to.deep.equal({ type: 'changes', changes: logged.map(({ change }) => change) });
    if (message.type === 'changes') this.table.apply(message.changes);
    return bytes.length;
  }
}

describe('the compact format of the registry watch', () => {
  it('needs less than 150 bytes to replace a worker with many methods', () => {
    const link = new Link();
    const life = (id: string): number =>
      link.send(link.put(id, { methods: methodsOf(100) })) +
      link.send(link.put(id, { methods: methodsOf(100), state: 'draining' })) +
      link.send(link.remove(id));
    life('thumbs-0123456789abcdef');
    expect(life('thumbs-fedcba9876543210')).to.be.below(150);
  });

  it('carries a change of each field, also of a record in the same message', () => {
    const link = new Link();
    const changes: Partial<WorkerRecord>[] = [
      { instance: 'next' },
      { address: { host: 'h', port: 1 } },
      { bulkPort: 2 },
      { tags: {} },
      { methods: [] },
      { unready: 'loading' },
      { leaseMs: 6_000 },
      { version: '9.0.0' },
    ];
    for (const fields of changes) link.send(link.put('w1'), link.put('w1', fields));
    link.send(link.remove('w1'), link.put('w1'), link.remove('w1'));
  });

  it('shares equal methods between records, until their table is full', () => {
    const link = new Link();
    link.send(link.put('a'), link.put('b'));
    for (let at = 0; at < 1_024; at += 1)
      link.send(link.put('e', { methods: [{ name: `e.m${at}`, kind: 'unary', idempotent: true }] }));
    link.send(link.put('c'), link.put('d'));
    const [a, b, c, d] = link.table.list();
    expect([a!.methods === b!.methods, b!.methods === c!.methods, c!.methods === d!.methods]).to.deep.equal([
      true,
      false,
      true,
    ]);
  });

  it('rejects unknown references, invalid values and messages that expand too much', () => {
    const link = new Link();
    link.send(link.put('w1', { methods: methodsOf(1_024) }));
    const put = (methods: unknown) => [0, [1_000_002, 'w2', 'i', 'h', 1, null, methods, 0, 0]];
    const rejects = (message: unknown, text: string) => expect(() => link.decoder.decode(message)).to.throw(text);
    for (const index of [1, -1, 0.5]) rejects([put(index)], 'unknown shared value');
    for (const value of [null, 'length', [{}], methodsOf(1_025)]) rejects([put(value)], 'malformed');
    rejects([[2, 1_000_002, 'w1', 1, 3]], 'malformed');
    rejects([[2, 1_000_002, 'w1', 2, 0]], 'this client lacks');
    rejects([[1, 1_000_002, 'w3', 1, 0]], 'this client lacks');
    rejects(Array(500).fill(put(0)), 'too many methods');
    rejects(Array(4_097).fill(put([])), 'at most 4096 rows');
  });

  it("keeps a program's edit of one worker's tags from reaching other workers", () => {
    const link = new Link();
    link.send(link.put('a'), link.put('b'));
    Object.assign(link.table.list()[0]!.tags, { zone: 'edited' });
    link.send(link.put('c'));
    expect(link.table.list().map(({ tags }) => tags.zone)).to.deep.equal(['edited', 'a', 'a']);
  });
});

import { connect } from 'node:net';
import { expect } from 'chai';
import type { Director } from '../../../src/index.js';
import { type EtcdClient, type Item, type RangeReply, textOf } from './etcd-client.js';
import { startGateway } from './gateway.js';

const key = (text: string): Buffer => Buffer.from(text);

describe('etcd: keys', () => {
  let director: Director;
  let client: EtcdClient;
  let close: () => Promise<void>;

  before(async () => {
    ({ director, client, close } = await startGateway());
  });

  after(() => close());

  const put = (name: string | Buffer, value: string, more = {}) =>
    client.call<{ prev_kv: Item | null }>('KV.Put', { key: Buffer.from(name), value: key(value), ...more });
  const range = (from: string, to: string, more = {}) =>
    client.call<RangeReply>('KV.Range', { key: key(from), range_end: key(to), ...more });

  it('are shared by etcd clients and Flotilla clients', async () => {
    await put('shared/ä', '1');
    const entry = await director.metadata.get('shared/ä');
    expect(entry?.text()).to.equal('1');
    const { revision } = await director.metadata.put('shared/b', '2');
    const { kvs, header } = await range('shared/', 'shared0');
    expect(textOf(kvs)).to.equal('shared/b=2 shared/ä=1');
    expect([header.revision, kvs[0]?.mod_revision, kvs[1]?.create_revision]).to.deep.equal([
      revision,
      revision,
      entry?.createRevision,
    ]);
  });

  it('are ordered by their bytes, whether they are text or not', async () => {
    const names = [[0xff], [0xf0, 0x9f, 0x98, 0x80], [0xef, 0xbf, 0xbd], [0x80], [0x7f]].map((bytes) =>
      Buffer.from(bytes),
    );
    for (const name of names) await put(Buffer.concat([key('bytes/'), name]), 'x');
    const { kvs } = await range('bytes/', 'bytes0');
    expect(kvs.map((item) => item.key.subarray(6))).to.deep.equal([...names].reverse());
    const own: string[] = [];
    for await (const entry of director.metadata.entries({ prefix: 'bytes/' })) own.push(entry.key.slice(6));
    expect(own).to.deep.equal(['\u007f', '\ufffd', '\ufffd', '😀', '\ufffd']);
  });

  it('are read by a transaction without a log entry, unless it may write', async () => {
    await put('t/a', 'x'.repeat(100_000));
    const revision = async (): Promise<number> => (await range('t/a', '')).header.revision;
    const earlier = await revision();
    const entries = () => director.metrics().find(({ name }) => name === 'raft_commands_total')?.samples[0]?.value;
    const compare = [{ target: 3, result: 0, key: key('t/a'), value: Buffer.from('x'.repeat(100_000)) }];
    const read = { request_range: { key: key('t/a') } };
    const inner = { request_txn: { success: [{ request_range: { key: key('t/a'), serializable: true } }] } };
    const { header, succeeded, responses } = await client.call<{
      header: { revision: number };
      succeeded: boolean;
      responses: { response_range?: RangeReply; response_txn?: { responses: { response_range?: RangeReply }[] } }[];
    }>('KV.Txn', { compare, success: [read, inner], failure: [read] });
    expect(succeeded).to.equal(true);
    // The director may write one of its own records at any time.
    expect(header.revision).to.be.within(earlier, await revision());
    expect(responses[0]?.response_range?.kvs[0]?.value).to.have.length(100_000);
    expect(responses[1]?.response_txn?.responses[0]?.response_range?.kvs[0]?.value).to.have.length(100_000);
    // The director proposes a few internal commands, so one transaction would be inconclusive.
    const entriesOfTwenty = async (failure: object): Promise<number> => {
      const before = entries() ?? 0;
      for (let n = 0; n < 20; n += 1)
        await client.call('KV.Txn', { compare, success: [read, inner], failure: [failure] });
      return (entries() ?? 0) - before;
    };
    expect(await entriesOfTwenty(read)).to.be.below(10);
    expect(await entriesOfTwenty({ request_put: { key: key('t/b') } })).to.be.at.least(20);
  });

  it('are read sorted, filtered, limited, and at past revisions', async () => {
    const revisions: number[] = [];
    for (const [name, value] of [
      ['c', '1'],
      ['a', '3'],
      ['b', '2'],
      ['a', '0'],
    ] as const) {
      await put(`r/${name}`, value);
      revisions.push((await range('r/', 'r0')).header.revision);
    }
    const read = async (more: object) => {
      const reply = await range('r/', 'r0', more);
      return [textOf(reply.kvs).replaceAll('r/', ''), reply.count, reply.more];
    };
    expect(await read({})).to.deep.equal(['a=0 b=2 c=1', 3, false]);
    expect(await read({ limit: 2 })).to.deep.equal(['a=0 b=2', 3, true]);
    expect(await read({ limit: 3 })).to.deep.equal(['a=0 b=2 c=1', 3, false]);
    expect(await read({ sort_order: 'DESCEND', limit: 2 })).to.deep.equal(['c=1 b=2', 3, true]);
    expect(await read({ sort_order: 'ASCEND', sort_target: 'VALUE' })).to.deep.equal(['a=0 c=1 b=2', 3, false]);
    expect(await read({ sort_order: 'DESCEND', sort_target: 'CREATE' })).to.deep.equal(['b=2 a=0 c=1', 3, false]);
    expect(await read({ min_mod_revision: revisions[2] })).to.deep.equal(['a=0 b=2', 3, false]);
    expect(await read({ max_create_revision: revisions[0] })).to.deep.equal(['c=1', 3, false]);
    expect(await read({ revision: revisions[1] })).to.deep.equal(['a=3 c=1', 2, false]);
    expect(await read({ keys_only: true, serializable: true })).to.deep.equal(['a= b= c=', 3, false]);
    expect(await read({ count_only: true })).to.deep.equal(['', 3, false]);
  });

  it('are read in one reply regardless of size', async () => {
    const value = 'x'.repeat(700_000);
    for (let number = 0; number < 10; number += 1) await put(`large/${number}`, value);
    const { kvs, count } = await range('large/', 'large0');
    expect([kvs.length, count, kvs.every((item) => item.value.length === value.length)]).to.deep.equal([10, 10, true]);
  });

  it('are put with their previous value, and may keep their value', async () => {
    expect((await put('p', '1', { prev_kv: true })).prev_kv).to.equal(null);
    expect((await put('p', '2', { prev_kv: true })).prev_kv?.value.toString()).to.equal('1');
    await put('p', '', { ignore_value: true });
    const { kvs } = await range('p', '');
    expect([textOf(kvs), kvs[0]?.version]).to.deep.equal(['p=2', 3]);
  });

  it('are deleted by range', async () => {
    for (const name of ['d/a', 'd/b', 'd/c']) await put(name, name);
    const request = { key: key('d/b'), range_end: key('d0'), prev_kv: true };
    const { deleted, prev_kvs: before } = await client.call<{ deleted: number; prev_kvs: Item[] }>(
      'KV.DeleteRange',
      request,
    );
    expect([deleted, textOf(before)]).to.deep.equal([2, 'd/b=d/b d/c=d/c']);
    expect(textOf((await range('d/', 'd0')).kvs)).to.equal('d/a=d/a');
  });

  it('change in transactions, including nested ones, which compare against the state before the transaction', async () => {
    await put('t/a', '1');
    const inner = {
      compare: [{ target: 'VALUE', result: 'EQUAL', key: key('t/a'), value: key('1') }],
      success: [{ request_put: { key: key('t/c'), value: key('inner') } }, { request_range: { key: key('t/a') } }],
      failure: [],
    };
    const reply = await client.call<{ succeeded: boolean; responses: { response: string; response_txn?: object }[] }>(
      'KV.Txn',
      {
        compare: [{ target: 'VERSION', result: 'GREATER', key: key('t/'), range_end: key('t0'), version: 0 }],
        success: [{ request_put: { key: key('t/a'), value: key('2') } }, { request_txn: inner }],
        failure: [{ request_delete_range: { key: key('t/a') } }],
      },
    );
    expect([reply.succeeded, reply.responses.map(({ response }) => response)]).to.deep.equal([
      true,
      ['response_put', 'response_txn'],
    ]);
    expect(textOf((await range('t/', 't0')).kvs)).to.equal('t/a=2 t/c=inner');
  });

  it('fail with the errors of etcd', async () => {
    const name = key('f');
    const twice = [{ request_put: { key: name } }, { request_put: { key: name } }];
    const many = Array.from({ length: 129 }, () => ({ request_range: { key: name } }));
    const cases: [string, object, string][] = [
      ['KV.Put', {}, '3 etcdserver: key is not provided'],
      ['KV.Put', { key: name, ignore_value: true }, '3 etcdserver: key not found'],
      ['KV.Put', { key: name, value: name, ignore_value: true }, '3 etcdserver: value is provided'],
      ['KV.Put', { key: name, lease: 77 }, '5 etcdserver: requested lease not found'],
      ['KV.Put', { key: name, value: Buffer.alloc(1536 * 1024) }, '3 etcdserver: request is too large'],
      ['KV.Range', { key: name, revision: 2 ** 52 }, '11 etcdserver: mvcc: required revision is a future revision'],
      ['KV.Txn', { success: twice }, '3 etcdserver: duplicate key given in txn request'],
      ['KV.Txn', { success: many }, '3 etcdserver: too many operations in txn request'],
      ['KV.Compact', { revision: 2 ** 52 }, '11 etcdserver: mvcc: required revision is a future revision'],
    ];
    for (const [path, request, failure] of cases) expect(await client.failure(path, request)).to.equal(failure);
    const { header } = await range('f', '');
    await client.call('KV.Compact', { revision: header.revision });
    const compacted = '11 etcdserver: mvcc: required revision has been compacted';
    expect(await client.failure('KV.Compact', { revision: header.revision })).to.equal(compacted);
    expect(await client.failure('KV.Range', { key: name, revision: header.revision - 1 })).to.equal(compacted);
  });

  it('are served while other connections send garbage', async () => {
    const { host, port } = director.etcdAddress!;
    for (const bytes of [
      'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\xff\xff\xff\xff\xff\xff\xff\xff\xff',
      '\x16\x03\x01',
      'PRInonsense'.repeat(9),
    ]) {
      const socket = connect({ host, port }, () => socket.end(bytes, 'latin1'));
      socket.resume();
      await new Promise((resolve) => socket.once('close', resolve));
    }
    expect((await put('still', 'here')).prev_kv).to.equal(null);
  });
});

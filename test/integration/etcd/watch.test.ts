import type { ClientDuplexStream } from '@grpc/grpc-js';
import { expect } from 'chai';
import type { Director } from '../../../src/index.js';
import type { EtcdClient, Header, Item } from './etcd-client.js';
import { startGateway } from './gateway.js';

interface Response {
  readonly header: Header;
  readonly watch_id: number;
  readonly created: boolean;
  readonly canceled: boolean;
  readonly compact_revision: number;
  readonly cancel_reason: string;
  readonly fragment: boolean;
  readonly events: readonly { readonly type: string; readonly kv: Item; readonly prev_kv: Item | null }[];
}

const key = (text: string): Buffer => Buffer.from(text);

describe('etcd: watches', () => {
  let director: Director;
  let client: EtcdClient;
  let close: () => Promise<void>;
  let stream: ClientDuplexStream<object, Response>;
  let received: Response[];
  let wake: () => void = () => undefined;

  before(async () => {
    ({ director, client, close } = await startGateway({
      metadata: { etcd: { requestBytesMax: '2MiB', progressIntervalMs: 100 } },
    }));
  });

  after(() => close());

  beforeEach(() => {
    received = [];
    stream = client.stream('Watch.Watch');
    stream.on('data', (response: Response) => {
      received.push(response);
      wake();
    });
    stream.on('error', () => undefined);
  });

  afterEach(() => stream.cancel());

  /** Reads responses from the stream until they contain `events` events. */
  async function next(events = 0): Promise<Response[]> {
    const taken: Response[] = [];
    for (let count = -1; count < events;) {
      while (received.length === 0) {
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      }
      const response = received.shift()!;
      taken.push(response);
      count = Math.max(count, 0) + response.events.length;
    }
    return taken;
  }

  const create = (request: object): void => void stream.write({ create_request: request });
  const put = (name: string, value: string) => client.call('KV.Put', { key: key(name), value: key(value) });

  function textOf(responses: readonly Response[]): string[] {
    return responses.flatMap(({ watch_id: id, events }) =>
      events.map(({ type, kv, prev_kv: before }) => {
        const previous = before === null ? '' : ` (${before.value.toString()})`;
        return `${id} ${type} ${kv.key.toString()}=${kv.value.toString()}${previous}`;
      }),
    );
  }

  it('see changes by other etcd and Flotilla clients, with many watches on one stream', async () => {
    create({ key: key('w/'), range_end: key('w0'), prev_kv: true });
    create({ key: key('w/b'), watch_id: 7, filters: ['NOPUT'] });
    const [first, second] = [...(await next()), ...(await next())];
    expect([first?.created, first?.watch_id, second?.watch_id]).to.deep.equal([true, 0, 7]);
    await put('w/a', '1');
    await director.metadata.put('w/b', '2');
    await director.metadata.put('w/a', '3');
    await client.call('KV.DeleteRange', { key: key('w/b') });
    expect(textOf(await next(5)).sort()).to.deep.equal([
      '0 DELETE w/b= (2)',
      '0 PUT w/a=1',
      '0 PUT w/a=3 (1)',
      '0 PUT w/b=2',
      '7 DELETE w/b=',
    ]);
  });

  it('start at a past revision, report their progress, and end when they are cancelled', async () => {
    await put('past', '1');
    const { header } = await client.call<{ header: Header }>('KV.Range', { key: key('past') });
    await put('past', '2');
    create({ key: key('past'), start_revision: header.revision });
    await next();
    expect(textOf(await next(2))).to.deep.equal(['0 PUT past=1', '0 PUT past=2']);
    stream.write({ progress_request: {} });
    const [progress] = await next();
    // The director makes a write of its own shortly after its start.
    const latest = await client.call<{ header: Header }>('KV.Range', { key: key('past') });
    expect(progress?.watch_id).to.equal(-1);
    expect(progress?.header.revision).to.be.within(header.revision + 1, latest.header.revision);
    stream.write({ cancel_request: { watch_id: 0 } });
    expect((await next())[0]).to.include({ watch_id: 0, canceled: true });
    await put('past', '3');
    create({ key: key('past') });
    expect((await next())[0]).to.include({ watch_id: 1, created: true });
  });

  it('report that their history is compacted, and why they are rejected', async () => {
    for (const value of ['1', '2', '3']) await put('old', value);
    const { header } = await client.call<{ header: Header }>('KV.Range', { key: key('old') });
    await client.call('KV.Compact', { revision: header.revision });
    create({ key: key('old'), start_revision: header.revision - 1 });
    const [, last] = [...(await next()), ...(await next())];
    expect(last).to.include({ canceled: true, compact_revision: header.revision });
    create({ key: key('b'), range_end: key('a') });
    expect((await next())[0]).to.include({
      canceled: true,
      created: true,
      cancel_reason: 'mvcc: watcher range is empty',
    });
    create({ key: key('a'.repeat(5_000)) });
    expect((await next())[0]).to.include({ canceled: true, cancel_reason: 'etcdserver: request is too large' });
  });

  it('receive progress notifications while idle, if requested and their start revision exists', async () => {
    create({ key: key('idle') });
    create({ key: key('idle'), progress_notify: true, start_revision: 2 ** 52 });
    create({ key: key('idle'), progress_notify: true });
    const { header } = (await put('other', '1')) as { header: Header };
    const notified = new Set<number>();
    for (let count = 0; count < 2;) {
      const [response] = await next();
      if (response!.created) continue;
      notified.add(response!.watch_id);
      if (response!.header.revision >= header.revision) count += 1;
    }
    expect([...notified]).to.deep.equal([2]);
  });

  it('receive large events in fragments, if requested', async () => {
    create({ key: key('f/'), range_end: key('f0'), fragment: true });
    await next();
    const success = ['a', 'b', 'c'].map((name) => ({
      request_put: { key: key(`f/${name}`), value: Buffer.alloc(650_000, name) },
    }));
    await client.call('KV.Txn', { success });
    const responses = await next(3);
    expect(responses.map(({ fragment, events }) => [fragment, events.length])).to.deep.equal([
      [true, 2],
      [false, 1],
    ]);
  });
});

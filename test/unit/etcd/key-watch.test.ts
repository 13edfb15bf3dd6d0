import { expect } from 'chai';
import { LeaseIds } from '../../../src/etcd/import/lease-ids.js';
import { WatchRequest } from '../../../src/etcd/messages.js';
import { decodeMessage } from '../../../src/etcd/protobuf/decode.js';
import { encodeMessage } from '../../../src/etcd/protobuf/encode.js';
import { EventEncoder, KeyWatch } from '../../../src/etcd/watch/key-watch.js';
import { type MetadataStore, prefixRange } from '../../../src/metadata/index.js';
import { del, KvHarness, put } from '../metadata/machine/kv-harness.js';

describe('etcd: a watch of a delete that removes 40 MB', () => {
  function responseTo(withPrevious: boolean) {
    const kv = new KvHarness();
    for (let at = 0; at < 40; at += 1) kv.apply(put(`a${at}`, 'x'.repeat(1_000_000)));
    const { machine } = kv;
    const store = { machine, watch: machine.watch.bind(machine) } as MetadataStore;
    const bytes = encodeMessage(WatchRequest, { create_request: { key: 'a', range_end: 'b', prev_kv: withPrevious } });
    const request = decodeMessage(WatchRequest, bytes).create_request!;
    const watch = new KeyWatch({ store, encoder: new EventEncoder(new LeaseIds()) }, 1, request, () => undefined);
    kv.apply(del(prefixRange('a')));
    for (;;) {
      const { responses, more } = watch.next();
      if (responses.length > 0 || !more) return responses[0];
    }
  }

  it('gets all events', () => {
    expect(responseTo(false)?.events).to.have.length(40);
  });

  it('is told to restart after the delete if it requests the previous values', () => {
    expect(responseTo(true)).to.include({ canceled: true, compact_revision: 42 });
  });
});

describe('etcd: a watch', () => {
  function watchOf(kv: KvHarness): KeyWatch {
    const { machine } = kv;
    const store = { machine, watch: machine.watch.bind(machine) } as MetadataStore;
    const bytes = encodeMessage(WatchRequest, { create_request: { key: 'a', range_end: 'b' } });
    const request = decodeMessage(WatchRequest, bytes).create_request!;
    return new KeyWatch({ store, encoder: new EventEncoder(new LeaseIds()) }, 1, request, () => undefined);
  }

  it('has more to send when a key changes while earlier events are queued', () => {
    const kv = new KvHarness();
    const watch = watchOf(kv);
    kv.apply(put('a', '1'));
    watch.readNext();
    kv.apply(put('a', '2'));
    expect(watch.next()).to.nested.include({ more: true, 'responses[0].revision': 1 });
    expect(watch.next()).to.nested.include({ more: false, 'responses[0].revision': 2 });
  });

  it('reads a large revision in parts, and sends it in one response', () => {
    const kv = new KvHarness();
    for (let at = 0; at < 6_000; at += 1) kv.apply(put(`a${at}`, ''));
    const watch = watchOf(kv);
    kv.apply(put('a', ''), del(prefixRange('a')));
    const sizes = [watch.next(), watch.next()].map(({ responses }) => responses.map(({ events }) => events?.length));
    expect(sizes).to.deep.equal([[1], [6_001]]);
  });
});

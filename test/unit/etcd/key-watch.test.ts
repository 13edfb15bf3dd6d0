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
    return watch.next().responses[0];
  }

  it('gets all events', () => {
    expect(responseTo(false)?.events).to.have.length(40);
  });

  it('is told to begin again after it if it wants the previous values', () => {
    expect(responseTo(true)).to.include({ canceled: true, compact_revision: 42 });
  });
});

/** Attacks with large requests that a director retains while it serves them. */
import { WatchRequest } from '../../../src/etcd/messages.js';
import { encodeMessage } from '../../../src/etcd/protobuf/encode.js';
import { prefixRange } from '../../../src/metadata/index.js';
import { encodeWatchRequests } from '../../../src/metadata/protocol/shared-watch-codec.js';
import { FRAME } from '../../../src/rpc/wire/frame.js';
import { frame, framesOf, message, open, type RawStream } from '../../integration/rpc/raw-peer.js';
import { type Attack, holdsWithin, PATIENT_MS, pause } from './attack.js';
import { compressed, connections } from './call-attacks.js';
import { RawEtcd } from './raw-etcd.js';

const GOES_ON = 'calls go on';

export const longWatches: Attack = {
  name: 'watches of keys with 3 MB',
  expected: GOES_ON,
  dependsOnEngine: true,
  async run(target) {
    const clients = await connections(target, 'gossiper', 'd1', 4);
    const from = 'a'.repeat(3_000_000);
    for (let id = 1; id <= 60; id += 1) {
      for (const client of clients) {
        if (client.closed !== undefined) continue;
        const start = message({ from, to: `${from}\0`, withPrevious: false });
        client.send(client.open(), open('flotilla.metadata.watch', id), frame(FRAME.MESSAGE, 0, id, start));
      }
      await pause(50);
    }
    await pause(1_000);
    return this.expected;
  },
};

export const longEtcdWatches: Attack = {
  name: 'etcd: watches of keys with 2 MB',
  expected: GOES_ON,
  async run(target) {
    const client = await RawEtcd.connect(target.etcd);
    const watches = Array.from({ length: 300 }, () => {
      return encodeMessage(WatchRequest, { create_request: { key: 'a'.repeat(1_900_000) } });
    });
    client.call('Watch/Watch', watches, false);
    await pause(4_000);
    client.close();
    return this.expected;
  },
};

export const waitingRequests: Attack = {
  name: 'requests with 4 MB whose answers wait',
  expected: GOES_ON,
  dependsOnEngine: true,
  async run(target) {
    const { host, port } = target.node('d1').address;
    const clients = await connections(target, 'waiter', 'd1', 12);
    const padding = Buffer.alloc(3_900_000);
    for (let id = 1; id <= 20; id += 1) {
      for (const client of clients) {
        if (client.closed !== undefined) continue;
        const request = message({ waitMs: 1_000, former: `${host}:${port}`, padding });
        client.send(client.open(), open('flotilla.metadata.leader', id), frame(FRAME.MESSAGE, 0, id, request));
      }
      await pause(50);
    }
    return this.expected;
  },
};

export const longMessages: Attack = {
  name: 'requests with 4 MB, compressed, that are in progress for seconds',
  expected: 'most are refused',
  async run(target) {
    const clients = await connections(target, 'archivist', 'w1', 4);
    const lanes = clients.map((client) => client.lane());
    for (let id = 1; id <= 50; id += 1) {
      const request = compressed('archive.store', id, Buffer.alloc(3_900_000));
      for (const [at, client] of clients.entries()) client.send(lanes[at] as RawStream, request);
    }
    const refused = (): number => {
      return lanes.flatMap(({ data }) => framesOf(data)).filter(({ type }) => type === FRAME.ERROR).length;
    };
    const areMost = await holdsWithin(PATIENT_MS, () => refused() > 150);
    return areMost ? this.expected : `${refused()} of 200 are refused`;
  },
};

export const endingWatches: Attack = {
  name: '2,000 watches that end at once',
  expected: GOES_ON,
  dependsOnEngine: true,
  async run(target) {
    for (let round = 0; round < 4; round += 1) {
      const clients = await connections(target, 'quitter', 'd1', 4);
      const start = message({ from: 'a', to: 'b', withPrevious: false });
      for (let id = 1; id <= 500; id += 1) {
        for (const client of clients) {
          client.send(client.open(), open('flotilla.metadata.watch', id), frame(FRAME.MESSAGE, 0, id, start));
        }
        if (id % 50 === 0) await pause(20);
      }
      await pause(500);
      await target.endAttack();
    }
    return this.expected;
  },
};

export const sharedWatches: Attack = {
  name: '200,000 watches on streams that nobody reads',
  expected: GOES_ON,
  dependsOnEngine: true,
  async run(target) {
    const start = { type: 'start', fromRevision: 1, withPrevious: true, creditBytes: 2 ** 50 } as const;
    const requests = Array.from({ length: 50_000 }, (_, id) => ({ ...start, id, range: prefixRange(`a${id}`) }));
    const frames = encodeWatchRequests(requests).map((bytes) => frame(FRAME.MESSAGE, 0, 1, message(bytes)));
    for (const client of await connections(target, 'collector', 'd1', 4, 65_536)) {
      const watches = client.open();
      client.send(watches, open('flotilla.metadata.watchMany', 1), ...frames);
      watches.stream.pause();
    }
    await pause(4_000);
    return this.expected;
  },
};

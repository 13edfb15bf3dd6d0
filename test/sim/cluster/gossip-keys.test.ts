import { expect } from 'chai';
import type { NodeId } from '../../../src/base/index.js';
import { parseOptions } from '../../../src/config/index.js';
import { WorkerGossip } from '../../../src/worker/gossip.js';
import { directorAddress, SimulatedCluster } from './simulated-cluster.js';

/** A worker's gossip, whose requests for the keys the test answers. */
class Site extends SimulatedCluster {
  readonly requests: PromiseWithResolvers<unknown>[] = [];
  readonly gossip: WorkerGossip;

  constructor() {
    super('worker gossip');
    const runtime = this.runtime('worker', 'w1');
    const { gossip: settings, reconnect } = parseOptions({});
    const unary = ({ name }: { readonly name: string }): Promise<unknown> => {
      const answer = Promise.withResolvers<unknown>();
      if (name.endsWith('secrets')) this.requests.push(answer);
      return answer.promise;
    };
    const use = (_target: unknown, call: (channel: unknown) => unknown) => call({ unary });
    this.gossip = new WorkerGossip({
      runtime,
      id: 'w1' as NodeId,
      advertise: runtime.endpoint.address,
      tags: {},
      channels: { use, isConnected: () => true } as never,
      seeds: () => [directorAddress(1)],
      director: () => directorAddress(1),
      settings,
      reconnect,
      hasDenyList: () => true,
      isPatient: () => false,
    });
  }

  /** Answers the latest request first, and each with the key of its position. */
  async answer(): Promise<void> {
    for (const [position, request] of [...this.requests.entries()].reverse()) {
      request.resolve({ clusterId: 'cluster', keys: [new Uint8Array(32).fill(position)], observed: '127.0.0.1:1' });
      await this.clock.advance(1);
    }
  }
}

describe("a worker's gossip", () => {
  it('ends with the latest keys if they change again while it fetches them', async () => {
    const site = new Site();
    const { gossip } = site;
    gossip.start();
    await site.answer();
    for (const version of [1, 2, 3]) gossip.onKeysVersion(version);
    await site.answer();
    gossip.onKeysVersion(3);
    await site.answer();
    expect(gossip.node?.keyring.keys().map(([first]) => first)).to.deep.equal([2]);
    gossip.close();
  });
});

import { expect } from 'chai';
import { type NodeId, type NodeRole, nodeId, type RpcError } from '../../../src/base/index.js';
import { ClusterEnvelope } from '../../../src/gossip/cluster-envelope.js';
import { encodeDatagram } from '../../../src/gossip/core/codec/datagram-codec.js';
import { encodeExchangePush, encodeExchangeRequest } from '../../../src/gossip/core/codec/exchange-codec.js';
import { implementGossip } from '../../../src/gossip/handlers.js';
import { SimulatedClock, testIdentity } from '../../../src/testing/index.js';

const address = { host: '127.0.0.1', port: 1 };
const envelope = new ClusterEnvelope('cluster');
const MESSAGES = {
  exchange: (id: NodeId) =>
    encodeExchangeRequest({
      self: { type: 'alive', id, incarnation: 1, address, tags: {} },
      digest: new Uint32Array(256),
    }),
  push: (sender: NodeId) => encodeExchangePush({ sender, entries: [] }),
  probe: (sender: NodeId) => encodeDatagram(sender, []),
  secrets: () => new Uint8Array(0),
};

/** The methods that reject a caller, with their code. */
async function rejections(role: NodeRole, id: string, claimed: string, knowsDenied = true) {
  const { handlers } = implementGossip({
    core: {
      self: { id: 'd1' },
      memberCount: 1,
      answerExchange: () => ({ sender: 'd1', buckets: [], entries: [] }),
      answerFallback: () => [],
    } as never,
    envelope,
    keyring: { clusterId: 'cluster', keys: () => [] } as never,
    clock: new SimulatedClock(),
    pump: () => undefined,
    knowsDenied: () => knowsDenied,
    checkOpen: () => undefined,
  });
  const context = { peer: testIdentity(role, id), remote: address };
  const codes: Record<string, string> = {};
  for (const [method, encode] of Object.entries(MESSAGES)) {
    try {
      await handlers[method]!(envelope.wrap(encode(nodeId(claimed))), context as never);
    } catch (error) {
      codes[method] = (error as RpcError).code ?? String(error);
    }
  }
  return codes;
}

describe('the gossip service', () => {
  const [DENIED, UNAVAILABLE] = ['PERMISSION_DENIED', 'UNAVAILABLE'];
  const impersonation = { exchange: DENIED, push: DENIED, probe: DENIED };
  const cases: [string, Parameters<typeof rejections>, Record<string, string>][] = [
    ['serves a worker under its own id', ['worker', 'w1', 'w1'], {}],
    ['serves a worker that shares its certificate', ['worker', 'w1', 'w1-a'], {}],
    ["rejects each message of a worker in another's name", ['worker', 'w1', 'w2'], impersonation],
    ["rejects each message of a director in another's name", ['director', 'd2', 'd2-a'], impersonation],
    ['rejects each call of a client', ['client', 'c1', 'c1'], { ...impersonation, secrets: DENIED }],
    [
      'answers only the probes of a worker until it knows the deny list',
      ['worker', 'w1', 'w1', false],
      { exchange: UNAVAILABLE, push: UNAVAILABLE, secrets: UNAVAILABLE },
    ],
    [
      'serves a director before it knows the deny list, but gives it no keys',
      ['director', 'd2', 'd2', false],
      { secrets: UNAVAILABLE },
    ],
  ];
  for (const [name, caller, expected] of cases) {
    it(name, async () => {
      expect(await rejections(...caller)).to.eql(expected);
    });
  }
});

/** Attacks by the holder of one worker certificate, who gets the gossip keys of the cluster. */
import dgram from 'node:dgram';
import { nodeId, RpcError } from '../../../src/base/index.js';
import { ClusterEnvelope } from '../../../src/gossip/cluster-envelope.js';
import { memberTags } from '../../../src/gossip/cluster-member.js';
import { GOSSIP_BOUNDS } from '../../../src/gossip/core/bounds.js';
import { encodeDatagram } from '../../../src/gossip/core/codec/datagram-codec.js';
import { encodeExchangePush } from '../../../src/gossip/core/codec/exchange-codec.js';
import type { GossipMessage } from '../../../src/gossip/core/messages.js';
import { DatagramSealer } from '../../../src/gossip/core/sealing/datagram-sealer.js';
import { Keyring } from '../../../src/gossip/index.js';
import { GossipService } from '../../../src/gossip/service.js';
import { serviceClient } from '../../../src/rpc/index.js';
import { systemRandom } from '../../../src/system/index.js';
import { type Attack, holdsWithin, PATIENT_MS, pause } from './attack.js';
import type { Target } from './target.js';

/** A worker's connection to the gossip of the director. */
async function gossipOf(target: Target) {
  const channel = target.channel(await target.endpoint('worker', 'traitor'), 'd1');
  const gossip = serviceClient(GossipService, channel);
  return { channel, gossip, ...(await gossip.secrets({})) };
}

/** Seals messages for a member as another one would, in a separate session. */
async function forgerOf(target: Target): Promise<(to: string, messages: readonly GossipMessage[]) => Uint8Array> {
  const { channel, clusterId, keys } = await gossipOf(target);
  await channel.close();
  const keyring = new Keyring(clusterId, keys);
  const self = nodeId('traitor');
  return (to, messages) => {
    const sealer = new DatagramSealer({ keyring, self, session: systemRandom.bytes(16), toleranceMs: 60_000 });
    return sealer.seal(nodeId(to), encodeDatagram(self, messages), Date.now());
  };
}

export const forgedDeath: Attack = {
  name: 'gossip that declares a worker dead at the highest incarnation',
  expected: 'the worker is alive again',
  dependsOnEngine: true,
  async run(target) {
    const forge = await forgerOf(target);
    const socket = dgram.createSocket('udp4');
    const { address } = target.node('w2');
    for (const incarnation of [0xffff_ffff, Math.floor(Date.now() / 1_000)]) {
      const lies: GossipMessage[] = [
        { type: 'alive', id: nodeId('w2'), incarnation, address, tags: memberTags({}, 'worker') },
        { type: 'dead', id: nodeId('w2'), incarnation, by: nodeId('traitor') },
      ];
      for (const id of ['d1', 'w1']) {
        const { host, port } = target.node(id).address;
        await new Promise((resolve) => socket.send(forge(id, lies), port, host, resolve));
      }
    }
    socket.close();
    const isBack = await holdsWithin(PATIENT_MS, async () => (await target.aliveWorkers()).includes('w2'));
    return isBack ? this.expected : 'the worker stays dead';
  },
};

export const inventedMembers: Attack = {
  name: 'gossip that fills the table with invented members',
  expected: 'a new worker gets in',
  async run(target) {
    const { channel, gossip, clusterId } = await gossipOf(target);
    const envelope = new ClusterEnvelope(clusterId);
    const lastAlive = {
      type: 'alive',
      address: target.silentAddress,
      tags: memberTags({}, 'worker'),
    } as const;
    for (let incarnation = 1; incarnation <= 20; incarnation += 1) {
      const entries = Array.from({ length: GOSSIP_BOUNDS.membersMax }, (_, at) => ({
        state: 'suspect' as const,
        lastAlive: { ...lastAlive, id: nodeId(`x${at}`), incarnation },
      }));
      const push = envelope.wrap(encodeExchangePush({ sender: nodeId('traitor'), entries }));
      // Waiting for the rate limit gives the director the same work on a fast machine as on a slow one.
      while (await gossip.push(push, { timeoutMs: 0 }).then(() => false, isOverloaded)) await pause(200);
    }
    await channel.close();
    await target.addWorker('w3');
    const isIn = await holdsWithin(PATIENT_MS, async () => (await target.aliveWorkers()).length === 3);
    return isIn ? this.expected : `workers: ${(await target.aliveWorkers()).join(', ')}`;
  },
};

/** Rethrows any other error. */
function isOverloaded(error: unknown): true {
  if (error instanceof RpcError && error.reason === 'OVERLOADED') return true;
  throw error;
}

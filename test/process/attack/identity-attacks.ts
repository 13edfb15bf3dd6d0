/** Impersonation attacks by the holder of one certificate. */
import { createHmac } from 'node:crypto';
import { nodeId, RpcError, type SocketAddress } from '../../../src/base/index.js';
import { systemClock } from '../../../src/entries/system.js';
import type { KvCommand, SessionStamp } from '../../../src/metadata/protocol/command.js';
import { encodeRequest } from '../../../src/metadata/protocol/command-codec.js';
import { decodeReply } from '../../../src/metadata/protocol/reply-codec.js';
import { MetadataService } from '../../../src/metadata/service.js';
import { RegistryService } from '../../../src/registry/index.js';
import { serviceClient } from '../../../src/rpc/index.js';
import type { QuicEndpoint } from '../../../src/transport/quic/index.js';
import { loadTlsMaterial } from '../../../src/transport/tls/key-material.js';
import { sessionKey } from '../../../src/transport/tls/session-cache.js';
import { connect, listenEcho } from '../../integration/transport/quic/support.js';
import { put } from '../../unit/metadata/machine/kv-harness.js';
import { type Attack, holdsWithin, PATIENT_MS } from './attack.js';
import type { Target } from './target.js';

/** Anyone who can decrypt a ticket can put any certificate into it, as `forged-ticket.test.ts` does. */
export const forgedTicket: Attack = {
  name: 'a session ticket of another node, opened with the key that a worker gets',
  expected: 'the key opens only its own tickets',
  dependsOnEngine: true,
  async run(target) {
    const thief = await target.endpoint('worker', 'thief');
    const key = await ticketKeyOf(target, thief);
    thief.setTicketKey(key);
    listenEcho(thief);
    const { authoritiesDigest } = await loadTlsMaterial(await target.certificate('worker', 'thief'), systemClock);
    // A ticket begins with the name of the key that encrypted it, which is the first part of that key.
    const keyName = createHmac('sha384', key).update(authoritiesDigest).digest().subarray(0, 16);
    const visitor = await target.endpoint('client', 'visitor');
    const opens = async (role: 'director' | 'worker', address: SocketAddress): Promise<boolean> => {
      const session = () => visitor.sessions.find(sessionKey(role, address));
      if (!(await holdsWithin(PATIENT_MS, () => session() !== undefined))) throw new Error('no ticket has come');
      return Buffer.from(session() ?? []).includes(keyName);
    };
    await connect(visitor, thief).open();
    const opened = (await opens('worker', thief.address)) ? ['its own'] : [];
    for (const { id, role, address } of [target.node('d1'), target.node('w1')]) {
      const channel = target.channel(visitor, id);
      channel.connect();
      if (await opens(role as 'director' | 'worker', address)) opened.push(`${id}'s`);
      await channel.close();
    }
    return `the key opens only ${opened.join(' and ')} tickets`;
  },
};

async function ticketKeyOf(target: Target, endpoint: QuicEndpoint): Promise<Uint8Array> {
  await using channel = target.channel(endpoint, 'd1');
  const registry = serviceClient(RegistryService, channel);
  const self = { id: nodeId('thief'), instance: 'stolen' };
  const { ticketKey } = await registry.register({ ...self, address: endpoint.address, tags: {}, methods: [] });
  await registry.deregister(self);
  if (ticketKey === undefined) throw new Error('the director has sent no ticket key');
  return ticketKey.key;
}

export const stolenSession: Attack = {
  name: 'commands under the session of another client, whose number is known',
  expected: 'FORBIDDEN, and no write vanishes',
  async run(target) {
    await using owner = target.channel(await target.endpoint('client', 'owner'), 'd1');
    await using other = target.channel(await target.endpoint('client', 'other'), 'd1');
    const send = async (channel: typeof owner, command: KvCommand, session?: SessionStamp) => {
      const request = encodeRequest({ command, origin: 'user', session });
      return decodeReply(await serviceClient(MetadataService, channel).execute(request)).answer;
    };
    const granted = await send(owner, { type: 'grantLease', ttlMs: PATIENT_MS, nowMs: 0 });
    const session = { id: granted.type === 'lease' ? granted.lease : 0, sequence: 1, acknowledged: 0 };
    const outcome = await send(other, put('stolen', ''), session).then(
      () => 'executed',
      (error: unknown) => RpcError.from(error).reason,
    );
    await send(owner, put('owned', String(session.id)), session);
    await using client = await target.client('owner');
    const isThere = (await client.metadata.get('owned'))?.text() === String(session.id);
    return `${outcome}, and ${isThere ? 'no' : 'a'} write vanishes`;
  },
};

import { deepStrictEqual, notStrictEqual } from 'node:assert';
import { nodeId } from '../../../src/base/index.js';
import { DatagramSealer } from '../../../src/gossip/core/sealing/datagram-sealer.js';
import { Keyring } from '../../../src/gossip/core/sealing/keyring.js';

const self = nodeId('a');
const SENT_MS = 1_000_000;

function sealer(session: number): DatagramSealer {
  const keyring = new Keyring('cluster', [Buffer.alloc(32, 1)]);
  return new DatagramSealer({ keyring, self, session: Buffer.alloc(16, session), toleranceMs: 60_000 });
}

const sender = sealer(1);
const valid = sender.seal(self, Buffer.from('payload'), SENT_MS);

export function seeds(): Uint8Array[] {
  return [valid, sender.seal(nodeId('b'), Buffer.alloc(3), SENT_MS), sender.seal(self, Buffer.alloc(0), 0)];
}

export function fuzz(data: Buffer): void {
  const receiver = sealer(2);
  const opened = receiver.open(data, SENT_MS);
  if (typeof opened === 'string') return;
  // Without the key, nobody can forge a datagram that decrypts.
  deepStrictEqual(data, Buffer.from(valid));
  notStrictEqual(typeof receiver.open(data, SENT_MS), 'object', 'a datagram was accepted twice');
}
